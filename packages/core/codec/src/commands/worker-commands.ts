/** What the SDK's stream consumers need beyond Redis's commands. */

/**
 * An option of XCLAIM. A pending entry that was deleted from the stream is claimed like any other,
 * and returned without fields. Redis drops it from the pending entries instead. So does a renewal,
 * which has JUSTID, if XDEL deleted the entry rather than a trim.
 */
export const KEEP_DELETED = 'cashe.keepdeleted';

/** An option of XCLAIM, with which a renewal also keeps the entries that XDEL has deleted. */
export const KEEP_CANCELLED = 'cashe.keepcancelled';

/** Removes what a consumer group no longer needs, and reports the entries that it has lost. */
export const TIDY_COMMAND = 'cashe.xtidy';
