/** The budgets of the command layer. */

/**
 * The work of one command, transaction or script, in steps of about 0.2 µs. Evaluation blocks the
 * leader's event loop, so this must stay well below the election timeout.
 */
export const STEPS_MAX = 400_000;
/** The steps that one command costs before it does anything. */
export const STEPS_PER_COMMAND = 10;
/** The steps for a lookup of a key or an element. */
export const STEPS_PER_ACCESS = 4;
/** The steps for a change of an element, or the deletion of a range. */
export const STEPS_PER_EDIT = 16;
/** The bytes that one step copies. */
export const BYTES_PER_STEP = 256;

/**
 * In a request that writes, the replies of reads are logged up to this total size. The caller sends
 * any further read again as a query, whose reply is not logged.
 */
export const LOGGED_READ_BYTES_MAX: number = 64 * 1024;
