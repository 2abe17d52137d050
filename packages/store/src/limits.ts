/**
 * Limits on the state machine's tables and on its work per step, which keep the event loop
 * responsive. Op size limits are in the codec package.
 */

/** Expired keys that one log entry removes. */
export const EXPIRE_PER_ENTRY_MAX = 2000;
/** Keys that one log entry evicts towards a lowered limit, on top of what its own ops evict. */
export const EVICTIONS_PER_ENTRY_MAX = 2000;
/** Idle sessions that one step evicts, to free space or to reach a lowered limit. */
export const SESSIONS_EVICTED_PER_STEP_MAX = 256;
/** Records that one log entry visits during a TTL restart. */
export const TTL_RESTARTS_PER_ENTRY_MAX = 8192;
/** Locks of one shard. One entry restarts the TTLs of all of them after a full restart. */
export const LOCKS_MAX = 65_536;
/** Records that one log entry visits to drop the pre-images of an aborted snapshot. */
export const PRE_IMAGES_PER_ENTRY_MAX = 8192;
/** Base amount of page compaction per log entry, in items; each released item adds four more. */
export const VALUES_MOVED_PER_ENTRY_MAX = 1024;
/** Keys that one step inserts into the scan index. */
export const ORDERED_PER_STEP_MAX = 512;
/** Extra keys per step for those written since the last step, so that the scan index catches up. */
export const ARRIVED_PER_STEP_MAX = 4096;
/** An unused scan index is dropped once its backlog exceeds the key count by this much. */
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
/** Deleted keys that a migration buffers between chunks. If there are more, it starts over. */
export const GONE_KEYS_MAX = 32_768;
/** Snapshot records that one restore step inserts. The first ones take about 20 µs each. */
export const RESTORE_PER_STEP_MAX = 128;
/** A restore step also ends once it has read this many bytes. */
export const RESTORE_BYTES_PER_STEP_MAX: number = 4 * 1024 * 1024;
/** Limit on one snapshot message: the largest value with its key and framing, plus headroom. */
export const RESTORE_MESSAGE_BYTES_MAX: number = 16 * 1024 * 1024;
/** Snapshot bytes that may be pushed to a restorer but not yet processed. */
export const RESTORE_BUFFER_BYTES_MAX: number = 64 * 1024 * 1024;
/** Number of recent log indexes whose state digest is kept. */
export const DIGESTS_KEPT_MAX = 8192;

export const NODES_MAX = 256;
/** Includes group 0. */
export const GROUPS_MAX = 129;
/** Maximum number of banned node ids. At the limit, no further node can be banned. */
export const BANNED_MAX = 1024;
