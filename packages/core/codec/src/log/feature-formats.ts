/**
 * What each release can do: the log format that added each feature. A node reports the newest
 * format that it knows, and a feature above BASE_FORMAT is used only once all members have its
 * format. Ops and settings declare theirs in their own tables. See
 * docs/internals/formats.md#format-versions.
 */

export const FeatureFormat = {
  // Release 0.4.0

  /** Keys above 1 KiB, values above 8 MiB, and entries that are logged in parts. */
  largePayloads: 17,
  libraries: 17,
  /** Older releases would take the elements of a group for stream entries. */
  consumerGroups: 17,

  // Release 0.5.0

  /** New collections get the compact layout, and count its size. */
  compactCollections: 18,
  /** Fields of hashes have TTLs, and `apply` deletes the expired ones. */
  fieldTtls: 18,
  /** An effect can store a key as a lock. */
  consumerLocks: 18,
  /** A stream's consumer has a second time, that of its last delivery. */
  activeTimes: 18,
  /** The access policy may list a token's name twice. */
  twoSecrets: 18,
  /** Large strings have a digest that a patch can update. */
  stringEdits: 18,
  /** A snapshot may have records before their turn in LRU order. */
  earlyRecords: 18,
  /** A round may be evaluated while other entries are in flight. */
  earlyRounds: 18,
  /** Shards merge, and splits reuse the retired ones. */
  merges: 18,
  /** Transactions span shards. */
  spans: 18,
  /** Patterns keep keys in one slot, and the cluster learns them. */
  keyGroups: 18,
  /** A node needs no second copy of its data, so it allows a higher `cache.max_bytes`. */
  fullMemory: 18,

  // Release 0.6.0

  /** The setting `cluster.pipeline_order`. */
  pipelineOrder: 19,
  /** A key has more than 8 tags, or a tag of more than 256 bytes. */
  manyTags: 19,
  /** An effect can write an element without notifying those who watch its key. */
  quietWrites: 19,
  /** A consumer group counts the entries that it has accounted for, to detect lost ones. */
  groupAccounts: 19,
  /** The meta group plans the memory budgets of all shards. */
  shardBudgets: 19,
  /** A split or merge can be cancelled. */
  cancellations: 19,
  /** Writes carry idempotency tokens, and shards store their records. */
  idempotency: 19,
  /** A change of the key groups moves stored keys. */
  keyMoves: 19,
  /** Nodes report busy keys, and the meta group suggests key groups for them. */
  groupSuggestions: 19,
  /** Shards serve the fetches of a coordinator, so any unit can span them. */
  gathering: 19,

  // Release 0.7.0

  /** The result of a failed script says whether it has written. */
  scriptWrites: 20,
  /** XDEL marks the pending entries that it deletes as cancelled. */
  cancelledEntries: 20,
  /** Idempotency records may exceed their allowance and 4 MiB, and omit the fields of entries. */
  recordPools: 20,
  /** A lower budget takes only unused memory, unless it states an amount to evict. */
  softBudgets: 20,
  /** Under `volatile-lru`, keys with a TTL keep a small share of a full cache. */
  ttlShare: 20,
  /**
   * Under `volatile-lru`, an op is rejected if the TTL that it gives a key would evict that key.
   */
  checkedTtls: 20,
  /** Migrating keys carry their age, by which their new shard restores its LRU order. */
  keyAges: 20,
  /** Keys can be placed by the slots of Redis Cluster. */
  slotHash: 20,
  /** A write can require that its shard binds its idempotency key to the request. */
  requiredBindings: 21,

  // Release 0.8.0

  /** A request may be a dry run, list held replies, and mix databases and commands on all keys. */
  mixedRequests: 21,
  /** A round may hold key-value writes, and invalidate a tag. */
  mixedBatches: 21,

  // Release 0.9.0

  /** A `set` may carry a load token. */
  loadTokens: 22,

  // Release 0.10.0

  /** A load token covers tags that its miss did not name, and an entry records its stale period. */
  lateTags: 23,
  /** Invalidating a tag also invalidates the wildcard tags of its prefixes. */
  wildcardTags: 23,

  // Release 0.14.0

  /** The `record` op, and idempotency tokens and records of unique keys. */
  leanRecords: 24,
} as const;

/** Ends the error of a leader that knows of a member without the format that a request needs. */
export const UPGRADE_FIRST = 'upgrade it first';
