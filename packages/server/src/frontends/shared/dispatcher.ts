/**
 * The request dispatcher shared by all frontends. A frontend decodes a request, calls `serve`, and
 * encodes the response or failure. Concurrency quotas, deadlines, metrics, tracing and access to
 * the host are implemented once, here.
 */

import { randomUUID } from 'node:crypto';
import {
  type Op,
  type OpKind,
  type Origin,
  transferMs,
  VALUE_BYTES_MAX_DEFAULT,
} from '@cashe/codec';
import type { CallTrace, Core } from '@cashe/engine';
import { CasheError } from '@cashe/engine/api';
import {
  CallError,
  type CallFailure,
  failureOf,
  OpLimitError,
  orderedRunsOf,
  RESULT_BYTES,
  rejectedCall,
  type SettledOp,
} from '@cashe/engine/handlers';
import {
  type Frontend,
  type Hang,
  NodeShards,
  type OpRunOptions,
  type RequestDispatch,
} from '@cashe/frontend';
import { type AdminResponseOf, expectResponse } from '@cashe/frontend/host-responses';
import { realClock } from '@cashe/frontend/system';
import {
  type AdminCall,
  type AdminResponse,
  type Calls,
  type Logger,
  Quotas,
  type Requester,
} from '@cashe/host';
import type { CallLimits, SessionLimits } from '../../config/call-limits.js';
import { LargeInputs } from '../../net/large-inputs.js';
import { pollSockets } from '../../net/poll-sockets.js';
import { realScheduler } from '../../system/real-time.js';
import type { ClientMeter } from '../../telemetry/activity/client-meter.js';
import { Clients } from '../../telemetry/activity/clients.js';
import type { Reporters } from '../../telemetry/metrics/reporters.js';
import type { Tracing } from '../../telemetry/tracing/tracing.js';
import { throwRejection } from './admin-calls.js';
import type { Authenticator } from './authenticate.js';
import { BindingGate } from './binding-gate.js';
import { CallOutput, type ResponseStream } from './call-output.js';
import { Cancellation } from './cancellation.js';
import { BlockingCommands } from './commands/blocking.js';
import { notInCluster, overQuota } from './failure.js';
import { type IdempotencyHeaders, IdempotentCall } from './idempotent-call.js';
import { type MovableCaller, type OpenCall, OpenCalls } from './open-calls.js';
import { OutputBudget } from './output-budget.js';
import { createProxySessions, onlyReads, type ProxySessions, runOps } from './proxy-sessions.js';
import { RunResults, type ValueLimit } from './run-results.js';
import { Stalls } from './stalls.js';
import { WatchReads } from './watch-reads.js';

/** Selects the deadline limits: key operations, cluster queries, or (slow) cluster changes. */
type Kind = 'keys' | 'query' | 'change';

/**
 * The deadline class of each command, by its name in metrics and traces. Single-op commands are not
 * listed; their class is 'keys'.
 */
const kinds = {
  getMany: 'keys',
  setMany: 'keys',
  deleteMany: 'keys',
  batch: 'keys',
  describe: 'keys',
  health: 'query',
  status: 'query',
  getOverview: 'query',
  backup: 'query',
  listMembers: 'query',
  getAccess: 'query',
  getSettings: 'query',
  planSplit: 'query',
  configureNode: 'query',
  addMember: 'change',
  removeMember: 'change',
  readmitMember: 'change',
  cordonMember: 'change',
  uncordonMember: 'change',
  moveReplica: 'change',
  splitGroup: 'change',
  mergeGroup: 'change',
  cancelReshard: 'change',
  transferLeadership: 'change',
  setAccess: 'change',
  changeSettings: 'change',
} as const;

/** The calls of other services than KV and Cluster are named like `hashes.get`. */
export type Verb = OpKind | keyof typeof kinds | `${string}.${string}`;

const readVerbs: ReadonlySet<Verb> = new Set<Verb>(['get', 'getMany', 'scan', 'count', 'describe']);

/** A call as decoded by its frontend. */
export interface ReceivedCall extends IdempotencyHeaders {
  readonly verb: Verb;
  readonly origin: Origin;
  /** The frontend has counted the call as one op. */
  readonly meter?: ClientMeter | undefined;
  /** Time left until the caller's deadline; undefined if the call has none. */
  readonly leftMs: number | undefined;
  /** Set if the caller may be able to try another node. */
  readonly caller?: MovableCaller;
  /** Whether the frontend limits the call by other means than the quota on calls. */
  readonly isUncounted?: boolean;
  /** Whether the caller can receive more than the 4 MiB at which gRPC libraries stop. */
  readonly acceptsLargeResponse?: boolean;
  /** The caller's trace context, if it sent one. */
  readonly traceparent: unknown;
  /**
   * Registers a listener that runs once if the caller cancels or disconnects before the response.
   */
  readonly onCancelled: (listener: () => void) => void;
  /** See `Caller.onCommitted`. */
  readonly onCommitted?: (() => void) | undefined;
  /** Called only for a large response. Without it, the response is not charged to the budget. */
  readonly responseStream?: (() => ResponseStream | undefined) | undefined;
}

interface DispatcherOptions {
  readonly calls: Calls;
  /** Read on every call, because the limits can change at runtime. */
  readonly limits: CallLimits;
  readonly authenticator: Authenticator;
  readonly sessions: Pick<ProxySessions, 'run' | 'core' | 'close'>;
  /** Quota for in-flight op bytes across all Session streams, including the proxy sessions. */
  readonly load: Quotas;
  /** How much more memory the node can use. Default: no limit. */
  readonly freeBytes?: (() => number) | undefined;
  /** Collects garbage if the node could not otherwise allocate this much. */
  readonly makeRoom?: ((bytes: number) => void) | undefined;
  /** The I/O threads, if the node has any. */
  readonly io?: { pollSockets(): Promise<void> } | undefined;
  /** Pass it if the proxy sessions use it too. */
  readonly stalls?: Stalls;
  readonly ignoreIdempotencyKeys?: 'none' | 'rest' | 'all' | undefined;
  readonly log?: Logger | undefined;
  readonly reporters?: Reporters | undefined;
  readonly tracing?: Tracing | undefined;
}

interface CallNode extends Pick<DispatcherOptions, 'calls' | 'limits' | 'sessions' | 'reporters'> {
  readonly output: OutputBudget;
  readonly shards: NodeShards;
  readonly bindings: BindingGate;
}

export class Dispatcher implements RequestDispatch {
  readonly calls: Calls;
  readonly authenticator: Authenticator;
  readonly load: Quotas;
  readonly clients: Clients;
  readonly largeInputs: LargeInputs;
  readonly makeRoom: ((bytes: number) => void) | undefined;
  readonly output: OutputBudget;
  readonly reporters: Reporters | undefined;
  readonly tracing: Tracing | undefined;
  readonly watchReads: WatchReads;
  readonly runOps: RequestDispatch['runOps'] = runOps;
  /** Each ends the wait of a blocking Execute call, so that it does not delay a shutdown. */
  readonly unblockers: Set<() => void> = new Set();
  readonly #options: DispatcherOptions;
  readonly #node: CallNode;
  readonly #quotas: Quotas;
  readonly #open = new OpenCalls();
  readonly #stalls: Stalls;
  #openRemovals = 0;
  #blocking: BlockingCommands | undefined;
  #idleListener: (() => void) | undefined;

  constructor(options: DispatcherOptions) {
    this.#options = options;
    this.#stalls = options.stalls ?? stallsOf(options);
    this.calls = options.calls;
    this.authenticator = options.authenticator;
    this.load = options.load;
    this.clients = new Clients(options.log);
    this.makeRoom = options.makeRoom;
    const { freeBytes } = options;
    // The rest is left for the oldest input, which never waits and may grow to the largest size.
    const quarterOfFree = freeBytes && (() => freeBytes() / 4);
    this.largeInputs = new LargeInputs(quarterOfFree, options.makeRoom);
    this.reporters = options.reporters;
    this.tracing = options.tracing;
    this.watchReads = new WatchReads(options.sessions);
    this.output = new OutputBudget({
      bytesMax: () => options.limits.untakenBytesMax,
      clock: realClock,
      deadlineClockMs: () => options.calls.deadlineClockMs(),
      scheduler: realScheduler,
      makeRoom: options.makeRoom,
    });
    this.#node = {
      ...options,
      output: this.output,
      shards: new NodeShards(options.calls),
      bindings: new BindingGate(options.calls, realScheduler),
    };
    this.#quotas = new Quotas('unaryCalls', () => options.limits.unaryCallsMax);
  }

  /** The blocked commands of all frontends, which share one quota. */
  get blocking(): BlockingCommands {
    this.#blocking ??= new BlockingCommands({
      calls: this.calls,
      clock: realClock,
      scheduler: realScheduler,
      processId: randomUUID(),
    });
    return this.#blocking;
  }

  /**
   * Logs an unexpected exception in a frontend's callback. The caller must end the connection or
   * stream with the returned failure, and must not let the exception reach the host's loop.
   */
  internalFailure(where: string, error: unknown): CallFailure {
    this.#options.log?.error('a call failed unexpectedly', { where, error });
    const message = 'internal error: see the log of this node';
    return { code: 'UNAVAILABLE', outcome: 'unknown', message };
  }

  /** Runs a callback whose failure leaves nothing else to do than to log it. */
  contain(where: string, callback: () => void): void {
    try {
      callback();
    } catch (error) {
      this.internalFailure(where, error);
    }
  }

  /** Number of in-flight calls. */
  get openCount(): number {
    return this.#open.size;
  }

  /** Whether calls are in flight besides removals of members, which may wait for this node. */
  get isServing(): boolean {
    return this.#open.size > this.#openRemovals;
  }

  /** For how long the idempotency key of a gRPC call has an effect, or 0 if it has none. */
  get grpcKeyTtlMs(): number {
    const { ignoreIdempotencyKeys, limits } = this.#options;
    return ignoreIdempotencyKeys === 'all' ? 0 : limits.idempotencyTtlMs;
  }

  /**
   * Runs `work` under the call quota and deadline. If the promise rejects, `failureOf` converts the
   * error to a failure for the client.
   */
  async serve<Reply>(
    frontend: Frontend,
    given: ReceivedCall,
    work: (call: CallContext) => Promise<Reply>,
  ): Promise<Reply> {
    const ignored = this.#options.ignoreIdempotencyKeys;
    const ignoresKey = ignored === 'all' || ignored === frontend;
    const received = ignoresKey ? { ...given, idempotencyKey: undefined } : given;
    const { verb, origin, leftMs, traceparent } = received;
    if (!received.isUncounted && !this.#quotas.take(origin, 1)) {
      this.reporters?.rejected('calls');
      throw overQuota(this.#quotas.rejection);
    }
    const span = this.tracing?.received(`${frontend}.${verb}`, traceparent, {});
    const kind = verb in kinds ? kinds[verb as keyof typeof kinds] : 'keys';
    const remainingMs = this.#remainingMs(kind, leftMs);
    const call = new CallContext(received, remainingMs, span, this.#node);
    let open: OpenCall | undefined;
    let code = 'OK';
    if (verb === 'removeMember') this.#openRemovals += 1;
    try {
      return await new Promise<Reply>((resolve, reject) => {
        open = this.#open.add(reject, kind === 'keys' ? call : undefined, received.caller);
        const held = call.idempotent && this.#stalls.hold();
        const resume = (): Promise<Reply> => {
          if (call.abortSignal().aborted) throw rejectedCall('ABORTED', 'the call was cancelled');
          return work(call);
        };
        (held?.then(resume) ?? work(call)).then(resolve, reject);
      });
    } catch (thrown) {
      let error = call.idempotent?.explain(thrown) ?? thrown;
      if (frontend === 'unary' && kind === 'keys') error = retryableTimeout(error, received);
      const failure = failureOf(error);
      code = failure?.code ?? 'INTERNAL';
      // A stop or a cancellation ends all calls with one failure, which is worded for writes.
      const isHarmless = failure?.outcome === 'unknown' && readVerbs.has(verb);
      throw isHarmless ? new CallError({ ...failure, outcome: 'notCommitted' }) : error;
    } finally {
      if (open !== undefined) this.#open.remove(open);
      if (verb === 'removeMember') this.#openRemovals -= 1;
      if (!received.isUncounted) this.#quotas.give(origin, 1);
      span?.end(code);
      this.reporters?.calls(frontend).responded(verb, code, realClock.nowMs() - call.startedMs);
      this.#maybeIdle();
    }
  }

  /**
   * Returns the SDK core through which this node runs a principal's commands. Using it directly
   * skips the dispatcher's quotas, so the frontend must enforce its own. Reads that are submitted
   * to the core for `isReadOnly` wait for no writes.
   */
  core(principal: string, isReadOnly: boolean): Core {
    return this.#options.sessions.core(principal, isReadOnly ? 'reads' : 'commands');
  }

  /** Ends the waits of blocking calls, and calls `listener` as soon as no call is in flight. */
  onIdle(listener: () => void): void {
    this.#idleListener = listener;
    for (const unblock of this.unblockers) unblock();
    this.#maybeIdle();
  }

  /** Fails every in-flight call with `failure`. Work that has already started is not undone. */
  endAll(failure: CallFailure): void {
    for (const { reject } of this.#open.all) reject(new CallError(failure));
  }

  /** Ends calls with UNAVAILABLE if they have run for `ageMs` and another node can repeat them. */
  shed(ageMs: number, messageFor: (origin: Origin) => string): void {
    const latestMs = realClock.nowMs() - ageMs;
    for (const { caller, context, reject } of this.#open.all) {
      if (!context?.isRepeatable || context.startedMs > latestMs || !caller?.moveOn()) continue;
      const outcome = context.hasWritten ? 'unknown' : 'notCommitted';
      reject(new CallError({ code: 'UNAVAILABLE', outcome, message: messageFor(context.origin) }));
      context.cancel();
    }
  }

  pollSockets(): Promise<void> {
    return pollAllSockets(this.#options);
  }

  checkWritersAfterHang(isInDoubt: () => boolean): () => void {
    return this.#stalls.checkWritersAfterHang(isInDoubt);
  }

  takeHang(client: object): Hang | undefined {
    return this.#stalls.takeHang(client);
  }

  /** Closes the proxy sessions; later key operations are rejected. */
  close(): Promise<void> {
    this.#stalls.close();
    return this.#options.sessions.close();
  }

  #maybeIdle(): void {
    if (this.#open.size > 0) return;
    const listener = this.#idleListener;
    this.#idleListener = undefined;
    listener?.();
  }

  /** The time allowed for serving the call, less a margin for the response to reach the caller. */
  #remainingMs(kind: Kind, leftMs: number | undefined): number {
    const { limits } = this.#options;
    if (leftMs === undefined) {
      return kind === 'change' ? limits.adminDeadlineMs : limits.callDeadlineMs;
    }
    // The margin takes at most half of a very short deadline.
    const marginMs = Math.min(limits.deadlineMarginMs, leftMs / 2);
    const mostMs = kind === 'keys' ? limits.callDeadlineMsMax : limits.adminDeadlineMsMax;
    return Math.max(0, Math.min(Math.floor(leftMs - marginMs), mostMs));
  }
}

/**
 * gRPC retries only UNAVAILABLE. A caller that sent an idempotency key but no deadline still has
 * time for another node when this one's default deadline passes.
 */
function retryableTimeout(error: unknown, { idempotencyKey, leftMs }: ReceivedCall): unknown {
  const failure = failureOf(error);
  const canRetry = idempotencyKey !== undefined && leftMs === undefined;
  if (!canRetry || failure?.code !== 'DEADLINE_EXCEEDED') return error;
  return new CallError({ ...failure, code: 'UNAVAILABLE' });
}

/** The context of one in-flight call: its caller, its deadline and access to the node. */
export class CallContext {
  readonly origin: Origin;
  /** Set if the call has an idempotency key. `run` and `runWithin` use it, but not `inSteps`. */
  readonly idempotent: IdempotentCall | undefined;
  readonly startedMs: number = realClock.nowMs();
  /** Whether the call has submitted a write, whatever its outcome. */
  hasWritten = false;
  readonly #received: ReceivedCall;
  readonly #cancellation: Cancellation;
  /** The time that was left until the deadline when the call began. */
  readonly #remainingMs: number;
  readonly #deadlineMs: number;
  readonly #trace: CallTrace | undefined;
  readonly #node: CallNode;
  #output: CallOutput | undefined;
  #values: ValueLimit | undefined;

  constructor(
    received: ReceivedCall,
    remainingMs: number,
    trace: CallTrace | undefined,
    node: CallNode,
  ) {
    this.origin = received.origin;
    this.idempotent = IdempotentCall.of(node, received, remainingMs);
    this.#received = received;
    this.#remainingMs = remainingMs;
    this.#deadlineMs = this.startedMs + remainingMs;
    this.#cancellation = new Cancellation(received.onCancelled);
    this.#trace = trace;
    this.#node = node;
  }

  /** Whether a repeat cannot apply a write twice. A claim makes the calls of a lock idempotent. */
  get isRepeatable(): boolean {
    const isIdempotent = this.idempotent !== undefined || this.#received.verb.startsWith('locks.');
    return isIdempotent || !this.hasWritten;
  }

  get meter(): ClientMeter | undefined {
    return this.#received.meter;
  }

  /** Stops the call's work. A write that was already sent may still take effect. */
  cancel(): void {
    this.#cancellation.cancel();
  }

  /** Returns a new signal, which is aborted when the call is cancelled. */
  abortSignal(): AbortSignal {
    const controller = new AbortController();
    this.#cancellation.add(() => controller.abort());
    return controller.signal;
  }

  /**
   * Runs the ops on the local replica, or in the session that this node keeps for the caller's
   * principal. Resolves to one result per op, in order. May throw synchronously if the call is
   * rejected.
   */
  run(ops: readonly Op[], isStale = false): Promise<readonly SettledOp[]> {
    if (this.idempotent === undefined) return this.#run(ops, isStale);
    return this.idempotent.runOps(ops, (keyed) => this.#run(keyed, isStale));
  }

  #run(ops: readonly Op[], isStale: boolean): Promise<readonly SettledOp[]> {
    if (this.meter !== undefined && ops.length > 1) this.meter.ops += ops.length - 1;
    if (ops[0]?.kind === 'clear') this.meter?.noteClear(ops[0].key !== '');
    const onCancelled = (listener: () => void): void => this.#cancellation.add(listener);
    const deadlineMs = this.#deadlineMs + this.#transferMs(ops);
    const { onCommitted } = this.#received;
    const options = { deadlineMs, isStale, trace: this.#trace, onCancelled, onCommitted };
    const runs = orderedRunsOf(ops);
    if (runs.length === 1) return this.#runCharged(ops, options);
    return this.#runInTurn(runs, options);
  }

  /** A call without a deadline of its own also gets the time to replicate large values. */
  #transferMs(ops: readonly Op[]): number {
    if (this.#received.leftMs !== undefined) return 0;
    let bytes = 0;
    for (const { value } of ops) bytes += value.length;
    return transferMs(bytes);
  }

  /** Runs the ops and charges their results. Reads run again if their results had no room. */
  #runCharged(
    ops: readonly Op[],
    options: OpRunOptions,
    reservedBytes = 0,
  ): Promise<readonly SettledOp[]> {
    const isRepeatable = ops.every(onlyReads);
    this.hasWritten ||= !isRepeatable;
    const output = (): CallOutput | undefined => this.#openOutput();
    const terms = { output, isRepeatable, values: this.#values, reservedBytes };
    const results = new RunResults(ops, terms);
    return this.#node.sessions.run(this.origin, ops, options, results).then((settled) => {
      const { wantedBytes } = results;
      if (wantedBytes === 0) return settled;
      const repeat = () => this.#runCharged(ops, options, wantedBytes);
      return this.#output!.room(this.#deadlineMs).then(repeat);
    });
  }

  #openOutput(): CallOutput | undefined {
    if (this.#output !== undefined) return this.#output;
    const { output, reporters } = this.#node;
    const stream = this.#received.responseStream?.();
    const onDrop = (): void => reporters?.rejected('slowReader');
    this.#output = stream && new CallOutput(output, this.origin, stream, onDrop);
    return this.#output;
  }

  async #runInTurn(
    runs: readonly (readonly Op[])[],
    options: OpRunOptions,
  ): Promise<readonly SettledOp[]> {
    const settled: SettledOp[] = [];
    for (const slice of runs) {
      settled.push(...(await laterSlice(slice, settled, () => this.#runCharged(slice, options))));
    }
    return settled;
  }

  /**
   * For a call that submits any number of ops over time. A call that has no deadline of its own
   * gets `waitMs` more than the default, up to the maximum.
   */
  inSteps(waitMs = 0): {
    run(op: Op): Promise<SettledOp>;
    remainingMs: number;
  } {
    const spareMs = Math.max(0, this.#node.limits.callDeadlineMsMax - this.#remainingMs);
    const extraMs = this.#received.leftMs === undefined ? Math.min(waitMs, spareMs) : 0;
    const deadlineMs = this.#deadlineMs + extraMs;
    const cancellation = this.#cancellation;
    const run = async (op: Op): Promise<SettledOp> => {
      if (cancellation.isCancelled) throw rejectedCall('ABORTED', 'the caller cancelled');
      let abort: (() => void) | undefined;
      const [settled] = await this.#runCharged([op], {
        deadlineMs: deadlineMs + this.#transferMs([op]),
        isStale: false,
        trace: this.#trace,
        onCancelled: (listener) => {
          abort = listener;
          cancellation.add(listener);
        },
      });
      if (abort !== undefined) cancellation.remove(abort);
      return settled!;
    };
    return { run, remainingMs: this.#remainingMs + extraMs };
  }

  /**
   * Like `run`, but limits the total size of the values that reads return, and separately that of
   * the previous values that writes return. The ops beyond the limit fail. A caller that
   * accepts a large response is limited only by this node's memory.
   */
  runWithin(
    ops: readonly Op[],
    answerBytesMax: number,
    isStale = false,
  ): Promise<readonly SettledOp[]> {
    const largeBytes = Math.floor(this.#node.limits.untakenBytesMax * LARGE_RESPONSE_PART);
    const bytesMax = Math.max(answerBytesMax, this.#received.acceptsLargeResponse ? largeBytes : 0);
    this.#values = { bytesMax, usedBytes: 0 };
    const limits = this.#node.calls.hello()?.limits;
    const { valueBytesMax = VALUE_BYTES_MAX_DEFAULT } = limits ?? {};
    const run = (slice: readonly Op[]): Promise<readonly SettledOp[]> => this.#run(slice, isStale);
    const sizes = { bytesMax, usualBytesMax: answerBytesMax, valueBytesMax };
    const runAll: typeof run = (all) => runWithin(run, all, sizes);
    return this.idempotent?.runOps(ops, runAll) ?? runAll(ops);
  }

  /** Sends an admin call to the host, which forwards it to the leader. Throws on rejection. */
  async send<Result extends AdminResponse['result']>(
    call: AdminCall,
    expected: Result,
  ): Promise<AdminResponseOf<Result>> {
    const { calls } = this.#node;
    if (calls.hello() === undefined) throw new CallError(notInCluster(calls));
    const { origin, remainingMs, signal } = this.requester();
    const response = await new Promise<AdminResponse>((resolve) => {
      calls.admin(call, origin, remainingMs, resolve, signal);
    });
    return expectResponse(response, expected);
  }

  /** The caller's origin, deadline and abort signal, for code that calls the host directly. */
  requester(): Requester {
    return { origin: this.origin, remainingMs: this.#remainingMs, signal: this.abortSignal() };
  }

  /** Returns this node's status. Throws if the caller lacks permission to view it. */
  status(): ReturnType<Calls['status']> {
    const { calls } = this.#node;
    throwRejection(calls.checkView(this.origin, 'status'));
    return calls.status(this.origin);
  }
}

/**
 * Runs one of several slices of a call's ops. Once earlier ops have run, a rejection fails only the
 * slice's ops, because a failure of the whole call would say that nothing was written.
 */
async function laterSlice(
  slice: readonly Op[],
  earlier: readonly SettledOp[],
  run: () => Promise<readonly SettledOp[]>,
): Promise<readonly SettledOp[]> {
  try {
    return await run();
  } catch (thrown) {
    const failure = failureOf(thrown);
    if (earlier.length === 0 || failure === undefined) throw thrown;
    const code = failure.code === 'RESOURCE_EXHAUSTED' ? failure.code : 'UNAVAILABLE';
    const error = new CasheError(code, failure.message, { outcome: failure.outcome });
    return slice.map(() => ({ kind: 'failed', error }));
  }
}

interface NodeDispatcherOptions extends Omit<DispatcherOptions, 'sessions' | 'load'> {
  readonly limits: CallLimits & SessionLimits;
}

export function createDispatcher(options: NodeDispatcherOptions): Dispatcher {
  const { calls, limits, reporters: rejections } = options;
  const load = new Quotas('opBytes', () => limits.totalBytesMax);
  const stalls = stallsOf(options);
  const sessions = createProxySessions({ calls, limits, load, rejections, stalls });
  return new Dispatcher({ ...options, load, sessions, stalls });
}

async function pollAllSockets({ io }: Pick<DispatcherOptions, 'io'>): Promise<void> {
  await io?.pollSockets();
  await pollSockets();
}

/** A shorter stall leaves a client three quarters of the keys' TTL for its retries. */
function stallsOf(options: Pick<DispatcherOptions, 'io' | 'limits'>): Stalls {
  return new Stalls(
    () => options.limits.idempotencyTtlMs / 4,
    () => pollAllSockets(options),
  );
}

/** The part of the budget for unsent responses that the values of one large response may take. */
const LARGE_RESPONSE_PART = 1 / 2;
/** Reserving the largest possible value would leave room for only one write in a response. */
const RESERVED_BYTES_MAX = 1024 * 1024;

interface ResponseLimits {
  /** Limit on the total size of the values in the response. The first value always fits. */
  readonly bytesMax: number;
  /** Beyond this size the writes run one at a time, so that only one value can exceed the limit. */
  readonly usualBytesMax: number;
  /** Maximum size of one value. */
  readonly valueBytesMax: number;
}

/**
 * Limits the response size of calls whose writes return the previous value. A previous value cannot
 * be fetched again after the write, so each such write runs only while the response still has room
 * for a maximum-size value, or for RESERVED_BYTES_MAX if that is less.
 *
 * Returns one result per op, in order. `run` is called with consecutive slices of `ops`.
 */
async function runWithin(
  run: (ops: readonly Op[]) => Promise<readonly SettledOp[]>,
  ops: readonly Op[],
  { bytesMax, usualBytesMax, valueBytesMax }: ResponseLimits,
): Promise<readonly SettledOp[]> {
  if (!ops.some(({ returnPrevious }) => returnPrevious)) return run(ops);
  const reservedBytes = RESULT_BYTES + Math.min(valueBytesMax, RESERVED_BYTES_MAX);
  const settled: SettledOp[] = [];
  let bytes = 0;
  while (settled.length < ops.length) {
    const fitting = Math.floor((usualBytesMax - bytes) / reservedBytes);
    const hasRoom = bytes === 0 || bytes + reservedBytes <= bytesMax;
    const end = endOfSlice(ops, settled.length, hasRoom ? Math.max(1, fitting) : 0);
    if (end === settled.length) {
      settled.push({ kind: 'failed', error: responseLimitError(ops[end]?.key, bytesMax) });
      continue;
    }
    const slice = ops.slice(settled.length, end);
    const done = await laterSlice(slice, settled, () => run(slice));
    for (const op of done) {
      if (op.kind !== 'written' || op.previous === undefined) continue;
      bytes += RESULT_BYTES + op.previous.value.length;
    }
    settled.push(...done);
  }
  return settled;
}

/**
 * Returns the end of the longest slice from `start` with at most `valuesMax` returnPrevious ops.
 */
function endOfSlice(ops: readonly Op[], start: number, valuesMax: number): number {
  let left = valuesMax;
  for (let at = start; at < ops.length; at++) {
    if (ops[at]?.returnPrevious && left-- <= 0) return at;
  }
  return ops.length;
}

function responseLimitError(key: string | undefined, bytes: number): CasheError {
  const message = `previous values could exceed the ${bytes}-byte response limit; send fewer ops`;
  return new OpLimitError('RESPONSE_TOO_LARGE', message, key);
}
