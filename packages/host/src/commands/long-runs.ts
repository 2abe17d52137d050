/**
 * Schedules the node's long runs. A command that exceeds the short budget is rolled back and runs
 * again in an announced pause: one at a time, with a rest in between in which the node serves other
 * requests. See docs/internals.md#long-commands.
 */
import type { CommandUnit, Origin } from '@cashe/codec';
import { exceedsTime, LimitError, overTime } from '@cashe/commands';
import { callerName } from '../access/quotas.js';
import type { LongCommand, Pause, Pauses } from '../loop/pauses.js';
import type { Clock } from '../ports.js';
import { type Claim, LongRunQuota } from './long-run-quota.js';

/** The rest after a run, as a fraction of the run's duration. */
const BRIEF_REST = 1 / 8;
/**
 * Once long runs have taken this much more time than other work, each is followed by a rest as long
 * as itself. A rest is at most half the limit, so that the next run's client does not time out.
 */
const BURST_MS = 10_000;
/** After a run, the reply and the changes are encoded, which can take longer than the run. */
const OVERHEAD_FACTOR = 2;
const OVERHEAD_MS_MIN = 1_000;
const OVERHEAD_MS_MAX = 30_000;
/** A run that was shorter would have fitted the short budget. */
const LONG_MS_MIN = 40;
const MEMORY_CHECK_MS = 10;
/** A run may use this much memory even on a node that was short of it before. */
const MEMORY_BYTES_MIN = 32 * 1024 * 1024;
const CLIENTS_MAX = 1024;

const OUT_OF_MEMORY =
  'ERR the command exceeds its work budget and has changed nothing: it needs more memory than ' +
  "is free in the node's memory limit or in Node.js's heap (--max-old-space-size)";

/**
 * A request's place in the queue. Their number is bounded, because a replica has one for all of its
 * writes, and each read holds a share of the read quota.
 */
export interface LongRunTicket {
  readonly group: number;
  readonly origin: Origin;
  /** Called in each loop iteration once it is this ticket's turn, until it is ready or gone. */
  poll(): 'ready' | 'waiting' | 'gone';
  /** Called in the pause. The run must be used before the next tick. */
  start(run: LongRun): void;
}

interface LongRunPorts {
  readonly clock: Clock;
  readonly pauses: Pick<Pauses, 'run' | 'reportOverrun'>;
  /** The value of `cache.max_command_ms`. */
  limitMs(): number;
  freeBytes(): number;
}

/** The permission for one unit to use the long budget. */
export class LongRun {
  /** The unit that uses it, once one does. */
  unit: CommandUnit | undefined;
  claim: Claim | undefined;
  /** The unit ran to its end, and was not rolled back. */
  hasFinished = false;
  /** The unit was stopped at the time limit. */
  isOverTime = false;
  /** The pause has ended, so no unit may use the run any more. */
  isOver = false;
  readonly #limitMs: number;
  readonly #freeBytes: () => number;
  #freeBytesMin: number | undefined;
  #memoryCheckMs = 0;

  constructor(limitMs: number, freeBytes: () => number) {
    this.#limitMs = limitMs;
    this.#freeBytes = freeBytes;
  }

  get isFree(): boolean {
    return this.unit === undefined && !this.isOver;
  }

  /** Throws a LimitError if the unit has reached the time limit or is about to exhaust memory. */
  check(elapsedMs: number, steps: number, pendingSteps: number): void {
    if (exceedsTime(this.#limitMs, elapsedMs, steps, pendingSteps)) {
      this.isOverTime = true;
      throw new LimitError(overTime(this.#limitMs));
    }
    if (elapsedMs < this.#memoryCheckMs) return;
    this.#memoryCheckMs = elapsedMs + MEMORY_CHECK_MS;
    const freeBytes = this.#freeBytes();
    this.#freeBytesMin ??= Math.min(0, freeBytes - MEMORY_BYTES_MIN);
    if (freeBytes < this.#freeBytesMin) throw new LimitError(OUT_OF_MEMORY);
  }
}

export class LongRuns {
  readonly quota: LongRunQuota;
  readonly #ports: LongRunPorts;
  #waiting: LongRunTicket[] = [];
  /** The ticket whose turn it is, until it is ready. */
  #called: LongRunTicket | undefined;
  /** The run whose pause is queued or in progress. */
  #run: LongRun | undefined;
  #restUntilMs = Number.NEGATIVE_INFINITY;
  /** When other work will have had as much time as the long runs so far. */
  #evenAtMs = Number.NEGATIVE_INFINITY;
  /** The clients that had a turn, least recent first. */
  readonly #served = new Set<string>();

  constructor(ports: LongRunPorts) {
    this.#ports = ports;
    this.quota = new LongRunQuota(() => ports.clock.nowMs(), ports.limitMs);
  }

  get limitMs(): number {
    return this.#ports.limitMs();
  }

  /** Queues the ticket. If it need not wait, it is polled before this returns. */
  request(ticket: LongRunTicket): void {
    this.#waiting.push(ticket);
    if (this.#called === undefined) this.step();
  }

  /** Removes a ticket that is waiting for its turn. */
  cancel(ticket: LongRunTicket): void {
    this.#waiting = this.#waiting.filter((other) => other !== ticket);
    if (this.#called === ticket) this.#called = undefined;
  }

  /** Lengthens the current rest by time in which the node could not serve other requests. */
  excuse(ms: number): void {
    if (this.#ports.clock.nowMs() - ms < this.#restUntilMs) this.#restUntilMs += ms;
  }

  step(): void {
    while (this.#run === undefined) {
      const ticket = this.#called ?? this.#next();
      if (ticket === undefined) return;
      const state = ticket.poll();
      this.#called = state === 'waiting' ? ticket : undefined;
      if (state === 'waiting') return;
      if (state === 'ready') this.#announce(ticket);
    }
  }

  /** Called after every pause of this node. Returns the command that ran long in it, if any. */
  pauseEnded({ reason, durationMs }: Pause): LongCommand | undefined {
    const run = this.#run;
    if (reason !== 'command' || run === undefined) {
      this.excuse(durationMs);
      return undefined;
    }
    this.#run = undefined;
    run.isOver = true;
    this.#rest(durationMs);
    const { claim, hasFinished, isOverTime } = run;
    if (claim === undefined) return undefined;
    this.quota.setExpected(claim, durationMs >= LONG_MS_MIN);
    if (isOverTime || (!hasFinished && durationMs >= LONG_MS_MIN)) {
      this.quota.overran(claim, durationMs);
      this.#ports.pauses.reportOverrun(claim.signature);
    }
    // A command that runs on every shard is preceded by `cashe.shard`.
    const args = run.unit?.commands.find(([name]) => name !== 'cashe.shard') ?? [];
    return { origin: claim.origin, args, hasFinished };
  }

  #rest(ranMs: number): void {
    const nowMs = this.#ports.clock.nowMs();
    this.#evenAtMs = Math.max(this.#evenAtMs, nowMs - ranMs) + 2 * ranMs;
    const restMs = this.#evenAtMs - nowMs > BURST_MS ? ranMs : ranMs * BRIEF_REST;
    this.#evenAtMs = Math.min(this.#evenAtMs, nowMs + 2 * BURST_MS);
    this.#restUntilMs = nowMs + Math.min(restMs, this.limitMs / 2);
  }

  /** Takes the oldest ticket of the client whose last turn is longest ago. */
  #next(): LongRunTicket | undefined {
    if (this.#waiting.length === 0) return undefined;
    if (this.#ports.clock.nowMs() < this.#restUntilMs) return undefined;
    const served = [...this.#served];
    const ranks = this.#waiting.map(({ origin }) => served.indexOf(callerName(origin)));
    const [ticket] = this.#waiting.splice(ranks.indexOf(Math.min(...ranks)), 1) as [LongRunTicket];
    const client = callerName(ticket.origin);
    this.#served.delete(client);
    this.#served.add(client);
    if (served.length >= CLIENTS_MAX) this.#served.delete(served[0] as string);
    return ticket;
  }

  #announce(ticket: LongRunTicket): void {
    const { limitMs } = this;
    const run = new LongRun(limitMs, this.#ports.freeBytes);
    const overheadMs = OVERHEAD_MS_MIN + Math.min(limitMs * OVERHEAD_FACTOR, OVERHEAD_MS_MAX);
    const request = {
      reason: 'command',
      group: ticket.group,
      msMax: limitMs + overheadMs,
    } as const;
    this.#run = run;
    this.#ports.pauses.run(request, () => ticket.start(run));
  }
}
