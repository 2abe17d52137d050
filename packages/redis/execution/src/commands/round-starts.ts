/**
 * Decides when a leader starts its next round: at once if it has applied its whole log, and
 * otherwise early, if that is safe and likely to pay. See docs/internals/commands.md#early-rounds.
 */
import { type Bytes, binaryOf, type KeySpan } from '@cashe/codec';
import {
  Pacing,
  type ReplicaCaching,
  type ReplicaContext,
  type ReplicaView,
  type Writes,
} from '@cashe/host/executor';
import { admitBatches, type DecodedEntry, type RecencyHints } from '@cashe/store';
import { EarlyRound } from './early-round.js';
import type { ReplicaCommands } from './replica-commands.js';
import { type RoundBudget, roundBudget } from './round-budget.js';
import type { RoundOrder } from './round-order.js';

type Context = Pick<ReplicaContext, 'clock' | 'config' | 'members'>;

/** No early round starts while this many entries are in flight. */
const IN_FLIGHT_MAX = 16;
/** If every early round misses, as on a hot key, one is tried after this many ordinary rounds. */
const BACKOFF_ROUNDS_MAX = 64;

interface Leader extends ReplicaView<never, 'recordingView'> {
  readonly caching: Pick<ReplicaCaching, 'keyFeed'>;
  readonly commands: ReplicaCommands;
}

export class RoundStarts {
  readonly pacing: Pacing;
  /** The order for the next round. It alternates while there is a backlog. */
  order: RoundOrder = 'oldest';
  readonly #leader: Leader;
  readonly #context: Context;
  readonly #writes: Writes;
  readonly #writtenKeys = new WeakMap<DecodedEntry, ReadonlySet<Bytes>>();
  /**
   * The number of ordinary rounds before the next early one. When an early round fails, it restarts
   * from `#backoffRounds`.
   */
  #roundsLeft = 0;
  #backoffRounds = 1;
  /** When the previous round ended, if it was full. */
  #backlogSinceMs: number | undefined;

  constructor(leader: Leader, context: Context, writes: Writes) {
    this.pacing = new Pacing(Number.POSITIVE_INFINITY, context.config.quickCommitMs);
    this.#leader = leader;
    this.#context = context;
    this.#writes = writes;
  }

  budget(nowMs: number, busySinceMs: number): RoundBudget {
    return roundBudget(nowMs - (this.#backlogSinceMs ?? nowMs), nowMs - busySinceMs);
  }

  evaluated(isFull: boolean): void {
    this.#backlogSinceMs = isFull ? this.#context.clock.nowMs() : undefined;
    this.order = isFull && this.order === 'oldest' ? 'shortestQueue' : 'oldest';
  }

  readonly #onEarlyEnd = (isAccepted: boolean): void => {
    if (!isAccepted) this.missed();
    else if (this.#backoffRounds > 1) this.#backoffRounds -= 1;
  };

  /** Returns 'wait' if no round may start now, and undefined for an ordinary round. */
  next(clusterTimeMs: number, hints: RecencyHints): EarlyRound | 'wait' | undefined {
    const { commands, raft, store } = this.#leader;
    const isPaced = this.pacing.holds(commands.opsInFlight, 0, this.#context.clock.nowMs());
    const { lastIndex } = raft.status();
    if (lastIndex === store.appliedIndex) {
      if (this.#roundsLeft > 0) this.#roundsLeft -= 1;
      return undefined;
    }
    if (isPaced || this.#roundsLeft > 0) return 'wait';
    if (lastIndex - store.appliedIndex >= IN_FLIGHT_MAX) return 'wait';
    return this.early(clusterTimeMs, hints);
  }

  /** Starts an early round if that is safe, whether or not it is likely to pay. */
  early(clusterTimeMs: number, hints: RecencyHints): EarlyRound | 'wait' {
    if (!this.#allowsEarly) return 'wait';
    const { raft, store } = this.#leader;
    const admission = store.admitRound();
    for (const { decoded } of this.#writes.inFlight()) {
      if (!changesOnlyKeys(decoded)) return 'wait';
      admitBatches(admission, decoded.payload.header, decoded.outcomes);
    }
    const view = store.recordingView(clusterTimeMs, hints);
    const { lastIndex } = raft.status();
    return new EarlyRound(lastIndex, view, admission, this.#isContended, this.#onEarlyEnd);
  }

  /**
   * Called when an early round has left a batch out, or was rejected. The next round is an ordinary
   * one, so no batch misses twice in a row.
   */
  missed(): void {
    if (this.#roundsLeft > 0) return;
    this.#roundsLeft = this.#backoffRounds;
    this.#backoffRounds = Math.min(BACKOFF_ROUNDS_MAX, 2 * this.#backoffRounds);
  }

  get #allowsEarly(): boolean {
    const { caching, group, store } = this.#leader;
    // The meta group of a sharded cluster decides transactions across shards in its rounds.
    if (group === 0 && store.groups().count > 1) return false;
    return !caching.keyFeed.hasWriters;
  }

  readonly #isContended = (key: Bytes): boolean => {
    if (this.#leader.commands.waiters.isAwaited(key)) return true;
    for (const { decoded } of this.#writes.inFlight()) {
      if (!this.#writtenKeys.has(decoded)) this.#writtenKeys.set(decoded, writtenKeys(decoded));
      if (this.#writtenKeys.get(decoded)!.has(key)) return true;
    }
    return false;
  };
}

/** Premises do not cover settings, permissions, slots or a prepared transaction. */
function changesOnlyKeys({ payload: { header, part } }: DecodedEntry): boolean {
  return header.control === undefined && header.span === undefined && part === undefined;
}

/**
 * The keys that the entry writes directly. Evictions, flushes and other indirect changes are not
 * included; `apply` rejects an early round that conflicts with them.
 */
function writtenKeys({ ops, outcomes = [] }: DecodedEntry): Set<Bytes> {
  const keys = new Set<Bytes>();
  const add = (key: KeySpan | undefined): void => {
    if (key !== undefined) keys.add(binaryOf(key.bytes, key.keyStart, key.keyEnd));
  };
  for (const batch of ops) batch.forEach(add);
  for (const batch of outcomes) {
    for (const { changes } of batch) for (const effects of changes) effects.forEach(add);
  }
  return keys;
}
