import type { Bytes, CommandRequest, CommandResult, Origin } from '@cashe/codec';
import type { LongRead } from '../commands/long-read.js';
import { Queries, STEPS_PER_OP } from '../commands/queries.js';
import type { Attempt } from './read-attempt.js';
import type { PendingRead, ReadView } from './read-queue.js';

export interface LocalCommands {
  readonly kind: 'commands';
  readonly origin: Origin;
  readonly deadlineMs: number;
  /** The first key of the first command, which selects the shard. */
  readonly key: Bytes | undefined;
  readonly request: CommandRequest;
  /** When the commands arrived, for latency statistics. */
  readonly startedMs: number;
  done(result: CommandResult | undefined): void;
}

/** Read-only Redis commands, whose request and replies are never encoded. */
export class CommandRead implements PendingRead {
  readonly origin: Origin;
  readonly deadlineMs: number;
  readonly opCount = 1;
  readonly #read: LocalCommands;
  #long: LongRead | undefined;

  constructor(read: LocalCommands) {
    this.origin = read.origin;
    this.deadlineMs = read.deadlineMs;
    this.#read = read;
  }

  get request(): CommandRequest {
    return this.#read.request;
  }

  serve(view: ReadView): Attempt {
    const { access, commands } = view;
    const isOwned = commands.ownsKey(this.#read.key, this.#read.request.database);
    // Decline, so that the read gets its redirect or its permission error as a batch.
    if (!isOwned || !access.mayUseKeys(this.origin)) {
      this.fail();
      return 'served';
    }
    const { request } = this.#read;
    const waiting = this.#long?.wait();
    if (waiting !== undefined) return waiting;
    const queries = new Queries(view, this.origin, this.#long?.run);
    const result = queries.evaluate(request);
    view.budget.opsLeft -= 1 + queries.steps / STEPS_PER_OP;
    if (queries.needsLongRun) {
      this.#long = commands.longRead(this.origin);
      return 'waiting';
    }
    if (queries.metUnloggedExpiry) return 'unloggedExpiry';
    commands.served(request, this.#read.startedMs);
    this.#read.done(result);
    return 'served';
  }

  fail(): void {
    this.#long?.cancel();
    this.#read.done(undefined);
  }
}
