import type { Limits } from '@cashe/codec';
import type { Batcher } from '../batching/batch.js';
import type { CallLedger } from '../calls/call-ledger.js';
import type { OpCall } from '../calls/op-call.js';
import type { NodeLink } from '../connections/node-link.js';
import type { TermRound } from '../connections/term-round.js';
import type { CoreOptions } from '../options.js';
import type { Clock, Random, Scheduler } from '../ports.js';

/** A call that a group did not serve, and the group that owns its slot instead. */
export interface Redirect {
  readonly call: OpCall;
  readonly to: number;
}

/** The state and services shared by all lanes. A lane holds the queued calls of one Raft group. */
export interface LaneContext {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly options: CoreOptions;
  readonly ledger: CallLedger;
  readonly batcher: Batcher;
  /** The server's limits, from the latest handshake. */
  limits(): Limits;
  /** The largest batch, in bytes, that every connected node accepts. */
  batchBytesMax(): number;
  /** The connection to use for the group's batches; undefined while no node is connected. */
  route(group: number): NodeLink | undefined;
  /** The connection for the group's next batch of reads, if `readFrom` chooses a replica. */
  routeRead(group: number): NodeLink | undefined;
  /** The connection to use for stale reads. */
  routeStale(): NodeLink | undefined;
  /**
   * Returns the round in which followers confirm a read batch, or undefined if the node confirms
   * it.
   */
  joinRound(group: number, link: NodeLink): TermRound | undefined;
  termOf(group: number): number;
  nextTransmission(): number;
  /** Schedules the group's queued calls to be sent in the next flush. */
  wake(group: number): void;
  /** Hands back the calls of one response that must be routed again. */
  moved(redirects: readonly Redirect[], from: number): void;
  /** Called with a response's `leasedIndex`, before its calls are settled. */
  leased(group: number, index: number): void;
  /** Whether a skipped write may return to its queue. If not, the call order routes it again. */
  mayRequeue(call: OpCall): boolean;
  /** If the connection is full, the group's sending resumes when it has capacity again. */
  hasRoom(group: number, link: NodeLink, bytes: number): boolean;
}

/** A batch's `remaining_ms`: the time until the deadline, clamped to 1..2^32 - 1. */
export function remainingMs(deadlineMs: number, nowMs: number): number {
  return Math.max(1, Math.min(0xffff_ffff, Math.ceil(deadlineMs - nowMs)));
}
