/** The budgets of scripts. Work is counted in the command layer's steps of about 0.2 µs. */
import { LimitError } from '@cashe/commands';

const MIB = 1024 * 1024;

/** The fuel of one step. A simple Lua instruction takes one unit. */
export const FUEL_PER_STEP = 24;
/**
 * A backstop for work that is much slower than its steps suggest, as with cache misses or on a slow
 * machine. It is below the default election timeout.
 */
export const CPU_MS_MAX = 130;
/** The bytes that one step copies within Lua's memory. */
export const COPIED_BYTES_PER_STEP = 256;
/** The bytes that one step moves between Lua and JavaScript. It also bounds their heap use. */
export const MOVED_BYTES_PER_STEP = 64;
/** Raising a Lua error throws a JavaScript exception through WebAssembly frames. */
export const STEPS_PER_ERROR = 60;
/** Unwinding a deep stack takes no fuel, so beyond this time it is charged by the clock. */
export const UNWINDING_MS_FREE = 0.1;
export const STEPS_PER_MS = 5000;

/** The interpreter's whole memory, including its C stack and the compiled scripts. */
export const MEMORY_BYTES_MAX: number = 64 * MIB;
/** If a script leaves more than this behind, the interpreter is reset to make room for the next. */
export const RETAINED_BYTES_MAX: number = 16 * MIB;

/** The nesting of a script's reply. It leaves room below the codec's limit for a transaction. */
export const REPLY_NESTING_MAX = 100;
/** The nesting of JSON and MessagePack values. */
export const DATA_NESTING_MAX = 1000;

export const CACHED_SCRIPTS_MAX = 10_000;
export const CACHED_BYTES_MAX: number = 16 * MIB;
export const COMPILED_SCRIPTS_MAX = 1000;
/** Measured as the size of the sources. */
export const COMPILED_BYTES_MAX: number = 4 * MIB;

export const LOG_LINES_PER_SECOND_MAX = 10;
export const LOG_LINE_BYTES_MAX = 1024;

type Budget = 'work' | 'memory' | 'stack' | 'reply';

const budgets: Readonly<Record<Budget, string>> = {
  work: 'work budget of about 80 ms of CPU time',
  memory: `memory budget of ${MEMORY_BYTES_MAX / MIB} MiB`,
  stack: 'stack budget (20000 Lua calls, 200 calls through C, or the recursion of a pattern)',
  reply: `budget of ${REPLY_NESTING_MAX} nested tables in a reply`,
};

export function overBudget(budget: Budget): LimitError {
  return new LimitError(`ERR the script exceeds its ${budgets[budget]} and has changed nothing`);
}
