/**
 * The log formats that the code tells apart. A node reports the newest format that it knows, and a
 * feature above BASE_FORMAT is used only once all members have its format. Settings declare theirs
 * in their own table. See docs/internals/formats.md#format-versions.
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
