/**
 * The one rule for the order of a client's calls: a call waits while an earlier call that conflicts
 * with it is unfinished, unless it follows that call (is pipelined behind it) in the same session.
 * See docs/internals/requests.md#order-of-calls.
 *
 * The waiting calls that fit in a batch cost at most eight sequential commits. These calls can each
 * add commits:
 * - Blocking commands, `consume`, `work`, locks and elections, which wait for other clients.
 * - FLUSHDB, FLUSHALL, SWAPDB and changes of functions, if the client has seen several shards. They
 *   cover every shard before later writes start.
 * - Calls whose caller sends the request itself (`Caller.onTurn`), which are never pipelined.
 * - SORT with a pattern, which waits for the earlier writes, and blocks the later ones.
 * - `clear`, if it alternates with flushes, or with scripts that may use its prefix, or if clears
 *   of more than 128 prefixes are waiting.
 * - `invalidateTag`, during a split, a merge or a change of key groups. Also if it alternates with
 *   writes that have its tag.
 * - A transaction across shards that alternates with `invalidateTag`, or with key-value writes on
 *   its keys.
 * - A key-value write that alternates with commands on its key, or with commands and
 *   `invalidateTag`, if it reads more than 4 MiB, or is rejected for lack of memory.
 * - Commands, and the writes between them, that exceed the leader's limit for one batch (about 30
 *   ms of work, or 100 ms on a busy machine), such as long commands.
 *
 * A batch holds 1,024 calls and 1 MiB, with 4 MiB of results. Each condition and step of a
 * `transaction`, each key that a `clear` removes and each tag of `invalidateTags` counts as a call.
 * The bound of eight commits assumes the default `sessions.window`.
 */
import { SLOT_COUNT } from '@cashe/codec';
import type { CallLedger } from '../calls/call-ledger.js';
import { inOrder } from '../calls/call-queue.js';
import { ALONE, type OpCall } from '../calls/op-call.js';
import type { SlotRoutes } from '../routing/slot-routes.js';
import { CallIndex } from './call-index.js';
import { OpenInvalidations } from './open-invalidations.js';
import { overtaken, ReturnedWrites } from './returned-writes.js';
import { isDirect, Sessions } from './sessions.js';
import { TurnShedder } from './turn-shedder.js';
import { type Wait, WaitList } from './wait-list.js';

interface OrderPorts {
  readonly ledger: CallLedger;
  nowMs(): number;
  /** Undefined until the first handshake. */
  routes(): SlotRoutes | undefined;
  groupFor(call: OpCall): number;
  /** Removes the writes whose order matters from all lanes' queues, and returns them. */
  unqueue(): readonly OpCall[];
  /** The writes in batches, including those that settled while an earlier batch had no response. */
  sentCalls(): readonly OpCall[];
  shed(call: OpCall): void;
  /** Schedules a call of `CallOrder.take`. */
  wake(afterMs?: number): void;
}

/** A call that has been redirected more often than this is retried only after a pause. */
const IMMEDIATE_MOVES_MAX = 1;
const PAUSE_MS = 5;
/** The fraction of its timeout for which a call may wait for invalidations while slots migrate. */
const TURNS_SHARE_MAX = 1 / 10;

export class CallOrder {
  readonly sessions: Sessions = new Sessions();
  readonly #invalidations = new OpenInvalidations();
  readonly #ports: OrderPorts;
  /** The unfinished calls that can block others, whether they are waiting, queued or sent. */
  readonly #unfinished: CallIndex;
  /** `waitingOpsMax` limits these calls. */
  readonly #waiting = new WaitList();
  /** The waiting calls that the next `take` looks at. */
  #woken: OpCall[] = [];
  /** Whether all unfinished writes are `isDirect`. A new direct write then cannot be blocked. */
  #areAllDirect = true;
  readonly #shedder = new TurnShedder();
  /** The sweep need not look at the waiting calls before this time. */
  #sweepAtMs = Infinity;
  /** Writes that committed without pipelining since the last `take`. They confirm their routes. */
  readonly #probes: OpCall[] = [];

  constructor(ports: OrderPorts) {
    this.#ports = ports;
    const shardOf = (slot: number): number => ports.routes()?.groupOfSlot(slot) ?? 0;
    this.#unfinished = new CallIndex([], shardOf, this.sessions.judge);
  }

  /** Returns true if a new call can go to its `group` now. Otherwise `take` returns it later. */
  admits(call: OpCall): boolean {
    const { place } = call.caller;
    const isLoneRead = call.access === 'read' && !call.isWrite && this.#unfinished.size === 0;
    if (isLoneRead && place === undefined && this.#ports.routes() !== undefined) {
      call.group = this.#ports.groupFor(call);
      return true;
    }
    if (place?.isSettled) {
      this.#ports.ledger.failed(call, overtaken);
      return false;
    }
    if (call.isInvalidation && call.holdsOthers) {
      call.onSettled = this.#settled;
      this.#invalidations.add(call);
    }
    const isFree = place === undefined && this.#tryRelease(call);
    if (call.holdsOthers) this.#unfinished.add(call);
    if (place === undefined) return isFree;
    const returned = this.#waiting.get(place)?.returned;
    returned?.add(call);
    this.#hold(call).returned = returned;
    return false;
  }

  /** Adds a placeholder: a call that is never sent, and only blocks later calls. */
  keep(place: OpCall): void {
    if (place.holdsOthers) this.#unfinished.add(place);
    this.returned([place]);
  }

  /** The clears that have not begun, in call order. */
  waitingClears(): Wait[] {
    return this.#waiting.filter(({ call }) => call.beginsClear);
  }

  /** The unfinished writes, in call order. */
  unfinishedWrites(): OpCall[] {
    return inOrder(this.#unfinished.trim().filter(({ access }) => access === 'write'));
  }

  /**
   * Takes a waiting call out of the order, so that other ops can have its position
   * (`Caller.place`). Returns false if the call is not waiting.
   */
  withdraw(call: OpCall): boolean {
    if (this.#waiting.get(call) === undefined) return false;
    this.#waiting.delete(call);
    call.scope = 'nothing';
    this.progressed(call);
    return true;
  }

  /**
   * Makes calls that a shard has not run wait again. The later batches must still be outstanding in
   * their session, so that this method can find the writes that may have overtaken the calls.
   */
  returned(calls: readonly OpCall[]): void {
    const open = calls.filter(({ isSettled }) => !isSettled);
    const writes = open.filter(({ holdsOthers, isWrite }) => holdsOthers && isWrite);
    const returned =
      writes.length > 0 ? new ReturnedWrites(writes, this.#ports.sentCalls()) : undefined;
    const pauseEndMs = this.#ports.nowMs() + PAUSE_MS;
    for (const call of open) {
      const wait = this.#hold(call);
      wait.returned = returned;
      if (++call.moves > IMMEDIATE_MOVES_MAX) wait.notBeforeMs = pauseEndMs;
    }
    if (open.some(({ moves }) => moves > IMMEDIATE_MOVES_MAX)) this.#ports.wake(PAUSE_MS);
    if (writes.length > 0) this.recall();
    this.#repeatInvalidationsAfter(writes);
  }

  /** Whether a write that the leader has skipped can simply return to the queue of its lane. */
  mayRequeue(call: OpCall): boolean {
    if (call.scope === 'nothing' || call.epoch === this.sessions.epoch) return true;
    this.#hold(call);
    return false;
  }

  /** Starts a new epoch. Queued writes were admitted for pipelining, so they must be rechecked. */
  recall(): void {
    this.sessions.epoch += 1;
    if (this.#unfinished.size === 0) return;
    this.#areAllDirect = false;
    for (const call of this.#ports.unqueue()) this.#hold(call);
  }

  rerouted(): void {
    this.#unfinished.reindex();
    this.recall();
  }

  expectMoves(expectsMoves: boolean): void {
    if (expectsMoves === this.sessions.expectsMoves) return;
    this.sessions.expectsMoves = expectsMoves;
    this.#sweepAtMs = -Infinity;
    this.recall();
  }

  /** Wakes the calls that wait for `call`. */
  progressed(call: OpCall): void {
    const { blocked } = call;
    if (blocked === undefined) return;
    call.blocked = undefined;
    for (const one of blocked) this.#woken.push(one);
    this.#ports.wake();
  }

  /** Removes and returns the waiting calls that can go to their `group` now, in call order. */
  take(): OpCall[] {
    if (this.#probes.length > 0) this.#confirmRoutes();
    this.#trim();
    if (this.#woken.length === 0 || this.#ports.routes() === undefined) return [];
    const nowMs = this.#ports.nowMs();
    // Callers may submit calls from their callbacks, so fail calls before any is released.
    if (this.#shedder.isDue) this.#shedLate(nowMs);
    for (const call of this.#woken) {
      const wait = this.#waiting.get(call);
      if (wait?.returned?.decide(this.#failOvertaken)) wait.returned = undefined;
    }
    const [released, rerouted, delayed]: [OpCall[], OpCall[], OpCall[]] = [[], [], []];
    // Each release appends the calls that may now follow it.
    for (const call of inOrder(this.#woken)) {
      const wait = this.#waiting.get(call);
      if (wait === undefined || call.isPlace) continue;
      const { group } = call;
      if (wait.returned !== undefined || nowMs < wait.notBeforeMs) delayed.push(call);
      else if (this.#tryRelease(call)) {
        this.#waiting.delete(call);
        released.push(call);
        if (group >= 0 && group !== call.group) rerouted.push(call);
        this.#shedder.released(wait, nowMs);
        this.progressed(call);
      }
    }
    this.#woken = delayed;
    this.#repeatInvalidationsAfter(rerouted);
    return inOrder(released);
  }

  sweep(nowMs: number, expire: (call: OpCall, blocker: OpCall | undefined) => void): void {
    this.#trim();
    let isTooSlow = false;
    for (const wait of nowMs < this.#sweepAtMs ? [] : this.#overdue(nowMs)) {
      const { blocker, call } = wait;
      if (call.caller.deadlineMs <= nowMs) {
        this.#shedder.expired(wait);
        expire(call, blocker);
      }
      isTooSlow ||= blocker?.isInvalidation === true;
    }
    // Stop waiting for invalidations: pipelining risks a rare repeat, which beats a timeout.
    if (isTooSlow) this.expectMoves(false);
    if (this.#woken.length === 0) return;
    this.#woken = this.#woken.filter(({ isSettled }) => !isSettled);
    this.#ports.wake();
  }

  /** The overdue waits that the sweep has to act on. */
  #overdue(nowMs: number): Wait[] {
    this.#sweepAtMs = Infinity;
    const { expectsMoves } = this.sessions;
    return this.#waiting.filter((wait) => {
      const takesTurns = expectsMoves && wait.blocker?.isInvalidation;
      const atMs = takesTurns ? wait.atShareMs(TURNS_SHARE_MAX) : wait.call.caller.deadlineMs;
      this.#sweepAtMs = Math.min(this.#sweepAtMs, atMs);
      return atMs <= nowMs;
    });
  }

  takeAll(): OpCall[] {
    const calls = this.#waiting.filter(() => true).map(({ call }) => call);
    for (const call of calls) this.#waiting.delete(call);
    return calls;
  }

  #tryRelease(call: OpCall): boolean {
    const routes = this.#ports.routes();
    if (routes === undefined && !call.isAlone) {
      this.#hold(call);
      return false;
    }
    const group = this.#ports.groupFor(call);
    call.session = routes === undefined ? ALONE : this.sessions.of(call, group, routes);
    const isWrite = call.access === 'write';
    if (isWrite && call.holdsOthers && !isDirect(call.session)) this.#areAllDirect = false;
    const blocker = isWrite && this.#areAllDirect ? undefined : this.#unfinished.blockerOf(call);
    if (blocker !== undefined) {
      this.#hold(call, blocker);
      return false;
    }
    if (this.#invalidations.concern(call) && this.#holdsForTags(call)) return false;
    call.group = group;
    call.epoch = this.sessions.epoch;
    if (call.isWrite && call.session === ALONE) call.onSettled = this.#settled;
    return true;
  }

  #holdsForTags(call: OpCall): boolean {
    const invalidation = this.#invalidations.blockerOf(call);
    if (invalidation !== undefined) this.#hold(call, invalidation);
    return invalidation !== undefined;
  }

  #hold(call: OpCall, blocker?: OpCall): Wait {
    const wait = this.#waiting.get(call) ?? this.#waiting.add(call, this.#ports.nowMs());
    this.#sweepAtMs = Math.min(this.#sweepAtMs, wait.atShareMs(TURNS_SHARE_MAX));
    wait.blocker = blocker;
    call.session = ALONE;
    call.onSettled = this.#settled;
    if (call.access === 'write') this.#areAllDirect = false;
    if (blocker === undefined) {
      this.#woken.push(call);
      this.#ports.wake();
    } else {
      blocker.onSettled = this.#settled;
      if (!blocker.blocked?.push(call)) blocker.blocked = [call];
    }
    return wait;
  }

  readonly #settled = (call: OpCall): void => {
    const isTurn = call.isCoordinated || call.isInvalidation;
    if (isTurn && !this.#waiting.get(call)) this.#shedder.turnEnded(call, this.#ports.nowMs());
    this.#waiting.delete(call);
    if (call.isInvalidation) this.#invalidations.settled(call);
    this.progressed(call);
    const isProbe = call.outcome === 'committed' && call.isWrite && call.session === ALONE;
    if (isProbe) this.#probes.push(call);
  };

  /**
   * Confirms the routes of `#probes`. Runs after the callers' callbacks, which correct the outcome
   * of a command that turns out to need other shards.
   */
  #confirmRoutes(): void {
    for (const { group, isCoordinated, outcome, slots } of this.#probes.splice(0)) {
      if (outcome !== 'committed' || isCoordinated || group < 0) continue;
      if (slots.length < SLOT_COUNT) this.#ports.routes()?.confirm(slots, group);
    }
  }

  readonly #failOvertaken = (call: OpCall): void => this.#ports.ledger.failed(call, overtaken);

  #shedLate(nowMs: number): void {
    const waits = this.#waiting.filter(() => true);
    for (const call of this.#shedder.choose(waits, nowMs)) {
      if (!call.isSettled) this.#ports.shed(call);
    }
  }

  /**
   * Marks later invalidations for a repeat: they may have reached these writes' new shards first.
   */
  #repeatInvalidationsAfter(calls: readonly OpCall[]): void {
    let oldest = Infinity;
    for (const { access, holdsOthers, position } of calls) {
      if (holdsOthers && access === 'write') oldest = Math.min(oldest, position);
    }
    for (const call of oldest < Infinity ? this.#unfinished.invalidations : []) {
      if (call.position > oldest && !call.isWaiting) call.mustRepeat = true;
    }
  }

  /** Drops the settled calls once they outnumber the others. */
  #trim(): void {
    if (this.#unfinished.size <= 2 * this.#ports.ledger.openWrites) return;
    const left = this.#unfinished.trim();
    this.#areAllDirect ||= left.every(
      ({ access, epoch, session }) =>
        access !== 'write' || (isDirect(session) && epoch === this.sessions.epoch),
    );
  }
}
