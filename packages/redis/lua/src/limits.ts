/** The limits of scripts. As for commands, work is counted in steps of about 0.2 µs of CPU time. */
import { LimitError } from '@cashe/commands';

const MIB = 1024 * 1024;

/**
 * The interpreter counts its work as fuel, 4 per simple Lua instruction. This much fuel
 * equals one step (0.2 µs) of a script's work budget.
 */
export const FUEL_PER_STEP = 48;
/** Copying this many bytes within Lua's memory costs one step of a script's work budget. */
export const COPIED_BYTES_PER_STEP = 256;
/** Moving this many bytes between Lua and JavaScript costs one step of a script's work budget. */
export const MOVED_BYTES_PER_STEP = 64;
/**
 * The work charged for a Lua error, which throws a slow JavaScript exception through WebAssembly.
 */
export const STEPS_PER_ERROR = 60;
/**
 * Unwinding the stack after an error is not metered, so any CPU time that it takes beyond this is
 * converted to work and charged to the script.
 */
export const UNWINDING_MS_FREE = 0.1;

/**
 * The interpreter's usual memory, including its C stack and the compiled scripts. It grows beyond
 * this for one script at a time.
 */
export const KEPT_MEMORY_BYTES: number = 64 * MIB;
const MEMORY_BYTES_MAX = 1024 * MIB;

/** The limit on the interpreter's memory, on a node with `nodeBytes` of memory. */
export function scriptMemoryIn(nodeBytes: number): number {
  const bytes = Math.min(Math.max(nodeBytes / 4, KEPT_MEMORY_BYTES), MEMORY_BYTES_MAX);
  return bytes - (bytes % MIB);
}

/** If Lua still uses more memory than this after a script, the interpreter is reset. */
export const RETAINED_BYTES_MAX: number = 16 * MIB;

/**
 * Maximum nesting of a script's reply. It is below the codec's limit, so that the reply still fits
 * inside the reply to EXEC.
 */
export const REPLY_NESTING_MAX = 100;
/** The nesting of JSON and MessagePack values. */
export const DATA_NESTING_MAX = 1000;

export const CACHED_SCRIPTS_MAX = 10_000;
export const CACHED_BYTES_MAX: number = 16 * MIB;
export const COMPILED_SCRIPTS_MAX = 1000;
/** Maximum total source size of the scripts that are kept compiled. */
export const COMPILED_BYTES_MAX: number = 4 * MIB;

export const LOG_LINES_PER_SECOND_MAX = 10;
export const LOG_LINE_BYTES_MAX = 1024;

const budgets = {
  stack: 'stack budget (20000 Lua calls, 200 calls through C, or the recursion of a pattern)',
  reply: `budget of ${REPLY_NESTING_MAX} nested tables in a reply`,
} as const;

export function overBudget(budget: 'stack' | 'reply'): LimitError {
  return exceeds(budgets[budget]);
}

export function overMemory(bytesMax: number): LimitError {
  return exceeds(`memory budget of ${bytesMax / MIB} MiB (a quarter of the node's, at most 1 GiB)`);
}

function exceeds(budget: string): LimitError {
  return new LimitError(`ERR the script exceeds its ${budget} and has changed nothing`);
}
