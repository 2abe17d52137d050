/**
 * Limits on the state machine's tables and on its work per step, which keep the event loop
 * responsive. Op size limits are in the codec package.
 */

/** Maximum number of expired keys, and of expired hash fields, that one log entry removes. */
export const EXPIRE_PER_ENTRY_MAX = 2000;
/**
 * Maximum keys evicted per log entry after a limit was lowered, in addition to what its ops evict.
 */
export const EVICTIONS_PER_ENTRY_MAX = 2000;
/** Keys that the search for a `volatile-lru` victim skips in advance, per log entry. */
export const PINNED_SKIPS_PER_ENTRY_MAX = 8192;
/** Maximum records visited per log entry to find those of a flushed database. */
export const FLUSH_VISITS_PER_ENTRY_MAX = 16_384;
/** Maximum idle sessions evicted at a time, to free space or to reach a lowered limit. */
export const SESSIONS_EVICTED_PER_STEP_MAX = 256;
/** Maximum records visited per log entry while all TTLs are being reset after a cluster restart. */
export const TTL_RESTARTS_PER_ENTRY_MAX = 8192;
/**
 * Maximum locks per shard. After a cluster restart, a single log entry resets the TTLs of all of
 * them.
 */
export const LOCKS_MAX = 65_536;
/**
 * Maximum records visited per log entry to free the copies that an aborted snapshot left behind.
 */
export const PRE_IMAGES_PER_ENTRY_MAX = 8192;
/**
 * Number of small values that memory compaction may move per log entry. Each value freed since the
 * previous entry allows at least nine more.
 */
export const VALUES_MOVED_PER_ENTRY_MAX = 1024;
/** Free records that a store may keep without moving others to shrink its table. */
export const FREE_RECORDS_MIN = 8192;
/** Keys that one step of building the sorted scan index inserts. */
export const ORDERED_PER_STEP_MAX = 512;
/**
 * A busy node takes few steps. So each also inserts this many keys for every key that was written
 * since the previous one, up to a limit.
 */
export const ORDERED_PER_WRITE = 4;
export const ORDERED_EXTRA_MAX = 8192;
/**
 * The scan index is dropped once its queue of keys to insert exceeds the key count by this much.
 */
export const NOTED_KEYS_MIN = 65_536;
/** Keys that one scan page examines. */
export const EXAMINED_PER_PAGE_MAX = 1024;
/** Keys that one count page examines; higher than for a scan, since it returns no keys. */
export const COUNTED_PER_PAGE_MAX = 8192;
/** Bytes of keys and values in one scan page. */
export const SCANNED_BYTES_MAX: number = 256 * 1024;
/** Keys that one step of a slot migration examines. */
export const VISITS_PER_STEP_MAX = 1024;
/** A migration chunk, which becomes one log entry, is full at this many keys or bytes. */
export const KEYS_PER_CHUNK_MAX = 512;
export const MIGRATION_CHUNK_BYTES: number = 128 * 1024;
/** A shard restores its LRU order only if imports have added more than this part of its keys. */
export const MISPLACED_PART_MAX: number = 1 / 32;
/**
 * Maximum deleted keys that a slot migration buffers between chunks. Beyond that, it starts over.
 */
export const GONE_KEYS_MAX = 32_768;
export const GONE_BYTES_MAX: number = 32 * 1024 * 1024;
/**
 * Maximum snapshot records that one restore step inserts. Early in a restore, each takes about 20
 * µs.
 */
export const RESTORE_PER_STEP_MAX = 128;
/** A restore step also ends once it has read this many bytes. */
export const RESTORE_BYTES_PER_STEP_MAX: number = 4 * 1024 * 1024;
/** Limit on one snapshot message: the largest hash field with the largest value, and headroom. */
export const RESTORE_MESSAGE_BYTES_MAX: number = 160 * 1024 * 1024;
/** Snapshot bytes that may be pushed to a restorer but not yet processed. */
export const RESTORE_BUFFER_BYTES_MAX: number = 192 * 1024 * 1024;
/** Number of recent log indexes whose state digest is kept. */
export const DIGESTS_KEPT_MAX = 8192;

export const NODES_MAX = 256;
/** Maximum number of Raft groups: 128 shards and the metadata group. */
export const GROUPS_MAX = 129;
/** Maximum number of banned node ids. At the limit, no further node can be banned. */
export const BANNED_MAX = 1024;
/** The records that are counted per tick after a change of the key groups. */
export const RECOUNTED_PER_TICK_MAX = 8192;

/** The part of the session table that results may fill although their clients have them. */
export const IDLE_RESULTS_PART_MAX: number = 1 / 8;
