/** Limits on the work of one unit: a command, transaction or script. */
import type { Bytes, CommandArgs, CommandRequest, CommandUnit } from '@cashe/codec';
import { LimitError } from '../errors.js';
import { STEPS_MAX, STEPS_PER_MS, STEPS_PER_MS_MAX } from '../limits.js';

/** Ordinary units end before their first check, so they never read a clock. */
export interface WorkLimit {
  /** Called before each request. Returns false if its first unit is known to need a long run. */
  beginRequest?(request: CommandRequest): boolean;
  /**
   * Called about twice per millisecond of a unit's work. `steps` is its work so far, of which
   * `pendingSteps` are about to be done. Throws a LimitError or NeedsLongRun to roll the unit back.
   */
  check(unit: CommandUnit, steps: number, pendingSteps: number): void;
  /** Called before the unit blocks the node with work that has no steps. May throw NeedsLongRun. */
  beforeStall?(): void;
  /** Called when a unit that was checked has run to its end. */
  finished?(): void;
  /** The clock for `ran`. */
  nowMs?(): number;
  /** Called at the end of each command that was checked, with the time of its first check. */
  ran?(args: CommandArgs, sinceMs: number): void;
}

/** Leaves a unit and those after it without replies, so that it can run again with more time. */
export class NeedsLongRun {
  readonly needsLongRun = true;
}

export const ADVICE: string =
  'write fewer elements per command, ' +
  'or for reads use SCAN, HSCAN, SSCAN, ZSCAN, a COUNT or a smaller range';

/** The error of a unit that needs more than the short budget, where no long run is possible. */
function overShortBudget(): LimitError {
  const budget = `work budget of about ${STEPS_MAX / STEPS_PER_MS} ms`;
  return new LimitError(`ERR the command exceeds its ${budget} and has changed nothing: ${ADVICE}`);
}

/** Allows only the short budget. */
export const shortLimit: WorkLimit = {
  check: (_unit, steps) => {
    if (steps > STEPS_MAX) throw overShortBudget();
  },
};

/** Whether a unit that has run for `elapsedMs` cannot end within `msMax`. */
export function exceedsTime(
  msMax: number,
  elapsedMs: number,
  steps: number,
  pendingSteps: number,
): boolean {
  // The steps are limited too, because a virtual clock stands still during evaluation.
  return elapsedMs + pendingSteps / STEPS_PER_MS > msMax || steps > msMax * STEPS_PER_MS_MAX;
}

export function overTime(msMax: number): Bytes {
  return (
    `ERR the command exceeds its work budget of ${msMax} ms (cache.max_command_ms) and has ` +
    `changed nothing: raise that setting, ${ADVICE}`
  );
}
