/**
 * The queue of one connection's units (single commands or MULTI transactions). To keep them in
 * order, only one request is in flight at a time, and it carries all the units that were waiting.
 * A unit stays in the queue until it has a reply. See docs/internals/commands.md.
 */
import { mayRunAcross } from '@cashe/client/commands';
import { type Bytes, type CommandResult, pushed } from '@cashe/codec';
import type { CallFailure } from '../shared/failure.js';
import { AcrossLimit } from './across-limit.js';
import { encodeError, failureText, tooLarge } from './error-replies.js';
import { nextRequest, type Request } from './next-request.js';
import type { PendingUnit } from './pending-unit.js';
import type { PipelineOwner } from './pipeline-owner.js';
import { reportReply, reportRequest } from './request-reports.js';
import { malformedResult, type RequestListener, RequestSender } from './request-sender.js';

export class Pipeline implements RequestListener {
  /** The bytes of client input that the pending commands keep in memory. */
  heldBytes = 0;
  /**
   * A command of this connection may have published through the leader. A later PUBLISH must take
   * the same path, or its message could overtake the earlier one.
   */
  publishesViaLeader = false;
  readonly #owner: PipelineOwner;
  readonly #sender: RequestSender;
  #units: PendingUnit[] = [];
  /** The number of units in the request in flight. */
  #sentCount = 0;
  #sentTo: Request['to'] = 'shard';
  /** Lowered when there was no memory for some replies. */
  #unitsMax = Number.POSITIVE_INFINITY;
  readonly #across = new AcrossLimit();
  /**
   * True while replies are being delivered. Other connections whose commands shared the batch may
   * not have received their results yet.
   */
  #isDelivering = false;

  constructor(owner: PipelineOwner) {
    this.#owner = owner;
    this.#sender = new RequestSender(owner, this);
  }

  get length(): number {
    return this.#units.length;
  }

  get hasRequestInFlight(): boolean {
    return this.#sentCount > 0;
  }

  add(unit: PendingUnit): void {
    this.#owner.tracking?.queued(unit);
    this.#units = pushed(this.#units, unit);
    this.publishesViaLeader ||= unit.mayPublish;
    this.heldBytes += unit.heldBytes;
  }

  /** Writes replies that this node produced itself, after the replies to all pending commands. */
  append(replies: Bytes): void {
    const { length } = this.#units;
    if (length === 0) {
      this.#owner.write(replies);
      return;
    }
    const last = this.#units[length - 1]!;
    last.after += replies;
    last.heldBytes += replies.length;
    this.heldBytes += replies.length;
  }

  /** Drops the units that have not been sent. */
  dropUnsent(): void {
    const unsent = this.#units.splice(this.#sentCount);
    for (const unit of unsent) {
      this.heldBytes -= unit.heldBytes;
      unit.done?.(encodeError('ERR the connection is closed'));
    }
  }

  /** Stops waiting for the request in flight, whose units get error replies. */
  abort(reason: string): void {
    this.#sender.abort(reason);
  }

  /** Sends the waiting units, unless a request is in flight. */
  send(): void {
    if (this.#sentCount > 0 || this.#units.length === 0) return;
    if (this.#isDelivering) {
      // The leader may run only the start of an expensive batch. Wait until the connections whose
      // commands it skipped have resent them, or a long pipeline would starve those connections.
      queueMicrotask(() => this.#owner.resume());
      return;
    }
    const { port } = this.#owner;
    if (this.#units[0]!.bytes > port.requestBytesMax) {
      this.#deliver([encodeError(tooLarge('command', port))], 0);
      return;
    }
    const request = nextRequest(this.#units, this.#unitsMax, this.#across.unitsMax, this.#owner);
    this.#sentCount = request.units.length;
    this.#sentTo = request.to;
    this.#sender.send(request);
  }

  onResult({ replies, missingScripts }: CommandResult): void {
    if (replies.length > this.#sentCount) {
      this.onFailure(malformedResult('too many replies'));
      return;
    }
    const admitted = this.#admitted(this.#withoutCrossSlot(replies));
    if (admitted.length < this.#sentCount) {
      const next = this.#units[admitted.length]!;
      next.wasSkipped = true;
      next.needsDriver ||= missingScripts.length > 0 && admitted.length === replies.length;
    }
    if (this.#sentTo === 'shards') {
      this.#across.ended(this.#sentCount, admitted.length);
      this.#sender.resetDeadline();
    }
    this.#isDelivering = admitted.length > 0;
    this.#deliver(admitted, admitted.length > 0 ? this.#report('OK') : 0);
    this.#isDelivering = false;
  }

  onFailure(failure: CallFailure): void {
    const hasNotRun = failure.outcome === 'notCommitted' && failure.code !== 'ABORTED';
    if (hasNotRun && this.#sentTo === 'shards') {
      this.onResult({ replies: [], missingScripts: [] });
      return;
    }
    const sent = this.#units.slice(0, this.#sentCount);
    // One forbidden write gets the whole request denied. The driver runs its commands one by one,
    // so that the permitted reads still succeed.
    if (failure.code === 'PERMISSION_DENIED' && sent.length > 1) {
      for (const unit of sent) unit.needsDriver = true;
      this.#deliver([], 0);
      return;
    }
    const errors = sent.map((unit) => encodeError(failureText(failure, !unit.isReadOnly)));
    this.#deliver(errors, this.#report(failure.code));
  }

  /**
   * A unit that got CROSSSLOT changed nothing. If it was the last to be evaluated, it can run
   * across shards without breaking the order.
   */
  #withoutCrossSlot(replies: readonly Bytes[]): readonly Bytes[] {
    if (replies.length === 0) return replies;
    const last = this.#units[replies.length - 1]!;
    if (!last.mayFanOut || this.#sentTo !== 'shard') return replies;
    const { database, port } = this.#owner;
    if (!replies.at(-1)!.startsWith('-CROSSSLOT')) return replies;
    if (!mayRunAcross(last, port.shards.routing(database))) return replies;
    last.needsDriver = true;
    return replies.slice(0, -1);
  }

  /**
   * Returns the replies that there is memory for. The others belong to reads, which stay pending
   * and run again with a new deadline.
   */
  #admitted(replies: readonly Bytes[]): readonly Bytes[] {
    const owner = this.#owner;
    let count = 0;
    for (let room = owner.replyRoom; count < replies.length; count++) {
      room -= replies[count]!.length;
      if (room < 0) break;
    }
    if (count === replies.length) {
      if (count > 0) this.#unitsMax *= 2;
      return replies;
    }
    const isRepeatable = (unit: PendingUnit): boolean => unit.isReadOnly && !unit.mayPublish;
    const last = this.#units.slice(0, replies.length).findLastIndex((unit) => !isRepeatable(unit));
    count = Math.max(count, last + 1);
    if (count === 0 && owner.admit(replies[0]!.length)) count = 1;
    if (count === 0) this.#sender.resetDeadline();
    this.#unitsMax = Math.max(1, count);
    return replies.slice(0, count);
  }

  #report(code: string): number {
    return reportRequest(this.#owner, this.#sender, this.#units, this.#sentCount, code);
  }

  /** Ends the request. Its oldest units get the replies, and the others stay in the queue. */
  #deliver(replies: readonly Bytes[], durationMs: number): void {
    const owner = this.#owner;
    const units = this.#units;
    // A `done` callback may start the next request, so the state changes first.
    this.#units = replies.length === units.length ? [] : units.slice(replies.length);
    this.#sentCount = 0;
    if (replies.length > 0) this.#sender.resetDeadline();
    if (replies.length > 0 && this.#sentTo !== 'shards') this.#across.progressed();
    for (let at = 0; at < replies.length; at++) {
      const unit = units[at]!;
      this.heldBytes -= unit.heldBytes;
      reportReply(owner, unit, replies[at]!, durationMs, replies.length);
      if (unit.done === undefined) owner.write(replies[at]! + unit.after);
      else unit.done(replies[at]!);
      owner.tracking?.replied(unit);
    }
    owner.tracking?.flush();
    owner.resume();
  }
}
