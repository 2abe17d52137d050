/**
 * What all surfaces of a node have in common. A surface reads a request from its wire, lets the
 * front serve it, and writes down the answer or the failure: who calls, how many may, for how long,
 * what is measured and how the host is asked is decided here, once.
 */
import type { CallTrace } from '@cashe/client/core';
import { type Op, type OpKind, type Origin, VALUE_BYTES_MAX_DEFAULT } from '@cashe/codec';
import {
  type AdminCall,
  type AdminResponse,
  type Calls,
  Quotas,
  type Requester,
} from '@cashe/host';
import { realClock } from '../../real-time.js';
import type { Frontend, Reporters } from '../../telemetry/metrics/reporters.js';
import type { Tracing } from '../../telemetry/tracing/tracing.js';
import { type AdminResponseOf, expectResponse, throwRejection } from './admin-calls.js';
import type { Authenticator } from './authenticate.js';
import { CallError, type CallFailure, failureOf, notInCluster, refused } from './failure.js';
import type { CallLimits, SessionLimits } from './limits.js';
import { type OpenCall, OpenCalls } from './open-calls.js';
import { piecesOf, type SettledOp } from './ops.js';
import { createOwnSessions, type OpRunOptions, type ProxySessions } from './proxy-sessions.js';
import { runWithin } from './response-size.js';

/** Calls for keys, questions about the cluster, and changes of it, which wait for catch-up. */
type Kind = 'keys' | 'question' | 'change';

/** Calls without a session of their own that are no single op, as metrics and traces name them. */
const kinds = {
  getMany: 'keys',
  setMany: 'keys',
  deleteMany: 'keys',
  batch: 'keys',
  health: 'question',
  status: 'question',
  listMembers: 'question',
  getAccess: 'question',
  getSettings: 'question',
  configureNode: 'question',
  addMember: 'change',
  removeMember: 'change',
  readmitMember: 'change',
  cordonMember: 'change',
  uncordonMember: 'change',
  moveReplica: 'change',
  splitGroup: 'change',
  transferLeadership: 'change',
  setAccess: 'change',
  changeSettings: 'change',
} as const;

export type Verb = OpKind | keyof typeof kinds;

/** A call as its surface has read it. */
interface ReceivedCall {
  readonly verb: Verb;
  readonly origin: Origin;
  /** Time until the caller gives up; undefined: it does not say. */
  readonly leftMs: number | undefined;
  /** The caller's trace context, if it sent one. */
  readonly traceparent: unknown;
  /** Calls back once if the caller goes away before the answer. */
  readonly onCancelled: (listener: () => void) => void;
}

interface DispatcherOptions {
  readonly calls: Calls;
  /** Read anew at each call: they may change while the node runs. */
  readonly limits: CallLimits;
  readonly authenticator: Authenticator;
  readonly sessions: Pick<ProxySessions, 'run' | 'close'>;
  /** Bytes of ops in flight over all Session streams, the node's own among them. */
  readonly load: Quotas;
  readonly reporters?: Reporters | undefined;
  readonly tracing?: Tracing | undefined;
}

export class Dispatcher {
  readonly calls: Calls;
  readonly authenticator: Authenticator;
  readonly load: Quotas;
  /** What watchers have not taken. */
  readonly untaken: Quotas;
  readonly reporters: Reporters | undefined;
  readonly tracing: Tracing | undefined;
  readonly #options: DispatcherOptions;
  readonly #quotas: Quotas;
  readonly #open = new OpenCalls();
  #idleListener: (() => void) | undefined;

  constructor(options: DispatcherOptions) {
    this.#options = options;
    this.calls = options.calls;
    this.authenticator = options.authenticator;
    this.load = options.load;
    this.reporters = options.reporters;
    this.tracing = options.tracing;
    this.untaken = new Quotas('untakenBytes', () => options.limits.untakenBytesMax);
    this.#quotas = new Quotas('unaryCalls', () => options.limits.unaryCallsMax);
  }

  /** Calls without an answer. */
  get openCount(): number {
    return this.#open.size;
  }

  /** Rejects with what the call failed with: `failureOf` reads it. */
  async serve<Reply>(
    surface: Frontend,
    received: ReceivedCall,
    work: (call: ServedCall) => Promise<Reply>,
  ): Promise<Reply> {
    const { verb, origin, leftMs, traceparent } = received;
    if (!this.#quotas.take(origin, 1)) {
      this.reporters?.refused('calls');
      throw refused('RESOURCE_EXHAUSTED', `${this.#quotas.refusal}: wait, or use another node`);
    }
    const startedMs = realClock.nowMs();
    const span = this.tracing?.received(`${surface}.${verb}`, traceparent, {});
    const { calls, sessions } = this.#options;
    const remainingMs = this.#remainingMs(
      verb in kinds ? kinds[verb as keyof typeof kinds] : 'keys',
      leftMs,
    );
    const call = new ServedCall(received, remainingMs, span, { calls, sessions });
    let open: OpenCall | undefined;
    let code = 'OK';
    try {
      return await new Promise<Reply>((resolve, reject) => {
        open = this.#open.add(reject);
        work(call).then(resolve, reject);
      });
    } catch (error) {
      code = failureOf(error)?.code ?? 'INTERNAL';
      throw error;
    } finally {
      if (open !== undefined) this.#open.remove(open);
      this.#quotas.give(origin, 1);
      span?.end(code);
      this.reporters?.calls(surface).answered(verb, code, realClock.nowMs() - startedMs);
      this.#maybeIdle();
    }
  }

  /** Calls back once no call is in flight. */
  onIdle(listener: () => void): void {
    this.#idleListener = listener;
    this.#maybeIdle();
  }

  /** Ends every call in flight; what it did or still does is left to `failure` to say. */
  endAll(failure: CallFailure): void {
    for (const { reject } of this.#open.all) reject(new CallError(failure));
  }

  /** Gives back the sessions of calls that brought none; further calls are refused. */
  close(): Promise<void> {
    return this.#options.sessions.close();
  }

  #maybeIdle(): void {
    if (this.#open.size > 0) return;
    const listener = this.#idleListener;
    this.#idleListener = undefined;
    listener?.();
  }

  /** Until the answer must leave, so that it arrives while the caller waits. */
  #remainingMs(kind: Kind, leftMs: number | undefined): number {
    const { limits } = this.#options;
    if (leftMs === undefined) {
      return kind === 'change' ? limits.adminDeadlineMs : limits.callDeadlineMs;
    }
    // Half of a very short time stays for the work.
    const marginMs = Math.min(limits.deadlineMarginMs, leftMs / 2);
    const mostMs = kind === 'keys' ? limits.callDeadlineMsMax : limits.adminDeadlineMsMax;
    return Math.max(0, Math.min(Math.floor(leftMs - marginMs), mostMs));
  }
}

/** A call while it is served: who asks, and what the node can do for them. */
export class ServedCall {
  readonly origin: Origin;
  readonly #received: ReceivedCall;
  /** As the call began. */
  readonly #remainingMs: number;
  readonly #deadlineMs: number;
  readonly #trace: CallTrace | undefined;
  readonly #node: Pick<DispatcherOptions, 'calls' | 'sessions'>;

  constructor(
    received: ReceivedCall,
    remainingMs: number,
    trace: CallTrace | undefined,
    node: Pick<DispatcherOptions, 'calls' | 'sessions'>,
  ) {
    this.origin = received.origin;
    this.#received = received;
    this.#remainingMs = remainingMs;
    this.#deadlineMs = realClock.nowMs() + remainingMs;
    this.#trace = trace;
    this.#node = node;
  }

  /**
   * Runs the ops in the node's own session of the caller (R30); one outcome each, in order. A
   * refusal may be thrown at once.
   */
  run(ops: readonly Op[], isStale = false): Promise<readonly SettledOp[]> {
    const { onCancelled } = this.#received;
    const options = { deadlineMs: this.#deadlineMs, isStale, trace: this.#trace, onCancelled };
    const pieces = piecesOf(ops);
    if (pieces.length === 1) return this.#node.sessions.run(this.origin, ops, options);
    return this.#runInTurn(pieces, options);
  }

  async #runInTurn(
    pieces: readonly (readonly Op[])[],
    options: OpRunOptions,
  ): Promise<readonly SettledOp[]> {
    const settled: SettledOp[] = [];
    for (const piece of pieces) {
      settled.push(...(await this.#node.sessions.run(this.origin, piece, options)));
    }
    return settled;
  }

  /** As `run`, for an answer with so many bytes of values at most. */
  runWithin(
    ops: readonly Op[],
    answerBytesMax: number,
    isStale = false,
  ): Promise<readonly SettledOp[]> {
    const limits = this.#node.calls.hello()?.limits;
    const { valueBytesMax = VALUE_BYTES_MAX_DEFAULT } = limits ?? {};
    const run = (piece: readonly Op[]): Promise<readonly SettledOp[]> => this.run(piece, isStale);
    return runWithin(run, ops, { answerBytesMax, valueBytesMax });
  }

  /** Asks the host, which forwards to the leader; a refusal is thrown with its reason. */
  async ask<Result extends AdminResponse['result']>(
    call: AdminCall,
    expected: Result,
  ): Promise<AdminResponseOf<Result>> {
    const { calls } = this.#node;
    if (calls.hello() === undefined) throw new CallError(notInCluster(calls));
    const { origin, remainingMs, signal } = this.requester();
    const answer = await new Promise<AdminResponse>((resolve) => {
      calls.admin(call, origin, remainingMs, resolve, signal);
    });
    return expectResponse(answer, expected);
  }

  /** The caller, for what asks the host itself. */
  requester(): Requester {
    const caller = new AbortController();
    this.#received.onCancelled(() => caller.abort());
    return { origin: this.origin, remainingMs: this.#remainingMs, signal: caller.signal };
  }

  /** What this node knows of itself and the cluster, if the caller may see it. */
  status(): ReturnType<Calls['status']> {
    const { calls } = this.#node;
    throwRejection(calls.checkView(this.origin, 'status'));
    return calls.status();
  }
}

interface NodeDispatcherOptions extends Omit<DispatcherOptions, 'sessions' | 'load'> {
  readonly limits: CallLimits & SessionLimits;
}

export function createDispatcher(options: NodeDispatcherOptions): Dispatcher {
  const { calls, limits, reporters: rejections } = options;
  const load = new Quotas('opBytes', () => limits.totalBytesMax);
  const sessions = createOwnSessions({ calls, limits, load, rejections });
  return new Dispatcher({ ...options, load, sessions });
}
