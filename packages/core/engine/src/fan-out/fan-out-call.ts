import type { Op, RoutingKeys } from '@cashe/codec';
import type { CallLedger } from '../calls/call-ledger.js';
import type { Caller, CallTrace, OpCall, SubmittedOp } from '../calls/op-call.js';
import type { CasheError } from '../error.js';
import type { CallOrder } from '../ordering/call-order.js';
import type { KnownKeyGroups } from '../routing/known-key-groups.js';
import type { SlotRoutes } from '../routing/slot-routes.js';
import type { LeasedCalls } from './leased-calls.js';

/** Access to all groups, for calls that fan out. */
export interface Groups {
  readonly keyGroups: KnownKeyGroups;
  readonly routingKeys: RoutingKeys;
  /** False if some node may run a release without Redis commands, which would reject the batch. */
  runsCommands(): boolean;
  readonly routes: SlotRoutes;
  readonly leased: Pick<LeasedCalls, 'settle'>;
  /**
   * Submits the op to one group. The caller's callbacks receive the group number as their index.
   */
  send(caller: Caller, op: Op, group: number): void;
  /** Submits an op as a call of its own. */
  submit(caller: Caller, op: SubmittedOp): void;
  /** Submits an op that has its own footprint, at the position of `caller.place`. */
  sendInOrder(caller: Caller, op: Op): void;
  /** Calls `then` once the client's earlier writes have settled, or at the deadline. */
  afterEarlierWrites(then: (error?: CasheError) => void): void;
  readonly order: Pick<
    CallOrder,
    'progressed' | 'recall' | 'unfinishedWrites' | 'waitingClears' | 'withdraw'
  >;
}

/** A call that sends one op to every shard, and is the caller of those ops. */
export abstract class FanOutCall {
  readonly deadlineMs: number;
  readonly isUnordered: boolean;
  readonly trace: CallTrace | undefined;
  protected readonly call: OpCall;
  protected readonly ledger: CallLedger;
  protected readonly groups: Groups;

  constructor(call: OpCall, ledger: CallLedger, groups: Groups) {
    const { deadlineMs, trace } = call.caller;
    this.deadlineMs = deadlineMs;
    this.isUnordered = call.scope === 'nothing';
    this.trace = trace;
    this.call = call;
    this.ledger = ledger;
    this.groups = groups;
    // This call is never queued itself: it queues one op per shard. So stop counting it against the
    // client's limits on queued ops and bytes, as if it had been put into a batch.
    ledger.sealed(call);
  }
}
