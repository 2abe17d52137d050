/** Restores the strings and locks of a backup through the key-value API. */
import { type CallOptions, type Cashe, CasheError } from '@cashe/client';
import { lockFlag } from '@cashe/codec';
import type { BackupEntry } from '@cashe/proto';
import { exitCodeOf, exitCodes } from '../../program/exit-codes.js';

/**
 * Writes an entry with its TTL shortened by `ageMs`. The first write is conditional, which shows
 * whether the key exists even to a caller that may not read it. Resolves to the error if the
 * cluster rejects this one entry, and rejects for any other failure.
 */
export async function writeEntry(
  cashe: Pick<Cashe<'bytes'>, 'set'>,
  { key, lock, tags, ttlMs, value }: BackupEntry,
  ageMs: number,
  ifAbsent: boolean,
  call: CallOptions,
): Promise<'written' | 'replaced' | 'kept' | CasheError> {
  const options = { ...call, ttlMs: ttlMs === undefined ? null : ttlMs - ageMs, tags: tags?.names };
  const set = (more: object): Promise<boolean | CasheError> =>
    cashe.set(key, value, { ...options, ...more }).then(({ applied }) => applied, asRejection);
  const asLock = lock ? await set({ ifAbsent: true, [lockFlag]: true }) : undefined;
  // If the server is too old to know the lock flag, or its quota of locks is used up, the lock
  // becomes an ordinary entry.
  const created = typeof asLock === 'boolean' ? asLock : await set({ ifAbsent: true });
  if (created === true) return 'written';
  // A lock from the backup must not replace the lock of a current holder.
  if (ifAbsent || lock) return created || 'kept';
  if (created !== false) return created;
  const replaced = await set({});
  return typeof replaced === 'boolean' ? 'replaced' : replaced;
}

function asRejection(error: unknown): CasheError {
  if (!(error instanceof CasheError) || error.code === 'UNAUTHENTICATED') throw error;
  if (exitCodeOf(error.code, false) !== exitCodes.refused) throw error;
  return error;
}
