/**
 * Obtains long runs for a leader's writes, in the order of their arrival. A batch with a long
 * command is parked, together with its session's later batches, while other sessions go on. When
 * its turn has come, the leader stops proposing, so that it has applied its whole log when the
 * pause begins.
 */
import { batchBytes, type Origin, STALLING_BYTES_MIN } from '@cashe/codec';
import type {
  LongRun,
  LongRunTicket,
  QueuedWrite,
  ReplicaContext,
  ReplicaView,
  Writes,
} from '@cashe/host/executor';

type Context = Pick<ReplicaContext, 'longRuns' | 'pauses' | 'wake'>;

/** How long a turn is kept for a command that was skipped, and that its client is sending again. */
const RESEND_MS = 100;
/** A skipped command is dropped from the queue if it is not sent again within this time. */
const ABSENT_MS = 1_000;
/** Limit on the queue's length. Further commands are skipped, and their clients resend them. */
const PLACES_MAX = 16_384;

/** A command's place in the queue. */
interface Place {
  /** Undefined for a request that is too large to be decoded outside a pause. */
  readonly signature: number | undefined;
  readonly origin: Origin;
  /** The command's batch, if that is parked. */
  readonly parked: QueuedWrite | undefined;
  readonly seenMs: number;
}

/** Parking keeps the session's order, and the request need not be sent again. */
export class LongWrites {
  /** Whether the leader must not evaluate commands, because it is preparing a long run. */
  isHolding = false;
  readonly #replica: ReplicaView;
  readonly #context: Context;
  readonly #writes: Writes;
  /** By session and signature, oldest first. */
  readonly #places = new Map<string, Place>();
  #ticket: LongRunTicket | undefined;
  /** The key in `#places` of the command that runs next, and the time at which it was chosen. */
  #called: { readonly key: string; readonly sinceMs: number } | undefined;
  #run: LongRun | undefined;
  #parking: QueuedWrite | undefined;

  constructor(replica: ReplicaView, context: Context, writes: Writes) {
    this.#replica = replica;
    this.#context = context;
    this.#writes = writes;
  }

  /** Whether a long write is about to run, so that no other entry may be proposed. */
  get hasTurn(): boolean {
    return this.isHolding || this.#run?.isFree === true;
  }

  /** The long run for the round that is about to be evaluated, if there is one. */
  takeRun(): LongRun | undefined {
    const run = this.#run;
    this.#run = undefined;
    return run;
  }

  /**
   * Called when a command of `write` needs a long run. Returns true if the batch is to be parked,
   * and false if the command is to be skipped. A proxy session is shared by unrelated clients, so
   * its batch waits only if that delays none of them. `isAlone` says that the batch holds nothing
   * but that command's request, of which nothing has run.
   */
  parks(write: QueuedWrite, signature: number | undefined, isAlone: boolean): boolean {
    const { origin } = write;
    const key = `${write.batch.session}/${signature}`;
    const places = this.#places;
    if (places.size >= PLACES_MAX && !places.has(key)) return false;
    const place = { signature, origin, seenMs: this.#context.pauses.unpausedClockMs() };
    places.set(key, { ...place, parked: undefined });
    this.#request();
    const isShared = origin.address === '';
    // Sending a very large command again would delay the others even more.
    const isLarge = batchBytes(write.batch) >= STALLING_BYTES_MIN;
    const { session } = write.batch;
    const isLast = this.#writes.queued.findLast(({ batch }) => batch.session === session) === write;
    const mayWait = !isShared || isLarge || (isAlone && isLast);
    if (this.#called?.key !== key && !mayWait) return false;
    places.set(key, { ...place, parked: write });
    this.#parking = write;
    return true;
  }

  /** Called after each round. */
  roundEnded(): void {
    if (this.#parking === undefined) return;
    this.#writes.park(this.#parking.batch.session);
    this.#parking = undefined;
    this.#context.wake();
  }

  /** Called when the replica no longer leads. */
  abandon(): void {
    if (this.#ticket !== undefined) this.#context.longRuns.cancel(this.#ticket);
    this.#places.clear();
    this.#reset();
  }

  #parkedAt(key: string): QueuedWrite | undefined {
    const parked = this.#places.get(key)?.parked;
    return parked !== undefined && this.#writes.isParked(parked) ? parked : undefined;
  }

  #request(): void {
    const [first] = this.#places.values();
    if (this.#ticket !== undefined || first === undefined) return;
    const ticket = {
      group: this.#replica.group,
      origin: first.origin,
      requestBytes: 0,
      poll: () => this.#poll(ticket),
      start: (run: LongRun) => {
        if (this.#ticket === ticket) this.#start(run);
      },
    };
    this.#ticket = ticket;
    this.#context.longRuns.request(ticket);
  }

  #poll(ticket: { requestBytes: number }): ReturnType<LongRunTicket['poll']> {
    if (!this.isHolding) {
      const key = this.#callNext();
      if (key === undefined) {
        this.#reset();
        return 'gone';
      }
      const write = this.#parkedAt(key);
      if (write === undefined) return 'waiting';
      ticket.requestBytes = batchBytes(write.batch);
      this.#writes.unpark(write.batch.session);
      this.isHolding = true;
    }
    const { raft, store } = this.#replica;
    if (store.spans.prepared !== undefined) return 'waiting';
    return raft.status().lastIndex > store.appliedIndex ? 'waiting' : 'ready';
  }

  /** Chooses the oldest command that is parked or likely to be resent, and returns its key. */
  #callNext(): string | undefined {
    const nowMs = this.#context.pauses.unpausedClockMs();
    for (const [key, { seenMs }] of this.#places) {
      if (this.#called?.key !== key) this.#called = { key, sinceMs: nowMs };
      const isExpected = nowMs - this.#called.sinceMs < RESEND_MS && nowMs - seenMs < ABSENT_MS;
      if (isExpected || this.#parkedAt(key) !== undefined) return key;
      this.#places.delete(key);
    }
    return undefined;
  }

  #start(run: LongRun): void {
    const key = this.#called?.key as string;
    run.reservedFor = this.#places.get(key)?.signature;
    this.#places.delete(key);
    this.#reset();
    this.#run = run;
    this.#request();
  }

  #reset(): void {
    this.#ticket = undefined;
    this.#called = undefined;
    this.isHolding = false;
  }
}
