/** The budgets of the command layer. */

/** Work is counted in steps of about 0.2 µs. A fast machine may do up to STEPS_PER_MS_MAX. */
export const STEPS_PER_MS = 5000;
export const STEPS_PER_MS_MAX = 25_000;
/**
 * The short budget of one command, transaction or script. Evaluation blocks the event loop, so this
 * must stay well below the election timeout. More work needs a long run, in an announced pause.
 */
export const STEPS_MAX = 400_000;
/** A unit's limits are checked after each time that it has done this much work. */
export const STEPS_PER_CHECK = 2500;
/** The fixed cost of a command, in steps of the work budget. */
export const STEPS_PER_COMMAND = 10;
/** The cost of looking up a key or an element, in steps of the work budget. */
export const STEPS_PER_ACCESS = 4;
/** What looking up an element costs in addition in a collection too large for the CPU's caches. */
export const STEPS_PER_DEEP_LOOKUP = 4;
export const DEEP_LOOKUP_ELEMENTS_MIN = 16_384;
/** The cost of reading one element of a range, including its part of the reply. */
export const STEPS_PER_RETURNED_ELEMENT = 3;
/** The cost of reading one element of a range that is only compared, not returned. */
export const STEPS_PER_SKIMMED_ELEMENT = 1;
/** Searching for an element, which compares it with others, costs one step per this many bytes. */
export const COMPARED_BYTES_PER_STEP = 128;
/** The cost of changing an element or deleting a range, in steps of the work budget. */
export const STEPS_PER_EDIT = 16;
/**
 * The further cost of an edit in a collection of more than LARGE_COLLECTION_BYTES, where nearly
 * every edit has to load and copy another leaf.
 */
export const STEPS_PER_SCATTERED_EDIT = 48;
export const LARGE_COLLECTION_BYTES: number = 2 * 1024 * 1024;
/** Copying this many bytes costs one step of the work budget. */
export const BYTES_PER_STEP = 256;

/**
 * In a request that writes, the replies of reads are logged up to this total size. The caller sends
 * any further read again as a query, whose reply is not logged.
 */
export const LOGGED_READ_BYTES_MAX: number = 64 * 1024;
