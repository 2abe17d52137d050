/**
 * Schedules the node's long runs. A command that exceeds the short budget is rolled back and runs
 * again in an announced pause: one at a time, with a rest in between in which the node serves other
 * requests. See docs/internals/commands.md#long-commands.
 */
import { type CommandArgs, type CommandUnit, type Origin, transferMs } from '@cashe/codec';
import { callerName } from '../access/quotas.js';
import type { Clock } from '../ports.js';
import { LongUnits } from './long-units.js';
import type { LongCommand, Pause, Pauses } from './pauses.js';

/**
 * The time between long runs, as a fraction of the last run's duration. It leaves other requests
 * over a third of the node's time.
 */
const REST = 2 / 3;
/** Replaces REST during the first BURST_MS of a burst, after runs that were not rolled back. */
const BRIEF_REST = 1 / 8;
const BURST_MS = 10_000;
/**
 * Short attempts lengthen a rest only up to this fraction. Other nodes suspend their deadlines for
 * as long as the run took, and must not let the waiting commands time out.
 */
const REST_MAX = 0.9;
/** While commands wait for the end of a rest, deadlines are held for this long at a time. */
const HOLD_MS = 1_000;
/**
 * What a pause may take beyond the limit, for a rollback, a reply or GC. It is small, because peers
 * wait for a hung node until the announced time.
 */
const MARGIN_MS = 1_000;
const MARGIN_FACTOR = 1 / 20;
/** A run that was shorter would have fitted the short budget. */
const LONG_MS_MIN = 40;
const MEMORY_CHECK_MS = 10;
/** A run may use this much memory even on a node that was short of it before. */
const MEMORY_BYTES_MIN = 32 * 1024 * 1024;
const CLIENTS_MAX = 1024;

/**
 * A request's place in the queue. Their number is bounded, because a replica has one for all of its
 * writes, and each read holds a share of the read quota.
 */
export interface LongRunTicket {
  readonly group: number;
  readonly origin: Origin;
  /** The size of the request, which is decoded in the pause. */
  readonly requestBytes?: number;
  /** Called in each loop iteration once it is this ticket's turn, until it is ready or gone. */
  poll(): 'ready' | 'waiting' | 'gone';
  /** Called in the pause. The run must be used before the next tick. */
  start(run: LongRun): void;
}

interface LongRunPorts {
  readonly clock: Clock;
  readonly pauses: Pick<Pauses, 'run' | 'holdDeadlines' | 'unpausedClockMs'>;
  /** The value of `cache.max_command_ms`. */
  limitMs(): number;
  freeBytes(): number;
}

/** The permission for one unit to use the long budget. */
export class LongRun {
  /** The signature of the only unit that may use it, if any. */
  reservedFor: number | undefined;
  /** The unit that uses it, once one does. */
  unit: CommandUnit | undefined;
  sender: { readonly origin: Origin; readonly signature: number } | undefined;
  /** Work on the unit's `bytes` of output. It gets a second pause, now that their size is known. */
  sequel: { readonly bytes: number; work(): void } | undefined;
  /** The unit ran to its end, and was not rolled back. */
  hasFinished = false;
  /** The pause has ended, so no unit may use the run any more. */
  isOver = false;
  /** The unit's slowest command so far. */
  slowest: { readonly args: CommandArgs; readonly durationMs: number } | undefined;
  /** The unit's time limit. */
  readonly limitMs: number;
  readonly #freeBytes: () => number;
  #freeBytesMin: number | undefined;
  #memoryCheckMs = 0;

  constructor(limitMs: number, freeBytes: () => number) {
    this.limitMs = limitMs;
    this.#freeBytes = freeBytes;
  }

  get isFree(): boolean {
    return this.unit === undefined && !this.isOver;
  }

  isFreeFor(signature: number): boolean {
    return this.isFree && (this.reservedFor ?? signature) === signature;
  }

  /** Records the slowest command. A script replaces its own calls, because it takes longer. */
  ran(args: CommandArgs, durationMs: number): void {
    if (durationMs >= (this.slowest?.durationMs ?? 0)) this.slowest = { args, durationMs };
  }

  /** Whether the unit is about to exhaust the node's memory. */
  lacksMemory(elapsedMs: number): boolean {
    if (elapsedMs < this.#memoryCheckMs) return false;
    this.#memoryCheckMs = elapsedMs + MEMORY_CHECK_MS;
    const freeBytes = this.#freeBytes();
    this.#freeBytesMin ??= Math.min(0, freeBytes - MEMORY_BYTES_MIN);
    return freeBytes < this.#freeBytesMin;
  }
}

export class LongRuns {
  readonly longUnits: LongUnits;
  readonly #ports: LongRunPorts;
  #waiting: LongRunTicket[] = [];
  /** The ticket whose turn it is, until it is ready. */
  #called: LongRunTicket | undefined;
  /** The run whose pause is queued or in progress. */
  #run: LongRun | undefined;
  /** The duration of its pauses so far. */
  #ranMs = 0;
  #restUntilMs = Number.NEGATIVE_INFINITY;
  #excusableMs = 0;
  /** The time at which the last rest would end if every run had been followed by a full REST. */
  #evenAtMs = Number.NEGATIVE_INFINITY;
  /** The clients that had a turn, least recent first. */
  readonly #served = new Set<string>();

  constructor(ports: LongRunPorts) {
    this.#ports = ports;
    this.longUnits = new LongUnits(() => ports.pauses.unpausedClockMs());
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

  /** Lengthens the current rest by a short attempt that was rolled back. */
  excuse(ms: number): void {
    const excusedMs = Math.min(ms, this.#excusableMs);
    this.#excusableMs -= excusedMs;
    this.#lengthenRest(excusedMs);
  }

  #lengthenRest(ms: number): void {
    if (this.#ports.clock.nowMs() - ms < this.#restUntilMs) this.#restUntilMs += ms;
  }

  step(): void {
    this.longUnits.expire();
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
  pauseEnded({ reason, group, durationMs }: Pause): LongCommand | undefined {
    const run = this.#run;
    if (reason !== 'command' || run === undefined) {
      this.#lengthenRest(durationMs);
      return undefined;
    }
    const { hasFinished, sender, sequel } = run;
    run.isOver = true;
    run.sequel = undefined;
    this.#ranMs += durationMs;
    if (sequel === undefined) {
      this.#run = undefined;
      this.#rest(this.#ranMs, hasFinished);
    } else {
      const msMax = MARGIN_MS + durationMs + transferMs(sequel.bytes);
      this.#ports.pauses.run({ reason, group, msMax }, sequel.work);
    }
    if (sender === undefined) return undefined;
    if (hasFinished && this.#ranMs >= LONG_MS_MIN) this.longUnits.add(sender.signature);
    else this.longUnits.delete(sender.signature);
    // A command that runs on every shard is preceded by `cashe.shard`.
    const first = run.unit?.commands.find(([name]) => name !== 'cashe.shard') ?? [];
    return { origin: sender.origin, args: run.slowest?.args ?? first, hasFinished };
  }

  #rest(ranMs: number, hasFinished: boolean): void {
    const nowMs = this.#ports.clock.nowMs();
    this.#evenAtMs = Math.max(this.#evenAtMs, nowMs - ranMs) + ranMs * (1 + REST);
    const isBrief = hasFinished && this.#evenAtMs - nowMs <= BURST_MS * REST;
    this.#evenAtMs = Math.min(this.#evenAtMs, nowMs + BURST_MS);
    this.#restUntilMs = nowMs + ranMs * (isBrief ? BRIEF_REST : REST);
    this.#excusableMs = nowMs + ranMs * REST_MAX - this.#restUntilMs;
  }

  /** Takes the oldest ticket of the client whose last turn is longest ago. */
  #next(): LongRunTicket | undefined {
    if (this.#waiting.length === 0) return undefined;
    const restMs = this.#restUntilMs - this.#ports.clock.nowMs();
    if (restMs > HOLD_MS) this.#ports.pauses.holdDeadlines(HOLD_MS);
    if (restMs > 0) return undefined;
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
    const { group, requestBytes = 0 } = ticket;
    const msMax = limitMs + MARGIN_MS + limitMs * MARGIN_FACTOR + transferMs(requestBytes);
    this.#run = run;
    this.#ranMs = 0;
    this.#ports.pauses.run({ reason: 'command', group, msMax }, () => ticket.start(run));
  }
}
