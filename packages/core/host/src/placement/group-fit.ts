/** Estimates whether key groups are small enough to live in one shard each. */
import {
  databaseOfStored,
  groupText,
  hashTag,
  KeyGroups,
  keyOfStored,
  SLOT_COUNT,
  validateSettings,
} from '@cashe/codec';
import type { StateMachine } from '@cashe/store';

type Meta = Pick<StateMachine, 'settings'>;
type Shard = Pick<StateMachine, 'sampleKeys' | 'slots'>;
type Size = Record<'keys' | 'bytes', number>;

/** A group may take this part of one node's cache limits, which leaves it room to grow. */
const NODE_SHARE_MAX = 0.5;
const MEASURED_SHARDS_MAX = 3;

/**
 * Returns those of the groups that fit, or none if `cluster.key_groups` could not hold them all.
 * The keys of `shards` stand for the whole cluster's.
 */
export function fittingGroups(meta: Meta, shards: readonly Shard[], groups: KeyGroups): KeyGroups {
  const settings = meta.settings();
  if (validateSettings({ ...settings, keyGroups: groups.text })) return new KeyGroups([]);
  const sizes = sizesOf(shards, groups);
  const keysMax = NODE_SHARE_MAX * (settings.entriesMax || Infinity);
  const bytesMax = NODE_SHARE_MAX * settings.bytesMax;
  const fitting = [...sizes].filter(([, { keys, bytes }]) => keys <= keysMax && bytes <= bytesMax);
  return new KeyGroups(fitting.map(([{ patterns }]) => patterns));
}

/** Returns the error if a new one of the groups holds more than one node can. */
export function largeGroupError(
  meta: Meta,
  shards: readonly Shard[],
  groups: KeyGroups,
): string | undefined {
  const { bytesMax, entriesMax, keyGroups } = meta.settings();
  const current = KeyGroups.parse(keyGroups);
  for (const [{ patterns }, { keys, bytes }] of sizesOf(shards, groups)) {
    if (current.keepsTogether(patterns)) continue;
    const errorOf = (size: number, unit: string, max: number): string =>
      `the key group ${groupText(patterns)} has about ${Math.round(size)} ${unit}, but a node ` +
      `holds at most ${max}: narrow its patterns, delete keys or raise the cache limits`;
    if (bytes > bytesMax) return errorOf(bytes, 'bytes', bytesMax);
    if (keys > (entriesMax || Infinity)) return errorOf(keys, 'keys', entriesMax);
  }
  return undefined;
}

/** Chooses the shards that stand for all. Measuring reads thousands of keys in each. */
export function measuredShards(replicas: Iterable<{ readonly store: Shard }>): Shard[] {
  return Array.from(replicas, ({ store }) => store)
    .filter(({ slots }) => slots.count > 0)
    .slice(0, MEASURED_SHARDS_MAX);
}

function sizesOf(
  shards: readonly Shard[],
  groups: KeyGroups,
): Map<KeyGroups['groups'][number], Size> {
  const sizes = new Map(groups.groups.map((group) => [group, { keys: 0, bytes: 0 }]));
  const scale = SLOT_COUNT / shards.reduce((sum, { slots }) => sum + slots.count, 0);
  for (const shard of shards) {
    shard.sampleKeys((stored, keys, bytes) => {
      const [tag, database] = [hashTag(keyOfStored(stored)), databaseOfStored(stored)];
      const rule = groups.ruleOf(tag, database);
      if (rule === undefined) return;
      // Other shards have no share of a large collection, or of keys that are together already.
      const current = shard.slots.keys.groups;
      const isInPlace = current.slotOf(keyOfStored(stored), database) === rule.group.slot;
      const isSpread = keys > 0 && !isInPlace && current.ruleOf(tag, database) === undefined;
      const size = sizes.get(rule.group)!;
      size.keys += isSpread ? scale * keys : keys;
      size.bytes += isSpread ? scale * bytes : bytes;
    });
  }
  return sizes;
}
