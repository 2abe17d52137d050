/**
 * Proxy sessions: the node runs sessionless calls (unary gRPC and REST) in sessions of its own,
 * each driven by an SDK core, to execute them exactly once. A session has a single owner, so
 * different principals never share a batch, sequence or retry.
 * Reads need no session, and use a core only if the local replica declines them.
 */

import {
  Code,
  isWrite,
  type Op,
  type OpPayload,
  type Origin,
  opRule,
  type ReadResult,
} from '@cashe/codec';
import {
  type Caller,
  type CallTrace,
  type Core,
  createCore,
  describeResponse,
  errorCodeOf,
} from '@cashe/engine';
import { CasheError, coreDefaults } from '@cashe/engine/api';
import { CallError, rejectedCall, type SettledOp } from '@cashe/engine/handlers';
import type { OpRunOptions } from '@cashe/frontend';
import { realClock } from '@cashe/frontend/system';
import { Quotas, readLocally } from '@cashe/host';
import type { CallLimits, SessionLimits } from '../../config/call-limits.js';
import type { RejectionReporter } from '../../net/rejections.js';
import { realRandom, realScheduler } from '../../system/real-time.js';
import { notInCluster, overQuota } from './failure.js';
import { localConnector } from './local-link.js';
import { ReadCoalescer } from './read-coalescer.js';
import { RunResults } from './run-results.js';
import type { SessionCalls } from './session-stream.js';
import type { Stalls } from './stalls.js';

type ProxySessionLimits = Pick<CallLimits, 'ownSessionPrincipalsMax'> &
  Partial<Pick<SessionLimits, 'totalBytesMax'>>;

/** What a call consists of: only reads, key-value writes, or commands that write. */
type CallKind = 'reads' | 'writes' | 'commands';

const CALL_BYTES_MIN = 16 * 1024 * 1024;

/**
 * Bytes charged per op on top of its value, chosen so that the byte quota also keeps the number of
 * queued ops within waitingOpsMax.
 */
const OP_BYTES = Math.ceil(coreDefaults.waitingBytesMax / coreDefaults.waitingOpsMax);

interface ProxySessionsOptions {
  readonly calls: SessionCalls;
  readonly limits: ProxySessionLimits;
  readonly createCore: (principal: string) => Core;
  readonly rejections: RejectionReporter | undefined;
}

export class ProxySessions {
  readonly #options: ProxySessionsOptions;
  readonly #pools: Readonly<Record<CallKind, CorePool>>;
  /**
   * Quota for the bytes of in-flight calls. It keeps one caller from filling the op queue that all
   * callers with the same principal share.
   */
  readonly #callBytes = new Quotas('callBytes', () => {
    // Each call is held twice, as its ops and in a batch, and shares the limit with streams.
    const { totalBytesMax = Number.POSITIVE_INFINITY } = this.#options.limits;
    return Math.min(coreDefaults.waitingBytesMax, Math.max(CALL_BYTES_MIN, totalBytesMax / 4));
  });
  readonly #coalescer = new ReadCoalescer(realScheduler);
  #closed: Promise<void> | undefined;

  constructor(options: ProxySessionsOptions) {
    this.#options = options;
    this.#pools = {
      reads: new CorePool(options),
      writes: new CorePool(options),
      commands: new CorePool(options),
    };
  }

  /**
   * Returns the principal's SDK core. Submit ops to it synchronously, because an idle core can be
   * evicted later. Throws CallError if the node is stopping or not in a cluster yet, or if all
   * `ownSessionPrincipalsMax` cores are busy.
   *
   * A core keeps its calls in order, but these come from unrelated clients. Each kind has its own
   * core, so that reads wait for no writes, and commands do not take turns with key-value writes.
   */
  core(principal: string, kind: CallKind = 'writes'): Core {
    this.#requireServing();
    return this.#pools[kind].of(principal);
  }

  #requireServing(): void {
    const { calls } = this.#options;
    if (this.#closed !== undefined)
      throw rejectedCall('UNAVAILABLE', 'this node is stopping; use another one');
    if (calls.hello() === undefined) throw new CallError(notInCluster(calls));
  }

  /**
   * Runs a call's ops. If they only read, the local replica gets the first try. Throws like `core`,
   * or if over the caller's quota.
   */
  run(
    origin: Origin,
    ops: readonly Op[],
    options: OpRunOptions,
    results: RunResults = new RunResults(ops),
  ): Promise<readonly SettledOp[]> {
    const isReadOnly = ops.every(onlyReads);
    if (!isReadOnly || options.isStale) {
      return this.#submit(origin, ops, options, results, isReadOnly);
    }
    this.#requireServing();
    return this.#readLocally(origin, ops, options, results).then((isServed) =>
      isServed ? results.settled : this.#submit(origin, ops, options, results, true),
    );
  }

  /** Resolves to false if the local replica declines the read. */
  #readLocally(
    origin: Origin,
    ops: readonly Op[],
    { deadlineMs, trace }: OpRunOptions,
    results: RunResults,
  ): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const done = (served: readonly ReadResult[] | undefined): void => {
        if (served) results.addAll(served.map((result, at) => settledRead(result, ops[at]!.key)));
        resolve(served !== undefined);
      };
      this.#coalescer.start(origin, () => {
        const remainingMs = deadlineMs - realClock.nowMs();
        const read = { origin, remainingMs, traceparent: trace?.traceparent, done };
        try {
          readLocally(this.#options.calls, ops, read);
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  #submit(
    origin: Origin,
    ops: readonly Op[],
    options: OpRunOptions,
    results: RunResults,
    isReadOnly: boolean,
  ): Promise<readonly SettledOp[]> {
    const kind = isReadOnly ? 'reads' : ops[0]?.kind === 'execute' ? 'commands' : 'writes';
    const core = this.core(origin.principal, kind);
    const bytes = ops.reduce(
      (sum, op) => sum + OP_BYTES + this.#callBytes.chargeFor(op.value.length),
      0,
    );
    if (!this.#callBytes.take(origin, bytes)) {
      this.#options.rejections?.rejected('bytesInFlight');
      throw overQuota(this.#callBytes.rejection);
    }
    return runOps(core, ops, options, results).finally(() => this.#callBytes.give(origin, bytes));
  }

  /**
   * Closes all sessions. In-flight ops get until the SDK's close timeout to finish and then fail.
   */
  close(): Promise<void> {
    this.#closed ??= this.#closeAll();
    return this.#closed;
  }

  async #closeAll(): Promise<void> {
    const cores = Object.values(this.#pools).flatMap((pool) => pool.takeAll());
    await Promise.all(cores.map((core) => new Promise<void>((resolve) => core.close(resolve))));
  }
}

/** A `clear` is sent as a read, but the SDK core then deletes the keys that it found. */
export function onlyReads({ kind }: Op): boolean {
  return !isWrite(kind) && !opRule(kind).isRemoval;
}

function settledRead(result: ReadResult, key: string): SettledOp {
  const { code, message } = result;
  if (code === Code.UNSPECIFIED || code === Code.OK) return { kind: 'read', result, ageMs: 0 };
  const details = { outcome: 'notCommitted', key } as const;
  const error = new CasheError(errorCodeOf(code), describeResponse(code, message), details);
  return { kind: 'failed', error };
}

/** One SDK core per principal, for at most `ownSessionPrincipalsMax` of them. */
class CorePool {
  readonly #options: ProxySessionsOptions;
  /** In LRU order, with the most recent last. */
  readonly #cores = new Map<string, Core>();
  /** Evicted SDK cores that are still closing their sessions; at most ownSessionPrincipalsMax. */
  readonly #closing = new Set<Core>();
  #lastPrincipal = '';
  #lastCore: Core | undefined;

  constructor(options: ProxySessionsOptions) {
    this.#options = options;
  }

  of(principal: string): Core {
    if (this.#lastCore !== undefined && principal === this.#lastPrincipal) return this.#lastCore;
    const core = this.#cores.get(principal) ?? this.#create(principal);
    this.#cores.delete(principal);
    this.#cores.set(principal, core);
    this.#lastPrincipal = principal;
    this.#lastCore = core;
    return core;
  }

  #create(principal: string): Core {
    const { limits, createCore, rejections } = this.#options;
    if (this.#cores.size >= limits.ownSessionPrincipalsMax && !this.#evictIdle()) {
      rejections?.rejected('principals');
      const { ownSessionPrincipalsMax } = limits;
      throw rejectedCall(
        'RESOURCE_EXHAUSTED',
        `this node serves at most ${ownSessionPrincipalsMax} principals at a time; ` +
          'use the Session stream, another node, or wait',
      );
    }
    return createCore(principal);
  }

  /** Evicts the least recently used idle core; returns false if none can be evicted. */
  #evictIdle(): boolean {
    if (this.#closing.size >= this.#options.limits.ownSessionPrincipalsMax) return false;
    for (const [principal, core] of this.#cores) {
      if (core.status().openOps > 0) continue;
      this.#cores.delete(principal);
      if (core === this.#lastCore) this.#lastCore = undefined;
      this.#closing.add(core);
      core.close(() => this.#closing.delete(core));
      return true;
    }
    return false;
  }

  /** Empties the pool, and returns all its cores that have not closed yet. */
  takeAll(): Core[] {
    const cores = [...this.#cores.values(), ...this.#closing];
    this.#cores.clear();
    this.#lastCore = undefined;
    return cores;
  }
}

interface NodeSessionsOptions {
  readonly calls: SessionCalls;
  readonly limits: ProxySessionLimits & SessionLimits;
  readonly load: Quotas;
  readonly rejections?: RejectionReporter | undefined;
  readonly stalls?: Pick<Stalls, 'holdsSessions' | 'onReleased'>;
}

const HUNG = 'this node hung, and the write shares its batch with one whose client has left';

export function createProxySessions(options: NodeSessionsOptions): ProxySessions {
  const { calls, limits, load, rejections, stalls } = options;
  const scheduler = realScheduler;
  const connectorFor = (principal: string) =>
    localConnector({ calls, origin: { principal, address: '' }, limits, load, scheduler, stalls });
  return new ProxySessions({
    calls,
    limits,
    rejections,
    createCore: (principal) => {
      const connector = connectorFor(principal);
      const clock = { nowMs: () => calls.deadlineClockMs() };
      const ports = { clock, scheduler, random: realRandom, connector };
      const core = createCore(ports, {
        ...coreDefaults,
        endpoints: ['this node'],
        clientName: 'unary calls',
        linksMax: 1,
        // Do not delay ops to build larger batches: the calls come from unrelated clients.
        gatherMs: 0,
        // Keep the dead-connection timeout from firing: this in-process connection cannot fail
        // silently, and every batch gets a response by its deadline.
        silenceMs: limits.batchDeadlineMsMax * 2,
        silenceMaxMs: limits.batchDeadlineMsMax * 2,
      });
      const follow = (): void => {
        const groups = calls.hello()?.keyGroups;
        core.keyGroups.learn(groups?.routingText ?? '', groups?.hash);
      };
      core.onClosing(calls.onTopology(follow));
      if (stalls) core.onClosing(stalls.onReleased(() => core.dropAbandonedWrites(HUNG)));
      follow();
      return core;
    },
  });
}

/** Submits the ops to `core` and resolves to their results, in order, once all have settled. */
export function runOps(
  core: Core,
  ops: readonly Op[],
  options: OpRunOptions,
  results: RunResults = new RunResults(ops),
): Promise<readonly SettledOp[]> {
  if (ops.length === 0) return Promise.resolve([]);
  return new Promise((resolve) => {
    const caller = new OpsCaller(ops, options, results, resolve);
    const calls = ops.map((op, index) => core.submit(caller, op, index));
    results.abort = (index) => core.abort(calls[index]!, 'the result is not needed');
    options.onCancelled(() => {
      for (const call of calls) core.abort(call, 'the caller cancelled');
    });
  });
}

class OpsCaller implements Caller {
  readonly deadlineMs: number;
  readonly isStale: boolean;
  readonly trace: CallTrace | undefined;
  readonly onCommitted: (() => void) | undefined;
  readonly #ops: readonly Op[];
  #isUnordered: boolean | undefined;
  /** Unset at the end, because the core's queues keep settled calls while others wait. */
  #results: RunResults | undefined;
  #resolve: ((settled: readonly SettledOp[]) => void) | undefined;

  constructor(
    ops: readonly Op[],
    { deadlineMs, isStale, trace, onCommitted }: OpRunOptions,
    results: RunResults,
    resolve: (settled: readonly SettledOp[]) => void,
  ) {
    this.deadlineMs = deadlineMs;
    this.isStale = isStale;
    this.trace = trace;
    this.onCommitted = onCommitted;
    this.#ops = ops;
    this.#results = results;
    this.#resolve = resolve;
  }

  /** The session's other calls are concurrent, so only a repeated key has an order. */
  get isUnordered(): boolean {
    this.#isUnordered ??= new Set(this.#ops.map(({ key }) => key)).size === this.#ops.length;
    return this.#isUnordered;
  }

  onWritten(
    index: number,
    revision: number,
    found: boolean,
    isApplied: boolean,
    payload: OpPayload | undefined,
  ): void {
    const written = { kind: 'written', revision, found, isApplied } as const;
    this.#settle(index, payload === undefined ? written : { ...written, ...payloadOf(payload) });
  }

  onRead(index: number, result: ReadResult, ageMs: number): void {
    this.#settle(index, { kind: 'read', result, ageMs });
  }

  onPages(bytes: number): void {
    this.#results?.holdPages(bytes);
  }

  onFailed(index: number, error: CasheError): void {
    this.#settle(index, { kind: 'failed', error });
  }

  #settle(index: number, outcome: SettledOp): void {
    const results = this.#results;
    results?.add(index, outcome);
    if (results?.isComplete !== true) return;
    this.#resolve?.(results.settled);
    this.#results = undefined;
    this.#resolve = undefined;
  }
}

function payloadOf({ counted, previous, result }: OpPayload): OpPayload {
  if (previous !== undefined) return { previous };
  if (result !== undefined) return { result };
  return counted === undefined ? {} : { counted };
}
