/** Bounds of the state machine's steps and tables (R34, R35). Sizes of ops are in the codec. */

/** Due keys that one entry removes, in one expiry portion (R17). */
export const EXPIRE_PER_ENTRY_MAX = 2000;
/** Keys that one entry evicts beyond what its own ops need, after a limit was lowered (R18). */
export const EVICTIONS_PER_ENTRY_MAX = 2000;
/** Idle sessions that one step evicts: to make room, or after a limit was lowered. */
export const SESSIONS_EVICTED_PER_STEP_MAX = 256;
/** Records that one entry looks at while leases restart (R16). */
export const LEASES_PER_ENTRY_MAX = 8192;
/** Locks of one shard. One entry restarts the TTLs of all of them after a full restart. */
export const LOCKS_MAX = 65_536;
/** List nodes that one entry visits to drop the ghosts of a seal that was given up. */
export const PRE_IMAGES_PER_ENTRY_MAX = 8192;
/** Values that one entry moves out of sparse pages beside four for each one given up (R51). */
export const VALUES_MOVED_PER_ENTRY_MAX = 1024;
/** Keys that one step puts in order for scans (R52), */
export const ORDERED_PER_STEP_MAX = 512;
/** and beside them those that came since the last step, up to so many: else it never caught up. */
export const ARRIVED_PER_STEP_MAX = 4096;
/** New keys, beside as many as there are, after which an order that nobody scans is given up. */
export const NOTED_KEYS_MIN = 65_536;
/** Keys that one page of a scan examines (R22), */
export const EXAMINED_PER_PAGE_MAX = 1024;
/** and one of a count, which shows none of them. */
export const COUNTED_PER_PAGE_MAX = 8192;
/** Bytes of keys and values in the page that answers a `scan` op. */
export const SCANNED_BYTES_MAX: number = 256 * 1024;
/** Keys that one step looks at to find those of slots that move (R41), */
export const VISITS_PER_STEP_MAX = 1024;
/** and what one entry has of them: it is full with either. */
export const KEYS_PER_CHUNK_MAX = 512;
export const MIGRATION_CHUNK_BYTES: number = 128 * 1024;
/** Keys that go while their slots are copied, between two portions; with more it begins anew. */
export const GONE_KEYS_MAX = 32_768;
/** Snapshot records that one step of a restore inserts: the first ones take 20 us each. */
export const RESTORE_PER_STEP_MAX = 128;
/** And the bytes after which it does not begin another one. */
export const RESTORE_BYTES_PER_STEP_MAX: number = 4 * 1024 * 1024;
/** One message of a snapshot: the largest value with its key and framing, with room to spare. */
export const RESTORE_MESSAGE_BYTES_MAX: number = 16 * 1024 * 1024;
/** Bytes of a snapshot that may be pushed before they are stepped in. */
export const RESTORE_BUFFER_BYTES_MAX: number = 64 * 1024 * 1024;
/** Digests of the latest indices (R12). */
export const DIGESTS_KEPT_MAX = 8192;

export const NODES_MAX = 256;
/** Group 0 included. */
export const GROUPS_MAX = 129;
/** Ids of removed nodes that are kept out; no further node can be removed for good then. */
export const BANNED_MAX = 1024;
