import { type ServerHello, slotOfKey } from '@cashe/codec';
import { CallQueue } from './call-queue.js';
import type { CasheErrorCode } from './error.js';
import { GroupLane } from './group-lane.js';
import type { LaneContext } from './lane-context.js';
import { MovedCalls } from './moved-calls.js';
import type { OpCall } from './op-call.js';
import { SlotRoutes } from './slot-routes.js';

/**
 * Holds one lane (a set of call queues) per Raft group, and routes each call to its group's lane.
 */
export class Lanes {
  readonly #context: LaneContext;
  /**
   * Indexed by group. Empty until the first handshake; lanes of new groups are created on demand.
   */
  readonly #lanes: GroupLane[] = [];
  /** The map from slots to groups; undefined until the first handshake. */
  #routes: SlotRoutes | undefined;
  readonly #unrouted = new CallQueue();
  readonly #moved = new MovedCalls();
  #isClosing = false;

  constructor(context: LaneContext) {
    this.#context = context;
  }

  get all(): readonly GroupLane[] {
    return this.#lanes;
  }

  get routes(): SlotRoutes | undefined {
    return this.#routes;
  }

  at(group: number): GroupLane | undefined {
    return this.#lanes[group];
  }

  onHello({ groupCount, slots }: ServerHello): void {
    const isFirst = this.#routes === undefined;
    this.#routes ??= new SlotRoutes(groupCount);
    this.#routes.told(slots);
    if (!isFirst) return;
    this.#laneOf(groupCount - 1);
    for (const call of this.#unrouted.takeAll()) if (!call.isSettled) this.push(call);
  }

  /** The group that the call belongs to, according to the current slot map. */
  groupFor({ index, isForAll, op }: OpCall): number {
    return isForAll ? index : (this.#routes?.groupOf(op.key) ?? 0);
  }

  push(call: OpCall): void {
    if (this.#routes === undefined) {
      this.#unrouted.push(call);
      return;
    }
    if (!this.#moved.isEmpty && !call.isForAll && this.#moved.joins(call)) return;
    const lane = this.#laneOf(this.groupFor(call));
    lane.push(call);
    this.#context.wake(lane.group);
  }

  /** Handles a redirect: the call is queued again for the group that now owns its slot. */
  moved(call: OpCall, from: number, to: number): void {
    if (call.isSettled) return;
    this.#context.ledger.unsealed(call);
    this.#routes?.learn(slotOfKey(call.op.key), to);
    this.#moved.refused(call, from, this.#context.clock.nowMs());
  }

  /**
   * Requeues the redirected calls that can be retried now. Returns the time in ms until the next
   * retry pause ends, if there is one.
   */
  release(nowMs: number): number | undefined {
    if (this.#moved.isEmpty) return undefined;
    const byLane = new Map<GroupLane, OpCall[]>();
    for (const call of this.#moved.take(nowMs, (group) => this.#laneOf(group))) {
      const lane = this.#laneOf(this.#routes?.groupOf(call.op.key) ?? 0);
      byLane.set(lane, [...(byLane.get(lane) ?? []), call]);
    }
    for (const [lane, calls] of byLane) {
      lane.insert(calls);
      this.#context.wake(lane.group);
    }
    return this.#moved.pauseMs(nowMs);
  }

  sweep(nowMs: number, hasAborted: boolean, expire: (call: OpCall) => void): void {
    this.#unrouted.sweep(nowMs, hasAborted, expire);
    this.#moved.sweep(nowMs, hasAborted, expire);
    for (const lane of this.#lanes) lane.sweep(nowMs, hasAborted);
  }

  beginClose(): void {
    this.#isClosing = true;
    for (const lane of this.#lanes) lane.beginClose();
  }

  failAll(code: CasheErrorCode, message: string): void {
    const outcome = 'notCommitted' as const;
    for (const call of [...this.#unrouted.takeAll(), ...this.#moved.takeAll()]) {
      this.#context.ledger.failed(call, { code, message, outcome });
    }
    for (const lane of this.#lanes) lane.failAll(code, message);
  }

  #laneOf(group: number): GroupLane {
    while (this.#lanes.length <= group) {
      const lane = new GroupLane(this.#context, this.#lanes.length);
      this.#lanes.push(lane);
      if (this.#isClosing) lane.beginClose();
    }
    return this.#lanes[group] as GroupLane;
  }
}
