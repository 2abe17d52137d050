/** The limits on the entries from which a `consume` loop has moved on without settling them. */

/** With this many, the loop gets no further entry until one of them is settled or handed back. */
export const UNSETTLED_MAX = 10_000;
/** Without `timeoutMs`, an entry that has been idle for this long is handed back. */
export const FORGOTTEN_AFTER_MS = 3_600_000;
/** The interval between two checks for forgotten entries. */
export const CHECK_INTERVAL_MS = 60_000;
