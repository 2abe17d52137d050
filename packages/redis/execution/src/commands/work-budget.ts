/**
 * Bounds how long one batch of commands can block the event loop. A single command has its own
 * budget (`workLimit`), which comes on top.
 */
import type { Evaluator, RequestBudget, WorkLimit } from '@cashe/commands';
import type { ReplicaCommands } from './replica-commands.js';

/**
 * Work limit of one batch, in steps of about 0.2 µs. Commands beyond it are not run. Counting work
 * instead of time keeps a busy machine from cutting batches short.
 */
const BATCH_STEPS_MAX = 150_000;
/**
 * Time limit of one batch, in case its commands take far longer than their counted work suggests.
 */
const BATCH_MS_MAX = 100;
/** The clock is read only once per this many work steps (about 0.2 µs each). */
const STEPS_PER_CLOCK_READ = 1000;

export class BatchBudget implements RequestBudget {
  bytesLeft: number;
  replyBytesLeft: number;
  keptReplyBytesMax: number = Number.POSITIVE_INFINITY;
  readonly unitBytesMax: number;
  readonly workLimit: WorkLimit | undefined;
  readonly #evaluator: Evaluator;
  readonly #commands: ReplicaCommands;
  #firstStep: number;
  #startedMs: number;
  #clockStep: number;
  #isLate = false;

  constructor(
    evaluator: Evaluator,
    commands: ReplicaCommands,
    bytes: number,
    replyBytes: number,
    workLimit?: WorkLimit,
  ) {
    this.workLimit = workLimit;
    this.#evaluator = evaluator;
    this.#commands = commands;
    this.bytesLeft = bytes;
    this.replyBytesLeft = replyBytes;
    this.unitBytesMax = commands.unitBytesMax;
    this.#firstStep = evaluator.steps;
    this.#clockStep = evaluator.steps;
    this.#startedMs = commands.nowMs();
  }

  /** Starts the budget afresh, so that a long run does not use up that of the commands after it. */
  renew(): void {
    this.#firstStep = this.#evaluator.steps;
    this.#startedMs = this.#commands.nowMs();
    this.#isLate = false;
  }

  /** Ends the batch. Its remaining commands are skipped. */
  exhaust(): void {
    this.#firstStep = Number.NEGATIVE_INFINITY;
  }

  isOverdue(): boolean {
    const { steps } = this.#evaluator;
    if (steps - this.#clockStep > STEPS_PER_CLOCK_READ) {
      this.#clockStep = steps;
      this.#isLate = this.#commands.nowMs() - this.#startedMs > BATCH_MS_MAX;
    }
    return this.#isLate || steps - this.#firstStep > BATCH_STEPS_MAX;
  }
}
