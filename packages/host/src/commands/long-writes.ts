/**
 * Obtains long runs for a leader's writes. A batch with a long command is parked, together with its
 * session's later batches, while other sessions go on. When its turn has come, the leader stops
 * proposing, so that it has applied its whole log when the pause begins.
 */
import { type Origin, STALLING_BYTES_MIN } from '@cashe/codec';
import type { ReplicaContext, ReplicaView } from '../replica/replica-context.js';
import type { QueuedWrite, Writes } from '../requests/writes.js';
import type { LongRun, LongRunTicket } from './long-runs.js';

/** How long a turn is kept for a command that was skipped, and that its client is sending again. */
const RESEND_MS = 100;

export class LongWrites {
  /** Whether the leader must not evaluate commands, because it is preparing a long run. */
  isHolding = false;
  readonly #replica: ReplicaView;
  readonly #context: ReplicaContext;
  readonly #writes: Writes;
  #ticket: LongRunTicket | undefined;
  /** Since when it has been this replica's turn. */
  #calledMs: number | undefined;
  #run: LongRun | undefined;
  #parking: QueuedWrite | undefined;

  constructor(replica: ReplicaView, context: ReplicaContext, writes: Writes) {
    this.#replica = replica;
    this.#context = context;
    this.#writes = writes;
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
  parks(write: QueuedWrite, isAlone: boolean): boolean {
    this.#request(write.origin);
    const isShared = write.origin.address === '';
    // Sending a very large command again would delay the others even more.
    const isLarge = write.batch.ops.length >= STALLING_BYTES_MIN;
    const mayWait = !isShared || isLarge || (isAlone && !this.#writes.hasLater(write));
    if (this.#calledMs === undefined && !mayWait) return false;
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
    this.#reset();
  }

  #request(origin: Origin): void {
    if (this.#ticket !== undefined) return;
    const ticket: LongRunTicket = {
      group: this.#replica.group,
      origin,
      poll: () => this.#poll(),
      start: (run) => {
        if (this.#ticket !== ticket) return;
        this.#reset();
        this.#run = run;
      },
    };
    this.#ticket = ticket;
    this.#context.longRuns.request(ticket);
  }

  #poll(): ReturnType<LongRunTicket['poll']> {
    const { raft, store } = this.#replica;
    const writes = this.#writes;
    const nowMs = this.#context.clock.nowMs();
    this.#calledMs ??= nowMs;
    if (writes.unpark()) this.isHolding = true;
    if (this.isHolding && writes.awaitsRound) {
      return raft.status().lastIndex > store.appliedIndex ? 'waiting' : 'ready';
    }
    if (!this.isHolding && nowMs - this.#calledMs < RESEND_MS) return 'waiting';
    this.#reset();
    return 'gone';
  }

  #reset(): void {
    this.#ticket = undefined;
    this.#calledMs = undefined;
    this.isHolding = false;
  }
}
