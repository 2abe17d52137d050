/** Writes the entries of a backup into a cluster. */
import { type CallOptions, type Cashe, CasheError } from '@cashe/client';
import { lockFlag } from '@cashe/codec';
import type { BackupEntry } from '@cashe/proto';

type Writer = Pick<Cashe<'bytes'>, 'set' | 'setMany'>;

/** Shortens every TTL by `ageMs`. Resolves to the number of entries written. */
export async function restoreEntries(
  cashe: Writer,
  entries: readonly BackupEntry[],
  ageMs: number,
  call: CallOptions,
): Promise<number> {
  const setEntryOf = ({ key, value, ttlMs, tags }: BackupEntry) => {
    return { key, value, ttlMs: ttlMs === undefined ? null : ttlMs - ageMs, tags: tags?.names };
  };
  const restoreLock = async (entry: BackupEntry): Promise<boolean> => {
    const { key, value, ttlMs, tags } = setEntryOf(entry);
    // A lock from the backup must not replace the lock of a current holder.
    const options = { ...call, ttlMs, tags, ifAbsent: true };
    const flagged = { ...options, [lockFlag]: true };
    const { applied } = await cashe.set(key, value, flagged).catch((error: unknown) => {
      // On an older release, or beyond the lock quota, the key is restored as an ordinary entry.
      const code = error instanceof CasheError ? error.code : undefined;
      if (code !== 'INVALID_ARGUMENT' && code !== 'RESOURCE_EXHAUSTED') throw error;
      return cashe.set(key, value, options);
    });
    return applied;
  };
  const ordinary = entries.filter(({ lock }) => !lock).map(setEntryOf);
  const [, ...locksWritten] = await Promise.all([
    cashe.setMany(ordinary, call),
    ...entries.filter(({ lock }) => lock).map(restoreLock),
  ]);
  return ordinary.length + locksWritten.filter(Boolean).length;
}
