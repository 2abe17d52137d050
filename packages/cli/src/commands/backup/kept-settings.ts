/** Compares the settings that decide which keys a cluster keeps with those of a backup. */
import { CodecError, joinKeyGroups, KeyGroups, settingRules, settingValue } from '@cashe/codec';
import { type CacheSettings, SlotHash } from '@cashe/proto';
import { CommandError } from '../../program/exit-codes.js';

const names = ['eviction', 'bytesMax', 'entriesMax', 'defaultTtlMs', 'ttlAfterRestart'] as const;

/** Whether the keys that the backup's cluster held must fit into this one, reserve included. */
export function isAsLarge(saved: CacheSettings, current: CacheSettings): boolean {
  const entriesOf = ({ entriesMax }: CacheSettings): number => entriesMax || Infinity;
  return current.bytesMax >= saved.bytesMax && entriesOf(current) >= entriesOf(saved);
}

/** Leaves out a setting that one of the two releases, or this one, does not know. */
export function settingDifferences(saved: CacheSettings, current: CacheSettings): string[] {
  // Restoring a backup is how a sharded cluster gets the hash of Redis, so only its loss is noted.
  const compared = saved.slotHash === SlotHash.REDIS ? [...names, 'slotHash' as const] : names;
  return compared.flatMap((name) => {
    const [before, now] = [saved[name], current[name]].map((number) =>
      number === undefined ? undefined : settingValue(name, number),
    );
    if (before === undefined || now === undefined || before === now) return [];
    const { key } = settingRules[name];
    const difference = `${key} is ${now} here, but ${before} in the backup`;
    return [`${difference}; to match it, run: cashe config set ${key} ${before}`];
  });
}

/** Sets `cluster.key_groups`. Rejects with a CommandError. */
type SetKeyGroups = (text: string) => Promise<unknown>;

/**
 * Adds the backup's key groups before their keys, which would otherwise have to move. The
 * learned ones count too, since their scripts may not run again before a split. Returns notes.
 */
export async function addKeyGroups(
  saved: CacheSettings,
  current: CacheSettings,
  set: SetKeyGroups,
): Promise<string[]> {
  try {
    const [before, now] = [keyGroupsOf(saved), keyGroupsOf(current)];
    if (before.patterns.every((patterns) => now.keepsTogether(patterns))) return [];
    // The present groups come first and unchanged, so that they keep their slots.
    await set([current.keyGroups, before.text].filter(Boolean).join(', '));
    return [`added the key groups of the backup to cluster.key_groups: ${before.text}`];
  } catch (error) {
    if (!(error instanceof CodecError || error instanceof CommandError)) throw error;
    return [`warning: the key groups of the backup were not added: ${error.message}`];
  }
}

function keyGroupsOf({
  keyGroups = '',
  keyUse = '',
  suggestedKeyGroups = '',
}: CacheSettings): KeyGroups {
  // `keyUse` is empty after the first split, and from then on only the operator adds groups.
  const suggested = KeyGroups.parse(keyUse && suggestedKeyGroups);
  return joinKeyGroups(KeyGroups.parse(keyGroups), suggested);
}
