/**
 * Sends one request of a connection: reads to the local replica if possible, and others
 * through the principal's proxy session. A unit that needs several ops is left to the driver.
 */
import { randomInt } from 'node:crypto';
import {
  ALL_SLOTS,
  BATCH_BYTES_TARGET,
  type Bytes,
  binaryOfReply,
  blankFor,
  COORDINATOR_KEY,
  type CommandRequest,
  type CommandUnit,
  decodeCommandResult,
  encodeCommandRequest,
  encodeReply,
  type Op,
  type OpPayload,
  omittedBytesOf,
  opFor,
  type QueryResult,
  type ReadResult,
  STALLING_BYTES_MIN,
  scopeOf,
  transferMs,
  unitOf,
} from '@cashe/codec';
import { errorText } from '@cashe/codec/failures';
import type { Caller, Core, OpCall } from '@cashe/engine';
import type { CasheError } from '@cashe/engine/api';
import { awaitApplied, runAcrossShards, runUnit, type Shards } from '@cashe/engine/commands';
import {
  CallError,
  type CallFailure,
  failureOf,
  failureOfOp,
  type SettledOp,
} from '@cashe/engine/handlers';
import { queryLocally } from '@cashe/execution';
import { resultOf } from '@cashe/frontend';
import { realClock } from '@cashe/frontend/system';
import {
  changeOnEveryPrimary,
  changesFunctions,
  withRepeatedReplies,
} from './cluster/function-changes.js';
import { dryRunsOf } from './dry-runs.js';
import { type Request, shardOf } from './next-request.js';
import type { Deadline, PendingUnit } from './pending-unit.js';
import type { PipelineOwner } from './pipeline-owner.js';
import type { PortState } from './port-state.js';
import { ReplyHolder } from './reply-holder.js';

/** Each request ends with one of these calls, possibly before `send` returns. */
export interface RequestListener {
  /** From its first script on, the connection's requests carry its id. */
  readonly usesScripts: boolean;
  readonly replyBytes: number;
  needsExactDryRuns: boolean;
  /** The units without a reply have not run. */
  onResult(request: RequestSender, result: QueryResult): void;
  onFailure(request: RequestSender, failure: CallFailure): void;
}

/** Covers an op's routing key and framing. */
const OP_MARGIN_BYTES = 4096;
const SHARED_BATCH = 'the write shares its batch with one whose client has left';
const SEED_MAX = 2 ** 47;
const none: readonly never[] = Object.freeze([]);
export const timedOut: CallFailure = {
  code: 'DEADLINE_EXCEEDED',
  outcome: 'notCommitted',
  message: 'the command could not be run before its deadline',
};

export class RequestSender implements Caller, Request {
  readonly units: Request['units'];
  readonly to: Request['to'];
  readonly lane: Request['lane'];
  readonly isStale = false;
  /**
   * The connection's other requests have other keys, and the session's other calls belong to other
   * connections.
   */
  readonly isUnordered = true;
  readonly deadlineMs: number;
  readonly startedMs: number;
  /** Whether the request only reads. */
  readonly isQuery: boolean;
  /** Set while the request's op is being submitted. */
  request: CommandRequest | undefined = undefined;
  readonly #owner: PipelineOwner;
  readonly #port: PortState;
  readonly #listener: RequestListener;
  readonly #isRepeated: boolean;
  /** The database of the first unit, and so of the request. */
  readonly #database: number;
  /** Set for a request whose result is logged, unless the driver runs it. */
  #holder: ReplyHolder | undefined;
  /** Set if the request has dry runs. */
  #seed = 0;
  #core: Core | undefined;
  // At most one of these three is set, depending on where the request is.
  #call: OpCall | undefined;
  #isReadingLocally = false;
  #cancels: (() => void)[] | undefined;
  /** Set once the request is aborted. It then starts no further step. */
  #aborted: CallFailure | undefined;

  constructor({ lane, to, units }: Request, owner: PipelineOwner, listener: RequestListener) {
    this.units = units;
    this.to = to;
    this.lane = lane;
    this.isQuery = units.every(isReadOnly);
    this.#owner = owner;
    this.#port = owner.port;
    this.#listener = listener;
    const first = units[0]!;
    this.#database = first.database;
    this.#isRepeated = first.deadline !== undefined;
    first.deadline ??= deadlineFor(first, owner.port, realClock.nowMs());
    this.deadlineMs = first.deadline.endMs;
    this.startedMs = first.deadline.startedMs;
  }

  send(): void {
    if (this.#isRepeated && this.#failIfLate()) return;
    const { bytes } = this.units[0]!;
    if (bytes < STALLING_BYTES_MIN) {
      this.#start();
      return;
    }
    // Encoding and forwarding the request copies it several times.
    const pause = { reason: 'transfer', msMax: transferMs(bytes) } as const;
    this.#port.dispatcher.calls.pause(pause, () => this.#start());
  }

  #start(): void {
    const { to, units } = this;
    if (this.#aborted !== undefined) this.#fail(this.#aborted);
    else if (to === 'driver') this.#await(() => this.#drive(units[0]!));
    else if (!this.isQuery) this.#write();
    else if (to === 'shards') this.#await(() => this.#readAll(units));
    else this.#readLocally(units);
  }

  #write(): void {
    const { units } = this;
    const { needsExactDryRuns: isExact, replyBytes } = this.#listener;
    const holder = new ReplyHolder(this.#owner, replyBytes);
    this.#holder = holder;
    const runs = this.#needsDryRun() ? dryRunsOf(units, isExact, this.#owner) : none;
    let waitingCount = runs.length;
    if (waitingCount === 0) {
      this.#sendWrite();
      return;
    }
    this.#isReadingLocally = true;
    this.#seed = randomInt(1, SEED_MAX);
    for (const run of runs) {
      this.#dryRun(run, isExact, (result) => {
        if (!this.#isReadingLocally) return;
        holder.predict(result?.replies.map(binaryOfReply) ?? none);
        if (--waitingCount > 0) return;
        this.#isReadingLocally = false;
        holder.announce(
          units.reduce((left, { bytes }) => left - bytes, this.#port.requestBytesMax),
        );
        if (!this.#failIfLate()) this.#sendWrite();
      });
    }
  }

  #sendWrite(): void {
    if (this.to === 'shards') this.#await(() => this.#coordinate(this.units));
    else this.#submit(this.units);
  }

  #needsDryRun(): boolean {
    const { to, units } = this;
    if (!units.some(hasRead) || units[0]!.bytes > BATCH_BYTES_TARGET) return false;
    const group = to === 'shards' ? 0 : shardOf(units[0]!, this.#owner);
    return this.#port.dispatcher.calls.leadership(group) === 'none';
  }

  /** An exact run costs a round trip. The other kind uses this node's replica as it is, if any. */
  #dryRun(
    run: readonly PendingUnit[],
    isExact: boolean,
    done: (result?: QueryResult) => void,
  ): void {
    const { database, key } = run[0]!;
    const units = run.map((unit) => {
      const { commands, isTransaction, otherDatabase, scope } = unit.sentIn(
        database,
        this.#scopeOf(unit),
      );
      return { commands, isTransaction, otherDatabase, scope, watches: none };
    });
    const request = { ...this.#requestOf(units, false, this.#holder), database, isDryRun: true };
    const onLocal = (local: QueryResult | undefined): void => {
      if (local !== undefined || !isExact) done(local);
      else
        this.#forward(request, key)
          .then(done, () => done())
          .catch((error: unknown) => this.#owner.crash(error));
    };
    this.#query(request, onLocal, !isExact);
  }

  /** Stops waiting for the request in flight, which fails. */
  abort(reason: string, forbidsResends: boolean): void {
    this.#aborted = { code: 'ABORTED', outcome: 'notCommitted', message: reason };
    if (this.#call !== undefined) this.#core?.abort(this.#call, reason);
    for (const cancel of this.#cancels ?? []) cancel();
    if (forbidsResends && !this.isQuery) this.#core?.dropAbandonedWrites(SHARED_BATCH);
    if (this.#isReadingLocally) this.#fail(this.#aborted);
  }

  #failIfLate(): boolean {
    const isLate = this.#port.dispatcher.calls.deadlineClockMs() > this.deadlineMs;
    if (isLate) this.#fail(timedOut);
    return isLate;
  }

  /** Runs a request of several steps. */
  #await(run: () => Promise<QueryResult>): void {
    this.#cancels = [];
    run()
      .then(
        (result) => this.#succeed(result),
        (error: unknown) => this.#fail(failureOf(error) ?? unknownOutcome(errorText(error))),
      )
      .catch((error: unknown) => this.#owner.crash(error));
  }

  async #drive(unit: PendingUnit): Promise<QueryResult> {
    const shards = this.#shardsFor(unit);
    const owner = this.#owner;
    const args = unit.commands[0]!;
    const clusterMap = unit.isGlobal && !unit.isTransaction ? owner.clusterMap : undefined;
    if (clusterMap) shards.coveredSlots = await owner.redirects?.heldMap.slotsCoveredBy(args);
    const run = async (): Promise<Bytes> =>
      encodeReply(await (unit.crosses ? runAcrossShards : runUnit)(unit, shards), owner.protocol);
    const reply = await (clusterMap && changesFunctions(args)
      ? changeOnEveryPrimary(clusterMap.notes, owner, args, run)
      : run());
    // Invalidate the client's cache first. Shards report only what they have applied.
    if (this.#owner.tracking && !unit.isReadOnly && this.#port.isSharded)
      await awaitApplied(unit, shards);
    return { replies: [reply], missingScripts: [] };
  }

  async #coordinate(units: readonly PendingUnit[]): Promise<QueryResult> {
    const heldMap = this.#owner.redirects?.heldMap;
    const scopes = new Map<PendingUnit, Bytes>();
    // Coverage visits every slot, and depends only on the command and on whether a scan begins.
    const byKind = new Map<string, Bytes>();
    for (const unit of units) {
      if (heldMap === undefined || !unit.isGlobal || unit.isTransaction) continue;
      const args = unit.commands[0]!;
      const kind = `${args[0]!.toLowerCase()} ${args[1] === '0'}`;
      const scope = byKind.get(kind) ?? scopeOf(await heldMap.slotsCoveredBy(args));
      byKind.set(kind, scope);
      scopes.set(unit, scope);
    }
    const request = this.#wholeRequest(scopes);
    const op = { ...opFor.execute(COORDINATOR_KEY, blankFor(request)), request };
    const pending = this.#run(op).then((settled) => this.#decode(resultOf(settled)));
    const notes = scopes.size > 0 ? this.#owner.clusterMap?.notes : undefined;
    const result = await (notes
      ? withRepeatedReplies(notes, this.#owner, units, pending)
      : pending);
    if (this.#owner.tracking) await this.#awaitApplied(units.slice(0, result.replies.length));
    return result;
  }

  async #awaitApplied(finished: readonly PendingUnit[]): Promise<void> {
    if (finished.some((unit) => unit.isGlobal && !unit.isReadOnly)) {
      // A shard counts its keys only once it has applied the span.
      // The write has committed, so a failure of this read must not fail it.
      await runUnit(unitOf(['dbsize']), this.#shardsFor(finished[0]!)).catch(() => undefined);
    }
    for (const database of new Set(finished.map((unit) => unit.database))) {
      const own = finished.filter((unit) => unit.database === database);
      const commands = own.flatMap((unit) => unit.commands);
      await awaitApplied(
        { commands, isTransaction: true, watches: none },
        this.#shardsFor(own[0]!),
      );
    }
  }

  async #readAll(units: readonly PendingUnit[]): Promise<QueryResult> {
    const { orderedReads, shards } = this.#port;
    const routing = shards.routing(this.#database);
    const replies = await orderedReads.run(units, routing, (part, key) => this.#read(part, key));
    return { replies, missingScripts: none };
  }

  #read(units: readonly CommandUnit[], key: Bytes): Promise<QueryResult> {
    const request = this.#requestOf(units);
    return new Promise((resolve) => {
      this.#query(request, (local) => resolve(local ?? this.#forward(request, key)));
    });
  }

  async #forward(request: CommandRequest, key: Bytes | undefined): Promise<QueryResult> {
    const routingKey = this.#port.shards.routingKeyOf(key, request.database);
    const op = opFor.query(routingKey, encodeCommandRequest(request));
    return decodeCommandResult(resultOf(await this.#run(op)));
  }

  #shardsFor({ database, scripts }: PendingUnit): Shards {
    const port = this.#port;
    return port.shards.of({
      ...this.#requestOf([]),
      database,
      scripts,
      onInvalid: (digest) => port.scripts.delete(digest),
      bytesMax: port.requestBytesMax,
      isFromPort: true,
      run: (op) => this.#run(op),
    });
  }

  async #run(op: Op): Promise<SettledOp> {
    const { deadlineMs } = this;
    const { dispatcher } = this.#port;
    const onCancelled = (cancel: () => void): void => void this.#cancels?.push(cancel);
    while (this.#aborted === undefined && dispatcher.calls.deadlineClockMs() <= deadlineMs) {
      const core = dispatcher.core(this.#owner.origin.principal, op.kind === 'query');
      if (op.kind !== 'query') this.#core = core;
      if (core.hasRoom(op.value.length + omittedBytesOf(op.value, op.request) + OP_MARGIN_BYTES)) {
        const options = { deadlineMs, isStale: false, onCancelled };
        return (await dispatcher.runOps(core, [op], options))[0]!;
      }
      await new Promise((resolve) => core.onceRoom(deadlineMs, resolve));
    }
    throw new CallError(this.#aborted ?? timedOut);
  }

  #scopeOf(unit: PendingUnit): Bytes | undefined {
    const hasScope = this.to === 'shards' ? unit.needsScope : unit.isGlobal;
    return hasScope ? ALL_SLOTS : undefined;
  }

  #wholeRequest(scopes?: ReadonlyMap<PendingUnit, Bytes>): CommandRequest {
    const database = this.#database;
    let isPlain = true;
    // Without a source to supply, a leader that stopped at an unknown script would waste a commit.
    let suppliesScripts = this.isQuery;
    for (const unit of this.units) {
      isPlain &&= unit.database === database && !unit.sendsSources && !unit.needsScope;
      suppliesScripts ||= unit.scripts.length > 0 && !unit.sendsSources;
    }
    const units = isPlain
      ? this.units
      : this.units.map((unit) => unit.sentIn(database, scopes?.get(unit) ?? this.#scopeOf(unit)));
    return this.#requestOf(units, suppliesScripts, this.#holder);
  }

  #requestOf(
    units: readonly CommandUnit[],
    suppliesScripts = true,
    held?: ReplyHolder,
  ): CommandRequest {
    const database = this.#database;
    const { protocol, tracking } = this.#owner;
    const writer = tracking === undefined || this.isQuery ? 0 : tracking.writer;
    const connection = this.#listener.usesScripts && this.#port.knowsCluster ? this.#owner.id : 0;
    const replyMemory =
      this.isQuery || this.to === 'shard' ? this.#port.replyBuffers.take : undefined;
    return {
      database,
      protocol,
      replyMemory,
      units,
      scripts: none,
      suppliesScripts,
      held,
      seed: this.#seed,
      writer,
      connection,
    };
  }

  #readLocally(units: readonly PendingUnit[]): void {
    this.#isReadingLocally = true;
    this.#query(this.#wholeRequest(), (result) => {
      if (!this.#isReadingLocally) return;
      this.#isReadingLocally = false;
      if (result !== undefined) this.#report(result);
      else if (!this.#failIfLate()) this.#submit(units);
    });
  }

  #query(
    request: CommandRequest,
    done: (result: QueryResult | undefined) => void,
    isStale = false,
  ): void {
    const remainingMs = this.deadlineMs - realClock.nowMs();
    queryLocally(this.#port.dispatcher.calls, request, {
      origin: this.#owner.origin,
      remainingMs,
      isStale,
      done,
    });
  }

  #submit(units: readonly PendingUnit[]): void {
    try {
      this.#core = this.#port.dispatcher.core(this.#owner.origin.principal, this.isQuery);
      this.#submitTo(this.#core, units);
    } catch (error) {
      const failure = failureOf(error);
      if (failure === undefined) this.#owner.crash(error);
      else this.#fail(failure);
    }
  }

  #submitTo(core: Core, units: readonly PendingUnit[]): void {
    const request = this.#wholeRequest();
    const value = this.isQuery ? encodeCommandRequest(request) : blankFor(request);
    if (!core.hasRoom(value.length + omittedBytesOf(value, request) + OP_MARGIN_BYTES)) {
      this.#holder?.release();
      core.onceRoom(this.deadlineMs, () => this.#report({ replies: [], missingScripts: [] }));
      return;
    }
    const routingKey = this.#port.shards.routingKeyOf(units[0]!.key, request.database);
    const op = (this.isQuery ? opFor.query : opFor.execute)(routingKey, value);
    this.request = request;
    const call = core.submit(this, op, 0);
    this.request = undefined;
    if (!call.isSettled) this.#call = call;
  }

  onWritten(
    _index: number,
    _revision: number,
    _found: boolean,
    _isApplied: boolean,
    payload: OpPayload | undefined,
  ): void {
    this.#onEncoded(payload?.result);
  }

  onRead(_index: number, result: ReadResult): void {
    this.#onEncoded(result.value);
  }

  onFailed(_index: number, error: CasheError): void {
    this.#fail(failureOfOp(error));
  }

  #onEncoded(encoded: Uint8Array | undefined): void {
    let result: QueryResult;
    try {
      result = this.#decode(encoded ?? new Uint8Array(0));
    } catch (error) {
      this.#fail(malformedResult(errorText(error)));
      return;
    }
    this.#succeed(result);
  }

  /**
   * Even on the leader, replies are decoded from the session's response, so that a first attempt
   * and a retry take the same path. Decoding costs under 1 % of the leader's CPU time.
   */
  #decode(encoded: Uint8Array): QueryResult {
    const result = decodeCommandResult(encoded);
    const holder = this.#holder;
    if (holder === undefined) return result;
    const listener = this.#listener;
    const hasSkippedRead = this.units[result.replies.length]?.isReadOnly === true;
    listener.needsExactDryRuns =
      hasSkippedRead || (listener.needsExactDryRuns && holder.digests !== '');
    const replies = holder.expand(result.replies);
    return replies === result.replies ? result : { ...result, replies };
  }

  #succeed(result: QueryResult): void {
    const { tracking } = this.#owner;
    this.#forgetRequest();
    // A script is usually skipped for a blocked client that the same entry has woken. That client's
    // pop must go first, or the resend would be evaluated and skipped again. The script waits only
    // after its first skip, or a long pipeline would get ahead of it in every batch.
    const yields = result.replies.length === 0 && this.#listener.usesScripts && !this.#isRepeated;
    if (this.isQuery) this.#report(result);
    else if (tracking !== undefined) tracking.afterWrite(() => this.#report(result));
    else if (yields) setImmediate(() => this.#report(result));
    else this.#report(result);
  }

  #report(result: QueryResult): void {
    try {
      this.#listener.onResult(this, result);
    } catch (error) {
      this.#owner.crash(error);
    }
  }

  #fail(failure: CallFailure): void {
    this.#forgetRequest();
    try {
      this.#listener.onFailure(this, failure);
    } catch (error) {
      this.#owner.crash(error);
    }
  }

  #forgetRequest(): void {
    this.#holder?.release();
    this.#call = undefined;
    this.#isReadingLocally = false;
    this.#cancels = undefined;
  }
}

function hasRead(unit: PendingUnit): boolean {
  return unit.hasRead;
}

function isReadOnly(unit: PendingUnit): boolean {
  return unit.isReadOnly;
}

export function deadlineFor(
  { bytes, hasLongDeadline }: PendingUnit,
  { portLimits }: PortState,
  startedMs: number,
): Deadline {
  const timeoutMs = hasLongDeadline ? portLimits.callDeadlineMsMax : portLimits.callDeadlineMs;
  return { startedMs, endMs: startedMs + timeoutMs + transferMs(bytes) };
}

export function malformedResult(reason: string): CallFailure {
  return unknownOutcome(`the leader's result is malformed: ${reason}`);
}

function unknownOutcome(message: string): CallFailure {
  return { code: 'UNKNOWN_OUTCOME', outcome: 'unknown', message };
}
