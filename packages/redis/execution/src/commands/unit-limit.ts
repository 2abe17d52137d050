/** Limits the work of each command, transaction or script in one batch. */
import type { CommandArgs, CommandRequest, CommandUnit, Origin } from '@cashe/codec';
import {
  exceedsTime,
  LimitError,
  NeedsLongRun,
  overTime,
  STEPS_MAX,
  type WorkLimit,
} from '@cashe/commands';
import { type LongRun, signatureOf } from '@cashe/host/executor';
import type { CommandContext } from '../command-ports.js';

type Context = Pick<CommandContext, 'clock' | 'commands' | 'longRuns'>;

/**
 * The short budget in time, for work that is slower than its steps suggest. It applies only from
 * TIMED_STEPS_MIN on, so that a busy machine does not make small commands look long.
 */
const SHORT_MS_MAX = 50;
const TIMED_STEPS_MIN = 20_000;

const OUT_OF_MEMORY =
  'ERR the command exceeds its work budget and has changed nothing: it needs more memory than ' +
  "is free in the node's memory limit or in Node.js's heap (--max-old-space-size)";

interface Attempt {
  readonly unit: CommandUnit;
  readonly sinceMs: number;
}

export class UnitLimit implements WorkLimit {
  readonly #context: Context;
  readonly #origin: Origin;
  readonly #run: LongRun | undefined;
  #attempt: Attempt | undefined;
  #connection = 0;

  /** With `run`, the first unit that exceeds the short budget goes on under the long one. */
  constructor(context: Context, origin: Origin, run: LongRun | undefined) {
    this.#context = context;
    this.#origin = origin;
    this.#run = run;
  }

  beginRequest({ connection = 0, units: [first] }: CommandRequest): boolean {
    this.#connection = connection;
    const { longUnits } = this.#context.longRuns;
    if (longUnits.isEmpty || first === undefined) return true;
    const signature = signatureOf(this.#origin, connection, first);
    if (!longUnits.has(signature)) return true;
    const mayRun = this.#run?.isFreeFor(signature) === true;
    if (mayRun) longUnits.delete(signature);
    else longUnits.add(signature);
    return mayRun;
  }

  check(unit: CommandUnit, steps: number, pendingSteps: number): void {
    const { clock, longRuns } = this.#context;
    if (this.#attempt?.unit !== unit) this.#attempt = { unit, sinceMs: clock.nowMs() };
    const elapsedMs = clock.nowMs() - this.#attempt.sinceMs;
    const run = this.#run;
    if (run?.unit !== unit) {
      if (steps <= STEPS_MAX && (elapsedMs <= SHORT_MS_MAX || steps < TIMED_STEPS_MIN)) return;
      const { limitMs } = longRuns;
      if (exceedsTime(limitMs, 0, 0, pendingSteps)) throw new LimitError(overTime(limitMs));
      const signature = signatureOf(this.#origin, this.#connection, unit);
      if (run?.isFreeFor(signature) !== true) {
        longRuns.longUnits.add(signature);
        longRuns.excuse(elapsedMs);
        throw new NeedsLongRun();
      }
      run.unit = unit;
      run.sender = { origin: this.#origin, signature };
    }
    checkLongRun(run, elapsedMs, steps, pendingSteps);
  }

  beforeStall(): void {
    if (this.#run?.isOver !== false) throw new NeedsLongRun();
  }

  finished(): void {
    if (this.#run !== undefined && this.#run.unit === this.#attempt?.unit) {
      this.#run.hasFinished = true;
    }
  }

  nowMs(): number {
    return this.#context.clock.nowMs();
  }

  ran(args: CommandArgs, sinceMs: number): void {
    const durationMs = this.nowMs() - sinceMs;
    const run = this.#run;
    const isPaused = run?.unit !== undefined && run.unit === this.#attempt?.unit;
    if (isPaused) run.ran(args, durationMs);
    this.#context.commands.commandLog?.ran(args, durationMs, this.#origin, isPaused);
  }
}

/** Throws a LimitError if the unit has reached the time limit or is about to exhaust memory. */
function checkLongRun(run: LongRun, elapsedMs: number, steps: number, pendingSteps: number): void {
  if (exceedsTime(run.limitMs, elapsedMs, steps, pendingSteps)) {
    throw new LimitError(overTime(run.limitMs));
  }
  if (run.lacksMemory(elapsedMs)) throw new LimitError(OUT_OF_MEMORY);
}
