/** Evaluates a leader's queued Redis commands in rounds, and proposes each round as one entry. */
import type { Code } from '@cashe/codec';
import type {
  BuiltEntry,
  Proposer,
  QueuedWrite,
  ReplicaContext,
  ReplicaView,
  Writes,
} from '@cashe/host/executor';
import { Round, type RoundLeader } from './round.js';
import { roundBudget } from './round-budget.js';
import { byShortestQueue, delaysPlainBatch, type RoundOrder } from './round-order.js';
import { RoundStarts } from './round-starts.js';

type Context = Pick<ReplicaContext, 'clock' | 'config' | 'members'>;
type Leader = RoundLeader & ReplicaView<never, 'recordingView'>;

/** In one step. Enough for a session's default window in which every other batch was shed. */
const PLACEHOLDER_ROUNDS_MAX = 32;

export class RoundProposer {
  readonly starts: RoundStarts;
  readonly #leader: Leader;
  readonly #context: Context;
  readonly #proposer: Proposer;
  readonly #writes: Writes;
  /** An evaluated round that waits for a pause to be encoded. No entry may come before it. */
  #largeRound: Round | undefined;

  constructor(leader: Leader, context: Context, proposer: Proposer) {
    this.starts = new RoundStarts(leader, context, proposer.writes);
    this.#leader = leader;
    this.#context = context;
    this.#proposer = proposer;
    this.#writes = proposer.writes;
  }

  /** Whether queued Redis commands are waiting to be evaluated. */
  get areDue(): boolean {
    return this.#writes.someQueued((write) => write.isEvaluated);
  }

  get holdsLog(): boolean {
    return this.#largeRound !== undefined;
  }

  /** The commands run at the cluster time that their entry will carry. */
  propose(busySinceMs: number): void {
    const { starts } = this;
    const proposer = this.#proposer;
    const { clusterClock, commands, longWrites, store } = this.#leader;
    if (clusterClock.isProvisional) {
      // TTLs are about to be reset to their full length, because this leader found no valid cluster
      // time. Until that entry is applied, it is not known which keys have expired.
      proposer.maybeClock(true);
      return;
    }
    if (longWrites.isHolding) return;
    const nowMs = this.#context.clock.nowMs();
    const clusterTimeMs = clusterClock.stamp(nowMs);
    const early = starts.next(clusterTimeMs, store.hints);
    if (early === 'wait') return;
    // A long run is meant for the first batch in the queue.
    const order = longWrites.hasTurn ? 'oldest' : starts.order;
    const round = new Round(this.#leader, clusterTimeMs, starts.budget(nowMs, busySinceMs), early);
    const inFlight = commands.opsInFlight;
    proposer.append(this.#take(round, order));
    starts.pacing.started(commands.opsInFlight - inFlight, nowMs);
    if (early?.hasStopped) starts.missed();
    else starts.evaluated(round.isFull);
    longWrites.roundEnded();
    if (!round.isLarge) {
      this.#proposePlaceholders();
      return;
    }
    this.#largeRound = round;
    // The callback must not hold the round, whose overlay is garbage once its entry is built.
    const { writes } = round;
    round.buildLater(() => {
      if (this.#largeRound?.writes !== writes) return;
      proposer.append([...proposer.held, this.#buildLargeRound()]);
    });
  }

  /**
   * Evaluates the queued batches of commands into one entry. The entries of the other requests
   * follow it, unless the round is large: then no entry is built, and those requests stay queued.
   */
  #take(round: Round, order: RoundOrder): BuiltEntry[] {
    const writes = this.#writes;
    const plain: QueuedWrite[] = [];
    const left = new Set<QueuedWrite>();
    // To keep each session's batches in order, `afterRound` has the sessions with a batch in
    // `plain`, and `blocked` those with a batch in `left`, which stays queued.
    const afterRound = new Set<number>();
    const blocked = new Set<number>();
    let isFull = false;
    const { queued } = writes;
    // A span pins its batches. They must be decided in the order in which they were prepared.
    const isSorted = order === 'shortestQueue' && !writes.hasPinned;
    for (const write of isSorted ? byShortestQueue(queued) : queued) {
      const { session } = write.batch;
      if (!write.isEvaluated && !blocked.has(session)) {
        plain.push(write);
        afterRound.add(session);
        continue;
      }
      const mayJoin = order === 'placeholders' ? write.isPlaceholder : write.isEvaluated;
      const isNext = mayJoin && !blocked.has(session) && !afterRound.has(session);
      if (isNext && !isFull) isFull = !round.add(write);
      if (isNext && !isFull) continue;
      left.add(write);
      blocked.add(session);
    }
    const first = round.isLarge ? undefined : round.build(this.#proposer);
    writes.replaceQueue(plain);
    const built = !round.isLarge && writes.hasQueued ? this.#proposer.takePlain() : [];
    writes.replaceQueue([...writes.queued, ...queued.filter((write) => left.has(write))]);
    return first === undefined ? built : [first, ...built];
  }

  /** Placeholders read no keys, so their rounds can follow each other without a wait. */
  #proposePlaceholders(): void {
    if (!this.areDue) return;
    const proposer = this.#proposer;
    const { clusterClock, longWrites, store } = this.#leader;
    const { clock } = this.#context;
    const budget = roundBudget(0, 0);
    const untilMs = clock.nowMs() + budget.ms;
    for (let count = 0; count < PLACEHOLDER_ROUNDS_MAX && clock.nowMs() < untilMs; count++) {
      if (!proposer.isLogOpen || longWrites.isHolding) return;
      if (!delaysPlainBatch(this.#writes.queued)) return;
      const clusterTimeMs = clusterClock.stamp(clock.nowMs());
      const early = this.starts.early(clusterTimeMs, store.hints);
      if (early === 'wait') return;
      const round = new Round(this.#leader, clusterTimeMs, budget, early);
      proposer.append(this.#take(round, 'placeholders'));
    }
  }

  #buildLargeRound(): BuiltEntry {
    const round = this.#largeRound as Round;
    this.#largeRound = undefined;
    return round.build(this.#proposer) as BuiltEntry;
  }

  reject(code: Code, message: string): void {
    this.#writes.rejectBatches(this.#largeRound?.writes ?? [], code, message);
    this.#largeRound = undefined;
  }
}
