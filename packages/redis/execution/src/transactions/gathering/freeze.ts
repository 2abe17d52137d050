/**
 * Keeps a shard unchanged while the coordinator fetches from it. Its leader applies its whole log,
 * fixes its time and proposes nothing. Nothing is logged, so a freeze ends with its leader, or when
 * the coordinator falls silent. See docs/internals/transactions.md#gathered-spans.
 */
import { compareSpans, type KeyGroups, packSlots, type Reply, type SpanId } from '@cashe/codec';
import { clockEntry } from '@cashe/host/executor';
import type { CommandContext } from '../../command-ports.js';
import { decoded, type FetchCall } from '../messages.js';
import {
  type FrozenState,
  isIdle,
  type LocalReplica,
  type LocalShard,
  type Respond,
  type SpanLog,
  type SpanReplica,
} from '../span-role.js';
import { serveItems } from './fetch-items.js';

/** A freeze ends after this long without a call. */
export const FREEZE_MS = 1_000;

interface Current {
  readonly id: SpanId;
  untilMs: number;
  /** The first call, until the whole log is applied. */
  waiting:
    | { readonly call: FetchCall; readonly deadlineMs: number; readonly respond: Respond }
    | undefined;
  state: FrozenState | undefined;
}

export class Freeze implements LocalReplica {
  readonly #replica: SpanReplica;
  readonly #context: Pick<CommandContext, 'commands' | 'pauses' | 'wake'>;
  readonly #log: SpanLog;
  #current: Current | undefined;
  /** No span up to this one may begin a freeze, because its fetches could meet two states. */
  #latest: SpanId = { term: 0, number: 0 };

  constructor(
    replica: SpanReplica,
    context: Pick<CommandContext, 'commands' | 'pauses' | 'wake'>,
    log: SpanLog,
  ) {
    this.#replica = replica;
    this.#context = context;
    this.#log = log;
  }

  /**
   * A long write whose turn has come, or a larger budget, goes before a freeze that has not begun.
   */
  get holdsLog(): boolean {
    const current = this.#current;
    if (current === undefined) return false;
    return (
      current.state !== undefined || !(this.#replica.longWrites.hasTurn || this.#log.isBraked())
    );
  }

  /** Undefined unless the shard has been frozen for the span, and is unchanged since. */
  stateFor(id: SpanId): FrozenState | undefined {
    const current = this.#current;
    if (current?.state === undefined || compareSpans(id, current.id) !== 0) return undefined;
    const isIntact = current.state.index === this.#replica.store.appliedIndex;
    return isIntact && isIdle(this.#replica, this.#log) ? current.state : undefined;
  }

  groupsAfter(moveId: number): KeyGroups | undefined {
    const { groups, isHandingOver, moves } = this.#replica.store.slots.keys;
    return isHandingOver && moves.move?.id === moveId ? groups : undefined;
  }

  /** A follower would otherwise learn of the commit only with the next heartbeat. */
  catchUp({ index, term }: FrozenState): boolean {
    const { leads, raft, store } = this.#replica;
    if (leads || term !== this.#replica.term || store.appliedIndex >= index) return false;
    return raft.commitEntry(index, term);
  }

  shardAt(state: FrozenState): LocalShard | undefined {
    const { hasKeys, store } = this.#replica;
    return hasKeys && store.appliedIndex === state.index ? this.#read(state) : undefined;
  }

  receive(call: FetchCall, deadlineMs: number, respond: Respond): void {
    const { id } = call;
    const untilMs = this.#context.pauses.unpausedClockMs() + FREEZE_MS;
    const state = this.stateFor(id);
    if (state !== undefined) {
      this.#current!.untilMs = untilMs;
      respond(this.#serve(call, state));
    } else if (call.items.length > 0 && compareSpans(id, this.#latest) > 0) {
      this.end(id);
      this.#current = { id, untilMs, waiting: { call, deadlineMs, respond }, state: undefined };
      this.#context.wake();
    } else {
      respond(undefined);
    }
  }

  /** Called in each turn of a settled leader whose shard is not held. */
  step(): void {
    const current = this.#current;
    if (current?.waiting === undefined || !this.holdsLog) return;
    if (!isIdle(this.#replica, this.#log)) return;
    const { clusterClock, commands, store } = this.#replica;
    if (clusterClock.isProvisional) {
      // It is not known which keys have expired until the entry that restarts TTLs is applied.
      this.#log.append([clockEntry(this.#log.stamp(0))]);
      return;
    }
    const clusterTimeMs = Math.max(
      clusterClock.stamp(commands.nowMs()),
      store.stats().clusterTimeMs,
    );
    const wallMs = clusterTimeMs + this.#replica.wallOffset.ms();
    const { call, respond } = current.waiting;
    current.waiting = undefined;
    current.state = { index: store.appliedIndex, term: this.#replica.term, clusterTimeMs, wallMs };
    current.untilMs = this.#context.pauses.unpausedClockMs() + FREEZE_MS;
    respond(this.#serve(call, current.state));
  }

  /** Ends a freeze whose coordinator has fallen silent. */
  expire(): void {
    const current = this.#current;
    if (current === undefined) return;
    const { pauses } = this.#context;
    const isLate = current.waiting
      ? pauses.deadlineClockMs() >= current.waiting.deadlineMs
      : pauses.unpausedClockMs() >= current.untilMs;
    if (isLate) this.end();
  }

  /**
   * Ends the freeze of this span or of an earlier one, or else any. Returns whether there was one.
   */
  end(id?: SpanId): boolean {
    const current = this.#current;
    if (id !== undefined && compareSpans(id, this.#latest) < 0) return false;
    this.#latest = id ?? this.#latest;
    if (current === undefined) return false;
    this.#current = undefined;
    current.waiting?.respond(undefined);
    this.#context.wake();
    return true;
  }

  #read({ clusterTimeMs }: FrozenState): LocalShard {
    const { commands, store } = this.#replica;
    return {
      view: store.keyView(clusterTimeMs, store.hints),
      ownsKey: (key, database) => commands.ownsKey(key, database),
    };
  }

  #serve({ items, timeMs }: FetchCall, state: FrozenState): Reply | undefined {
    const { commands, store } = this.#replica;
    const results = decoded(items, () =>
      serveItems(items, {
        ...this.#read(state),
        clockLeadMs: state.clusterTimeMs - timeMs,
        keyEpoch: store.slots.keys.epochOf(this.#replica.group),
        scripts: this.#context.commands.scripts,
        watchStateOf: (key, stamp) => commands.watches.stateOf(key, stamp),
      }),
    );
    const flag = store.slots.keys.isHandingOver ? 1 : 0;
    const numbers = [state.index, state.clusterTimeMs, state.wallMs, flag, state.term];
    return results && [numbers, packSlots(store.slots.state.map), results];
  }
}
