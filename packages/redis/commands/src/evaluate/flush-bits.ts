/** A set of flushes as one number: a bit for each database, and one for the locks in database 0. */
import { IDEMPOTENCY_DATABASE } from '@cashe/codec';

const LOCKS_BIT: number = 1 << (IDEMPOTENCY_DATABASE + 1);

export function flushBits(database: number, keepsLocks: boolean): number {
  return (1 << database) | (database === 0 && !keepsLocks ? LOCKS_BIT : 0);
}

/** Whether the flushes leave the keys of `KeyView.keptLocks` in this database. */
export function leavesLocks(bits: number, database: number): boolean {
  return database === 0 && (bits & LOCKS_BIT) === 0;
}
