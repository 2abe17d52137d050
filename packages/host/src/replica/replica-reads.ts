/**
 * One replica's linearizable reads: obtains a read index for each, and serves it against the
 * applied state. See docs/internals.md#linearizable-reads.
 */
import type { Ready } from '@cashe/raft';
import type { RecencyHints } from '@cashe/store';
import type { AccessGuard } from '../access/access-guard.js';
import type { ReplicaCommands } from '../commands/replica-commands.js';
import { Pacing } from '../requests/pacing.js';
import { type PendingRead, ReadQueue, type ReadView } from '../requests/read-queue.js';
import type { ReplicaContext, ReplicaView } from './replica-context.js';

/** Queued reads with this many ops do not wait for earlier ones. */
const PACED_OPS_MAX = 64;

interface ReadsOwner extends ReplicaView {
  readonly access: AccessGuard;
  readonly commands: ReplicaCommands;
  countLookup(found: boolean): void;
}

interface ReadsPorts {
  readonly hints: RecencyHints;
  /** Proposes an entry that advances the log's cluster time, unless one is in flight. */
  logTime(): void;
}

export class ReplicaReads {
  readonly #replica: ReadsOwner;
  readonly #context: ReplicaContext;
  readonly #ports: ReadsPorts;
  readonly #queue: ReadQueue;
  readonly #pacing = new Pacing(PACED_OPS_MAX);
  #lastContext = 0;

  constructor(replica: ReadsOwner, context: ReplicaContext, ports: ReadsPorts) {
    this.#replica = replica;
    this.#context = context;
    this.#ports = ports;
    this.#queue = new ReadQueue(context.config, {
      get store() {
        return replica.store;
      },
      view: (clusterTimeMs) => this.#view(clusterTimeMs),
    });
  }

  /** The error message for a read that was over quota. */
  get quotaMessage(): string {
    return this.#queue.quotaMessage;
  }

  /**
   * Serves a client's read, before this call returns if the replica holds a lease. Returns false if
   * the client is over quota.
   */
  submit(read: PendingRead): boolean {
    const { clock, observer } = this.#context;
    observer?.batch('read', read.opCount);
    const state = this.#replica.raft.readIndexNow(clock.nowMs());
    if (state === undefined) return this.enqueue(read);
    observer?.confirmed(state.by, 1);
    if (!this.#queue.pushConfirmed(read, state.index)) return false;
    if (this.#queue.hasConfirmed) this.#context.wake();
    return true;
  }

  /** Like `submit`, but never serves the read before this call returns. */
  enqueue(read: PendingRead): boolean {
    this.#context.wake();
    return this.#queue.push(read);
  }

  tick(nowMs: number): void {
    this.#queue.expire(Math.min(nowMs, this.#context.pauses.deadlineClockMs()));
    this.#pacing.tick();
  }

  /** Starts one ReadIndex request for all queued reads. */
  start(): void {
    const queue = this.#queue;
    if (!queue.hasQueued) return;
    if (!this.#replica.leads) {
      queue.abandon();
      return;
    }
    const nowMs = this.#context.clock.nowMs();
    const inFlight = queue.unconfirmedOps;
    if (this.#pacing.holds(inFlight, queue.queuedOps, nowMs)) return;
    const context = ++this.#lastContext;
    queue.started(context, this.#replica.raft.readIndex(context, nowMs));
    this.#pacing.started(queue.unconfirmedOps - inFlight, nowMs);
  }

  onReady({ readStates, readsAborted }: Ready): void {
    for (const { context, index, by } of readStates) {
      const count = this.#queue.confirmed(context, index);
      this.#context.observer?.confirmed(by, count);
    }
    if (readStates.length > 0 && this.#queue.hasQueued) this.#context.wake();
    for (const context of readsAborted) this.#queue.aborted(context);
  }

  /** Serves the reads that are ready. Returns true if the work budget ran out first. */
  serve(): boolean {
    const queue = this.#queue;
    if (queue.serve() > 0) this.#ports.logTime();
    return queue.hasConfirmed && (queue.budget.opsLeft <= 0 || queue.budget.isIndexing);
  }

  abandon(): void {
    this.#queue.abandon();
  }

  /** The applied state at `clusterTimeMs`, or at the current cluster time if that is 0. */
  #view(clusterTimeMs: number): ReadView {
    const { access, clusterClock, commands, store } = this.#replica;
    const { clock, config } = this.#context;
    const nowMs = clock.nowMs();
    return {
      store,
      access,
      commands,
      config,
      clusterTimeMs: clusterTimeMs || clusterClock.stamp(nowMs),
      nowMs,
      hints: this.#ports.hints,
      budget: this.#queue.budget,
      looked: this.#looked,
    };
  }

  readonly #looked = (found: boolean): void => this.#replica.countLookup(found);
}
