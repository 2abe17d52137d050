/** Bugs in the expiry of hash fields. */
import type { Mutant } from './mutant.js';

export const fieldTtlMutants: readonly Mutant[] = [
  {
    name: 'field-unlogged-expiry',
    breaks: 'a read reports the expiry of a field that a later leader could undo',
    test: 'reports a field as expired only once the log has that time',
    find: 'hasExpiredFields && this.nowMs > engine.nowMs',
    put: 'false',
  },
  {
    name: 'watch-misses-field-expiry',
    breaks: 'EXEC runs although a field of a watched hash has expired',
    test: 'aborts a transaction if a field of a watched hash has expired',
    find: '!value?.hasExpiredFields',
    put: 'true',
  },
  {
    name: 'field-keeps-source-clock',
    breaks: "a migrated field expires by its old shard's time",
    test: 'keeps the TTL of a field through a failover, a restart, a split and a merge',
    find: ' + sourceMs - engine.nowMs',
    put: '',
  },
  {
    name: 'field-expires-in-copy',
    breaks: "a migration's target deletes fields from a copy that the source still edits by rank",
    test: 'reclaims the fields of an imported hash only once its slot is open',
    find: 'engine.isForeign?.(pages.peek(record))',
    put: 'false',
  },
];
