/**
 * The queue of one connection's units (single commands or MULTI transactions). To keep them in
 * order, only one request is in flight at a time, or with order per key one for each lane. A
 * request carries all the units that were waiting. A unit stays in the queue until its reply is
 * written. See docs/internals/transactions.md#pipelines.
 *
 * Only these commands wait for all earlier replies and hold back all later commands:
 * - Those that block: BLPOP and the like, and WAIT and WAITAOF for more than a majority.
 * - Those on whose result later commands depend: WATCH, AUTH, HELLO with options or another
 *   protocol, RESET, QUIT, CONFIG SET, SCRIPT FLUSH, CLIENT KILL and CLIENT UNBLOCK.
 * - A transaction that ends in another database, changes the connection with CLIENT or READONLY,
 *   or has CLIENT INFO or CLIENT LIST, for the same reason.
 * - Those that start or end a stream: all forms of SUBSCRIBE and UNSUBSCRIBE, CLIENT TRACKING,
 *   MONITOR and SYNC.
 * - Those that scan a shard in several steps: CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT.
 * - With several shards and keyspace events: PUBLISH, SPUBLISH and commands on all keys, such as
 *   SCAN, because the events must keep their order.
 * - With several shards: a command on all keys between PUBLISHes that need the leader, because one
 *   leader must send a connection's messages.
 * - With several shards: KEYS if a shard has more than 8,192 keys in the database, or 2,048 if the
 *   meta group's leader has no replica of it, because it would hold them all for too long.
 *
 * The first two INFO commands of a burst do not let later writes commit first, so that their
 * figures are exact.
 */

import {
  BATCH_BYTES_TARGET,
  type Bytes,
  binaryOfReply,
  type EncodedReply,
  pushed,
  type QueryResult,
} from '@cashe/codec';
import type { CallFailure } from '@cashe/engine/handlers';
import { realClock } from '@cashe/frontend/system';
import { AcrossLimit } from './across-limit.js';
import { DueReplies } from './due-replies.js';
import { encodeError, failureText, tooLarge } from './error-replies.js';
import { Lanes } from './lanes.js';
import { nextRequest, type Request } from './next-request.js';
import { type DeferredCommand, PendingUnit } from './pending-unit.js';
import type { PipelineOwner } from './pipeline-owner.js';
import {
  malformedResult,
  type RequestListener,
  RequestSender,
  timedOut,
} from './request-sender.js';
import { isRejected, RESEND_DELAY_MS, replaceUnsafeErrors, takeResend } from './resends.js';
import { StuckShards } from './stuck-shards.js';

/** Reads are repeated later if more replies than this would wait for those of other lanes. */
const WAITING_REPLY_BYTES_MAX = 8 * 1024 * 1024;
/** How long replies wait for the requests that were sent with theirs, to share a socket write. */
const GATHER_MS = 20;
const CLOSED: Bytes = encodeError('ERR the connection is closed');

export class Pipeline implements RequestListener {
  usesScripts = false;
  /** Set while the connection's large replies cannot be predicted from a stale replica. */
  needsExactDryRuns = false;
  readonly due: DueReplies;
  readonly #owner: PipelineOwner;
  /** The units and deferred commands whose replies are not written yet. */
  #count = 0;
  /** Among those, the units that write, and the commands that publish from this node. */
  #writeCount = 0;
  #publishCount = 0;
  /** The units, pending or not, that may publish or may have published through the leader. */
  #leaderPublishCount = 0;
  #units: PendingUnit[] = [];
  #endsWithFence = false;
  /** The requests in flight. Requests that were sent together share a list. */
  readonly #waves: RequestSender[][] = [];
  #inputBytes = 0;
  /** The size of the replies that the units hold. */
  #replyBytes = 0;
  /** Only this many of the oldest units are sent. Lowered when there was no memory for replies. */
  #unitsMax = Number.POSITIVE_INFINITY;
  readonly #across = new AcrossLimit();
  #lanes: Lanes | undefined;
  #stuck: StuckShards | undefined;
  #gatherTimer: NodeJS.Timeout | undefined;
  /**
   * True while replies are being delivered. Other connections whose commands shared the batch may
   * not have received their results yet.
   */
  #isDelivering = false;

  constructor(owner: PipelineOwner) {
    this.#owner = owner;
    this.due = new DueReplies(owner, (one) => this.#counted(one, -1));
  }

  get length(): number {
    return this.#count;
  }

  /**
   * If so, a PUBLISH must take the same path, or its message could overtake an earlier one. This is
   * the case once the connection has published in a transaction or script, or has run a script
   * whose source code contains `publish`. In a cluster with one shard and keyspace events, it also
   * holds once a PUBLISH was pipelined behind a write: the leader keeps it in order with those
   * events.
   */
  get publishesViaLeader(): boolean {
    return this.#leaderPublishCount > 0;
  }

  get hasWrites(): boolean {
    return this.#writeCount > 0;
  }

  /** The replies that wait for earlier ones. */
  get replyBytes(): number {
    return this.#replyBytes + this.due.replyBytes;
  }

  /** The bytes of client input and of replies that the pending commands keep in memory. */
  get heldBytes(): number {
    return this.#inputBytes + this.replyBytes;
  }

  get hasRequestInFlight(): boolean {
    return this.#waves.length > 0;
  }

  /** Whether a request has timed out in an outage that still lasts. */
  get hasTimedOut(): boolean {
    return this.#stuck?.isDown === true;
  }

  /** How long the oldest request in flight has taken, including its retries. */
  get waitedMs(): number {
    const oldest = this.#waves.flat().reduce((ms, one) => Math.min(ms, one.startedMs), Infinity);
    return Math.max(0, realClock.nowMs() - oldest);
  }

  get #isOrderedPerKey(): boolean {
    const { clusterMap, port } = this.#owner;
    return clusterMap === undefined ? port.isOrderedPerKey : port.isSharded;
  }

  add(unit: PendingUnit): void {
    unit.database = this.#owner.database;
    unit.arrivedMs = this.#owner.inputSinceMs;
    unit.isMuted ||= this.#owner.isMuted;
    // The unit's messages must not overtake those that this node has yet to publish.
    unit.waitsForEarlier = unit.mayPublish && !this.publishesViaLeader && this.#publishCount > 0;
    unit.followsFence = this.#endsWithFence;
    this.#endsWithFence = false;
    this.#owner.tracking?.queued(unit);
    if (unit.isTransaction) this.#joinReplies(unit);
    this.#units = pushed(this.#units, unit);
    if (unit.mayPublish) this.#leaderPublishCount += 1;
    this.usesScripts ||= unit.isScripting;
    this.#counted(unit, 1);
  }

  /** Makes all later units take effect after all earlier ones, also with order per key. */
  fence(): void {
    this.#endsWithFence = this.#units.length > 0;
  }

  lastUnsent(matches: (unit: PendingUnit) => boolean): PendingUnit | undefined {
    return this.#units.findLast((one) => !one.isSent && one.reply === undefined && matches(one));
  }

  defer(command: DeferredCommand): void {
    const last = this.#units.at(-1);
    if (last === undefined) this.due.addCommand(command);
    else last.deferred = pushed(last.deferred ?? [], command);
    this.#counted(command, 1);
  }

  #counted(one: PendingUnit | DeferredCommand, sign: 1 | -1): void {
    this.#count += sign;
    this.#inputBytes += sign * one.heldBytes;
    if (!(one instanceof PendingUnit)) this.#publishCount += one.mayPublish ? sign : 0;
    else if (!one.isReadOnly) this.#writeCount += sign;
  }

  get #last(): PendingUnit | DeferredCommand | undefined {
    const unit = this.#units.at(-1);
    return unit === undefined ? this.due.last : (unit.deferred?.at(-1) ?? unit);
  }

  /** After a reconnect, ioredis fails a transaction that has got only some of its replies. */
  #joinReplies(unit: PendingUnit): void {
    const last = this.#last;
    const replies = `+OK\r\n${'+QUEUED\r\n'.repeat(unit.commands.length)}`;
    if (!last?.after.endsWith(replies)) return;
    last.after = last.after.slice(0, -replies.length);
    unit.before = replies;
  }

  /** Writes replies that this node produced itself, after the replies to all pending commands. */
  append(replies: Bytes): void {
    if (this.#owner.isMuted) return;
    const last = this.#last;
    if (last === undefined) {
      this.#owner.write(replies);
      return;
    }
    last.after += replies;
    last.heldBytes += replies.length;
    this.#inputBytes += replies.length;
  }

  /** Drops the units that have not been sent. Any that precede a sent unit get an error. */
  dropUnsent(): void {
    const units = this.#units;
    const end = units.findLastIndex((unit) => unit.isSent || unit.reply !== undefined) + 1;
    for (const unit of units.splice(end)) {
      for (const one of [unit, ...(unit.deferred ?? [])]) this.#counted(one, -1);
      unit.done?.(CLOSED);
    }
    this.failUnsent(CLOSED);
  }

  failUnsent(error: Bytes, matches?: (unit: PendingUnit) => boolean): void {
    const units = this.#units;
    for (const unit of units) {
      if (unit.isSent || unit.reply !== undefined || matches?.(unit) === false) continue;
      unit.hasFailed = true;
      this.#keep(unit, error);
    }
    if (units[0]?.reply !== undefined) this.#deliver();
  }

  /** Stops waiting for the requests in flight, whose units get error replies. */
  abort(reason: string, forbidsResends = false): void {
    for (const request of this.#waves.flat()) request.abort(reason, forbidsResends);
  }

  /** Sends the waiting units that need not wait for a request in flight. */
  send(): void {
    const first = this.#units[0];
    const waves = this.#waves;
    if (first === undefined || (waves.length > 0 && waves[0]![0]!.lane === undefined)) return;
    if (this.due.last !== undefined) return;
    if (this.#isDelivering) {
      // The leader may run only the start of an expensive batch. Wait until the connections whose
      // commands it skipped have resent them, or a long pipeline would starve those connections.
      queueMicrotask(() => this.#owner.resume());
      return;
    }
    if (this.#failLate(this.#stuck?.stillDown(this.#units))) return;
    const owner = this.#owner;
    const isPerKey = this.#isOrderedPerKey;
    if (isPerKey) {
      this.#lanes ??= new Lanes(owner);
      const requests = this.#lanes.nextRequests(this.#units, this.#unitsMax, waves);
      if (requests.length > 0) {
        this.#start(requests);
        return;
      }
    }
    if (waves.length > 0) return;
    if (first.bytes > owner.port.requestBytesMax) {
      this.#keep(first, encodeError(tooLarge('command', owner.port)));
      reportReply(owner, first, first.reply!, 0, 1);
      this.#deliver();
      return;
    }
    const acrossMax =
      !isPerKey || this.#lanes?.choosesSpan(this.#units) ? this.#across.unitsMax : 0;
    this.#start([nextRequest(this.#units, this.#unitsMax, acrossMax, owner)]);
  }

  #start(requests: readonly Request[]): void {
    const wave = requests.map((request) => new RequestSender(request, this.#owner, this));
    for (const { units } of wave) for (const unit of units) unit.isSent = true;
    // A request may end at once, and then leaves its list.
    this.#waves.push(wave.slice());
    for (const request of wave) request.send();
  }

  onResult(request: RequestSender, result: QueryResult): void {
    const { replies, missingScripts } = result;
    const { to, units } = request;
    if (replies.length > units.length) {
      this.onFailure(request, malformedResult('too many replies'));
      return;
    }
    if (replies.length > 0) this.#stuck?.recovered(units[0]!, this.#units);
    const admitted = this.#admitted(request, this.#withoutCrossing(request, result));
    if (to === 'shard' && (result.isSilent || result.scriptWrites === 'none')) {
      for (const unit of units) if (unit.mayPublish) this.#leaderPublishCount -= 1;
    }
    if (admitted.length < units.length) {
      const next = units[admitted.length]!;
      next.wasSkipped = true;
      if (to === 'shard' && (next.needsDriver || next.crosses))
        this.#owner.port.scriptReach.crossed(next);
      next.needsDriver ||= missingScripts.length > 0 && admitted.length === replies.length;
      if (missingScripts.length > 0) this.#sendSources(next);
    }
    if (to === 'shard' && this.usesScripts && this.#isOrderedPerKey) {
      for (const unit of units.slice(0, admitted.length)) {
        if (unit.isScripting) this.#owner.port.scriptReach.stayed(unit);
      }
    }
    if (to === 'shards') {
      this.#across.ended(units.length, admitted.length);
      units[0]!.deadline = undefined;
    }
    this.#isDelivering = admitted.length > 0;
    this.#end(request, admitted, 'OK');
    this.#isDelivering = false;
  }

  onFailure(request: RequestSender, failure: CallFailure): void {
    const { to, units } = request;
    const hasNotRun = failure.outcome === 'notCommitted' && failure.code !== 'ABORTED';
    if (hasNotRun && to === 'shards') {
      this.#sendSeparately(request, failure);
      return;
    }
    // One forbidden write gets the whole request denied. The driver runs its commands one by one,
    // so that the permitted reads still succeed.
    if (failure.code === 'PERMISSION_DENIED' && units.length > 1) {
      for (const unit of units) unit.needsDriver = true;
      this.#end(request, [], failure.code);
      return;
    }
    if (takeResend(units, failure, this.#owner)) {
      setTimeout(() => this.#resend(request, failure), RESEND_DELAY_MS);
      return;
    }
    for (const unit of units) unit.hasFailed = true;
    const errors = units.map((unit) => encodeError(failureText(failure, !unit.isReadOnly)));
    if (failure.code === 'DEADLINE_EXCEEDED' || failure.code === 'UNKNOWN_OUTCOME') {
      this.#failWaitingBehind(request, units);
    }
    this.#end(request, errors, failure.code);
  }

  #failWaitingBehind({ startedMs }: RequestSender, failed: readonly PendingUnit[]): void {
    this.#stuck ??= new StuckShards(this.#owner);
    this.#failLate(this.#stuck.timedOut(failed, startedMs, this.#units));
  }

  /** Returns true if that has written replies, and so resumed the owner. */
  #failLate(late: ReadonlySet<PendingUnit> | undefined): boolean {
    if (late === undefined || late.size === 0) return false;
    const first = this.#units[0];
    this.failUnsent(encodeError(failureText(timedOut, false)), (unit) => late.has(unit));
    return this.#units[0] !== first;
  }

  /** A request to several shards has not run. Those of its shards that are up get another try. */
  #sendSeparately(request: RequestSender, { code }: CallFailure): void {
    const { units } = request;
    this.#across.ended(units.length, 0);
    units[0]!.wasSkipped = true;
    for (const unit of units) unit.isSent = false;
    units[0]!.deadline = undefined;
    if (code === 'DEADLINE_EXCEEDED') this.#failWaitingBehind(request, []);
    this.#end(request, [], code);
  }

  #resend(request: RequestSender, failure: CallFailure): void {
    try {
      if (this.#owner.isClosing) this.onFailure(request, failure);
      else this.#end(request, [], failure.code);
    } catch (error) {
      this.#owner.crash(error);
    }
  }

  /** A leader that lacks one script may lack the others, each of which would end a request. */
  #sendSources(driven: PendingUnit): void {
    let bytesLeft = Math.min(this.#owner.port.requestBytesMax, BATCH_BYTES_TARGET);
    for (const unit of this.#units) {
      if (unit === driven || unit.sendsSources || unit.scripts.length === 0) continue;
      const bytes =
        unit.commands.length * Math.max(...unit.scripts.map(({ source }) => source.length));
      bytesLeft -= bytes;
      if (bytesLeft < unit.bytes) return;
      unit.sendsSources = true;
      unit.bytes += bytes;
    }
  }

  /** A unit that needs other shards has changed nothing, and was the last to be evaluated. */
  #withoutCrossing({ to, units }: Request, result: QueryResult): readonly EncodedReply[] {
    const { replies } = result;
    const last = units[replies.length - 1];
    if (to !== 'shard' || last === undefined || !result.crossing) return replies;
    if (last.isScripting && !last.isTransaction) this.#markCalls(last.commands[0]![1]);
    // The call can lead a gathered span, in which any later script may need other shards too.
    if (last.crosses) this.#across.endBackoff();
    else last.needsDriver = true;
    return replies.slice(0, -1);
  }

  /**
   * The waiting calls of a script that has needed other shards probably do too, and share spans.
   */
  #markCalls(script: Bytes | undefined): void {
    for (const unit of this.#units) {
      if (!unit.isScripting || unit.isGlobal || unit.commands[0]![1] !== script) continue;
      unit.crosses = true;
      unit.lane = undefined;
    }
  }

  /**
   * Returns the replies that there is memory for. The others belong to reads, which stay pending
   * and run again with a new deadline.
   */
  #admitted({ lane, units }: Request, replies: readonly EncodedReply[]): readonly EncodedReply[] {
    const owner = this.#owner;
    const { replyRoom } = owner;
    const bytesMax = lane === undefined ? replyRoom : Math.min(replyRoom, WAITING_REPLY_BYTES_MAX);
    let count = 0;
    for (let room = bytesMax - this.#replyBytes; count < replies.length; count++) {
      room -= replies[count]!.length;
      if (room < 0) break;
    }
    if (count === replies.length) {
      if (count > 0) this.#unitsMax *= 2;
      return replies;
    }
    const isRepeatable = (unit: PendingUnit): boolean => unit.isReadOnly && !unit.mayPublish;
    const last = units.slice(0, replies.length).findLastIndex((unit) => !isRepeatable(unit));
    count = Math.max(count, last + 1);
    if (
      count === 0 &&
      units[0] === this.#units[0] &&
      (units[0]!.isMuted || owner.admit(replies[0]!.length))
    )
      count = 1;
    if (count === 0) units[0]!.deadline = undefined;
    this.#unitsMax = Math.max(1, count, this.#units.indexOf(units[count]!));
    return replies.slice(0, count);
  }

  /** Ends the request. Its oldest units get the replies, and the others wait to be sent again. */
  #end(request: RequestSender, replies: readonly EncodedReply[], code: string): void {
    const owner = this.#owner;
    const { to, units } = request;
    const durationMs = replies.length > 0 ? reportRequest(owner, request, code) : 0;
    if (replies.length > 0 && to !== 'shards') this.#across.progressed();
    for (const unit of units) unit.isSent = false;
    for (let at = 0; at < replies.length; at++) {
      this.#keep(units[at]!, replies[at]!);
      reportReply(owner, units[at]!, replies[at]!, durationMs, replies.length);
    }
    if (this.#leaveWave(request) || replies.length < units.length) {
      this.#deliver();
      return;
    }
    if (this.#units[0]!.reply !== undefined) {
      this.#gatherTimer ??= setTimeout(() => this.#deliverLate(), GATHER_MS);
    }
    owner.resume();
  }

  /** Returns true if the request was the last of those that were sent together. */
  #leaveWave(request: RequestSender): boolean {
    const waves = this.#waves;
    let at = 0;
    while (!waves[at]!.includes(request)) at++;
    const wave = waves[at]!;
    removeAt(wave, wave.indexOf(request));
    if (wave.length === 0) removeAt(waves, at);
    return wave.length === 0;
  }

  #keep(unit: PendingUnit, reply: EncodedReply): void {
    if (unit.sendsSources && binaryOfReply(reply).startsWith('-ERR Error compiling script')) {
      this.#owner.port.scripts.delete(unit.scripts[0]!.digest);
    }
    unit.reply = reply;
    this.#replyBytes += reply.length;
  }

  #deliverLate(): void {
    try {
      this.#deliver();
    } catch (error) {
      this.#owner.crash(error);
    }
  }

  /** Writes the replies of the oldest units, as far as they have them. */
  #deliver(): void {
    const owner = this.#owner;
    const units = this.#units;
    if (this.#gatherTimer !== undefined) clearTimeout(this.#gatherTimer);
    this.#gatherTimer = undefined;
    let count = 0;
    let hasRejected = false;
    for (; count < units.length && units[count]!.reply !== undefined; count++) {
      this.#replyBytes -= units[count]!.reply!.length;
      hasRejected ||= isRejected(units[count]!);
    }
    if (hasRejected) replaceUnsafeErrors(units, count, owner);
    // A `done` callback may start the next request, so the state changes first.
    if (count > 0) this.#units = count === units.length ? [] : units.slice(count);
    for (let at = 0; at < count; at++) this.due.addUnit(units[at]!);
    owner.tracking?.flush();
    owner.resume();
  }
}

/** Does not keep the order. */
function removeAt<Item>(items: Item[], at: number): void {
  const last = items.pop()!;
  if (at < items.length) items[at] = last;
}

/** The first byte of an error reply. */
const MINUS = 0x2d;

/** Returns how long the request took. */
function reportRequest(
  owner: PipelineOwner,
  { isQuery, startedMs, units }: RequestSender,
  code: string,
): number {
  const { reporter, limits, slowLog } = owner.port;
  const durationMs = realClock.nowMs() - startedMs;
  reporter?.responded(isQuery ? 'read' : 'write', code, durationMs);
  if (durationMs < limits.slowMs) return durationMs;
  const commands = units.flatMap((unit) => unit.commands);
  slowLog.addRequest(commands, durationMs, { origin: owner.origin, clientName: owner.name });
  return durationMs;
}

/** `durationMs` is the time of the whole request, which had `unitCount` units. */
function reportReply(
  owner: PipelineOwner,
  { isTransaction, commands, key, queued, statistics }: PendingUnit,
  reply: EncodedReply,
  durationMs: number,
  unitCount: number,
): void {
  if (statistics !== undefined) statistics.totalMs += durationMs / unitCount;
  if (queued === undefined) statistics?.addLatency(durationMs);
  else for (const one of queued) one.addLatency(durationMs);
  if (typeof reply !== 'string' || reply.charCodeAt(0) !== MINUS) return;
  const command = isTransaction ? 'exec' : (statistics?.name ?? commands[0]?.[0]?.toLowerCase());
  owner.port.limitLog.failed(reply, { command, key }, owner.origin);
  if (statistics === undefined) return;
  statistics.failed += 1;
  owner.port.statistics.countError(reply);
}
