/** Estimates whether key groups are small enough to live in one shard each. */
import {
  databaseOfStored,
  hashTag,
  KeyGroups,
  keyOfStored,
  SLOT_COUNT,
  validateSettings,
} from '@cashe/codec';
import type { StateMachine } from '@cashe/store';

type Meta = Pick<StateMachine, 'settings'>;
type Shard = Pick<StateMachine, 'sampleKeys' | 'slots'>;

/** A group may take this part of one node's cache limits, which leaves it room to grow. */
const NODE_SHARE_MAX = 0.5;

/**
 * Returns those of the groups that fit, or none if `cluster.key_groups` could not hold them all.
 * The keys of `shards` stand for the whole cluster's.
 */
export function fittingGroups(meta: Meta, shards: readonly Shard[], groups: KeyGroups): KeyGroups {
  const settings = meta.settings();
  if (validateSettings({ ...settings, keyGroups: groups.text })) return new KeyGroups([]);
  const sizes = new Map(groups.groups.map((group) => [group, { keys: 0, bytes: 0 }]));
  const scale = SLOT_COUNT / shards.reduce((sum, { slots }) => sum + slots.count, 0);
  for (const shard of shards) {
    shard.sampleKeys((stored, keys, bytes) => {
      const [tag, database] = [hashTag(keyOfStored(stored)), databaseOfStored(stored)];
      const rule = groups.ruleOf(tag, database);
      if (rule === undefined) return;
      // Other shards have no share of a large collection, or of keys that have a group already.
      const isSpread = keys > 0 && shard.slots.keys.groups.ruleOf(tag, database) === undefined;
      const size = sizes.get(rule.group)!;
      size.keys += isSpread ? scale * keys : keys;
      size.bytes += isSpread ? scale * bytes : bytes;
    });
  }
  const keysMax = NODE_SHARE_MAX * (settings.entriesMax || Infinity);
  const bytesMax = NODE_SHARE_MAX * settings.bytesMax;
  const fitting = [...sizes].filter(([, { keys, bytes }]) => keys <= keysMax && bytes <= bytesMax);
  return new KeyGroups(fitting.map(([{ patterns }]) => patterns));
}
