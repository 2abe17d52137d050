/**
 * The log formats that the code tells apart. A node reports the newest format that it knows, and a
 * feature above BASE_FORMAT is used only once all members have its format. Settings declare theirs
 * in their own table. See docs/internals/formats.md#format-versions.
 *
 * The earlier formats added:
 * 1.  `set`, `delete`, sessions, node records, settings, access policy
 * 2.  Banned node ids
 * 3.  `cache.default_ttl_ms`
 * 4.  `no_ttl`
 * 5.  `touch`, `cache.entry_bytes`
 * 6.  `cache.reads`
 * 7.  Several shards on every node (superseded by 10)
 * 8.  Conditional writes
 * 9.  `increment`
 * 10. Replica placement, zones, cordons
 * 11. Splits, tags, transactions, `cluster.repair_after_ms`
 * 12. `return_previous`, `getAndTouch`
 * 13. Deletes marked as part of a `clear`
 * 14. 64-bit counters
 * 15. Locks, `cache.ttl_after_restart`, `cluster.auto_split` and split holds
 * 16. Commands and rounds, extended keys, collections, shard budgets,
 *     `cache.notify_keyspace_events`
 * 17. Consumer groups, function libraries, entries in parts, values above 8 MiB, keys above 1,024
 *     bytes, `volatile-lru`, run-time limits on size and time
 * 18. Merges, early rounds, transactions across shards, large strings that are patched in place,
 *     early records in snapshots, the compact layout of collections, field TTLs, locks written by
 *     commands, two secrets for a token's name
 * 19. More than 8 tags, tags above 256 bytes, `cluster.pipeline_order`, `cluster.shard_budgets`,
 *     `cluster.key_moves` and transit slots, `cluster.suggested_key_groups`, quiet writes of
 *     elements, a consumer group's count of accounted entries, cancelled splits and merges,
 *     gathered spans, idempotency tokens and records
 * 20. Soft budgets, the ages of migrating keys, the share of keys with a TTL and the check of new
 *     TTLs under `volatile-lru`, idempotency records beyond the allowance or without entries'
 *     fields, the mark on a failed script's result, cancelled pending entries, `cluster.slot_hash`
 * 21. Idempotency tokens that require their binding. Requests with dry runs, held replies, scopes
 *     or several databases; flushes and functions in spans; key-value writes and tag invalidations
 *     in rounds. Results that omit stored values
 * 22. A `set` with a load token
 * 23. Wildcard tags, a stale period in addition to a full list of tags
 * 24. The `record` op, and unique idempotency tokens and their records
 */

/**
 * Every new entry and snapshot declares at least this format. All running members support it,
 * because older peers are rejected and `cluster.max_log_format` goes no lower. A member's record
 * can be older until the member starts.
 */
export const BASE_FORMAT = 25;

export const FeatureFormat = {
  // Up to BASE_FORMAT: stored entries of an older format are applied without these rules.

  /** Large strings have a digest that a patch can update. */
  stringEdits: 18,
  /** Idempotency records may exceed their allowance and 4 MiB, and omit the fields of entries. */
  recordPools: 20,
  /** Under `volatile-lru`, keys with a TTL keep a small share of a full cache. */
  ttlShare: 20,
  /**
   * Under `volatile-lru`, an op is rejected if the TTL that it gives a key would evict that key.
   */
  checkedTtls: 20,
  /** Invalidating a tag also invalidates the wildcard tags of its prefixes. */
  wildcardTags: 23,
  /** The meta group records what the configuration files last declared. */
  declaredConfiguration: 25,
  /** A `set` with a load token gives its key the load mark. */
  loadMarks: 25,
  /** Any entry gives its shard the `ttlShare`, which in older formats only commands do. */
  ttlShareWithoutCommands: 25,
  /** Under `volatile-lru`, an op that removes a TTL needs the room of a new key without one. */
  checkedTtlRemovals: 25,

  // Above BASE_FORMAT: an entry declares such a format only if it uses the feature.

  /** The idempotency record of a failed script says if the script has written nothing. */
  scriptRecordMarks: 26,
  /** A shard records whether clients may hold leases. Each node's invalidations wait for those. */
  clientLeases: 26,
  /** A flush leaves the locks that clients have declared. Those that commands imply are marked. */
  keptLocks: 26,
  /** A transaction can depend on a key's tag, which is how a registration knows its owner. */
  tagConditions: 26,
} as const;
