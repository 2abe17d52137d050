/**
 * The node's own sessions (R30): calls that bring none, unary and REST, run in one per principal.
 * A session has one owner (R14), so callers with different names never share a batch, a sequence
 * or a retry. Made once per node, used by every surface that answers such calls.
 */
import {
  type Caller,
  type CallTrace,
  type CasheError,
  type Core,
  coreDefaults,
  createCore,
} from '@cashe/client/core';
import type { Op, OpPayload, Origin, ReadResult } from '@cashe/codec';
import { type Calls, Quotas } from '@cashe/host';
import { realClock, realRandom, realScheduler } from '../../real-time.js';
import type { RejectionReporter } from '../../telemetry/metrics/reporters.js';
import { CallError, notInCluster, refused } from './failure.js';
import type { CallLimits, SessionLimits } from './limits.js';
import { localConnector } from './local-link.js';
import type { SettledOp } from './ops.js';

type OwnSessionLimits = Pick<CallLimits, 'ownSessionPrincipalsMax'>;

/** What an op counts for beside its value: a core has room for so many (waitingOpsMax). */
const OP_BYTES = Math.ceil(coreDefaults.waitingBytesMax / coreDefaults.waitingOpsMax);

interface OwnSessionsOptions {
  readonly calls: Calls;
  readonly limits: OwnSessionLimits;
  readonly createCore: (principal: string) => Core;
  readonly rejections: RejectionReporter | undefined;
}

export class ProxySessions {
  readonly #options: OwnSessionsOptions;
  /** By principal, the one that called last at the end. */
  readonly #cores = new Map<string, Core>();
  /** Made room for others, and give their sessions back; as many as there may be open ones. */
  readonly #closing = new Set<Core>();
  /** So that no core is ever full, which all callers of its principal would suffer from. */
  readonly #callBytes = new Quotas('callBytes', () => coreDefaults.waitingBytesMax);
  #lastPrincipal = '';
  #lastCore: Core | undefined;
  #closed: Promise<void> | undefined;

  constructor(options: OwnSessionsOptions) {
    this.#options = options;
  }

  /**
   * The core to submit this principal's ops to, in this very turn: one without open ops may be
   * closed in a later one. Throws CallError while there is no cluster to have a session in, and
   * when all of the `ownSessionPrincipalsMax` cores are busy.
   */
  core(principal: string): Core {
    const { calls } = this.#options;
    if (this.#closed !== undefined)
      throw refused('UNAVAILABLE', 'this node is stopping; use another one');
    if (calls.hello() === undefined) throw new CallError(notInCluster(calls));
    if (this.#lastCore !== undefined && principal === this.#lastPrincipal) return this.#lastCore;
    const core = this.#cores.get(principal) ?? this.#create(principal);
    this.#cores.delete(principal);
    this.#cores.set(principal, core);
    this.#lastPrincipal = principal;
    this.#lastCore = core;
    return core;
  }

  /** Runs the ops of a call in the caller's session; throws as `core`, and beyond its share. */
  run(origin: Origin, ops: readonly Op[], options: OpRunOptions): Promise<readonly SettledOp[]> {
    const core = this.core(origin.principal);
    const bytes = ops.reduce((sum, op) => sum + OP_BYTES + op.value.length, 0);
    if (!this.#callBytes.take(origin, bytes)) {
      this.#options.rejections?.refused('bytesInFlight');
      const message = `${this.#callBytes.refusal}: wait, or use another node`;
      throw refused('RESOURCE_EXHAUSTED', message);
    }
    return runOps(core, ops, options).finally(() => this.#callBytes.give(origin, bytes));
  }

  /** Answers what is open and gives the sessions back; the cores' own time limit bounds it. */
  close(): Promise<void> {
    this.#closed ??= this.#closeAll();
    return this.#closed;
  }

  #create(principal: string): Core {
    const { limits, createCore, rejections } = this.#options;
    if (this.#cores.size >= limits.ownSessionPrincipalsMax && !this.#makeRoom()) {
      rejections?.refused('principals');
      const { ownSessionPrincipalsMax } = limits;
      throw refused(
        'RESOURCE_EXHAUSTED',
        `this node runs calls of ${ownSessionPrincipalsMax} principals at a time; ` +
          'use the Session stream, another node, or wait',
      );
    }
    return createCore(principal);
  }

  /** Closes the core that was idle for longest; false when none is. */
  #makeRoom(): boolean {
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

  async #closeAll(): Promise<void> {
    const cores = [...this.#cores.values(), ...this.#closing];
    this.#cores.clear();
    this.#lastCore = undefined;
    await Promise.all(cores.map((core) => new Promise<void>((resolve) => core.close(resolve))));
  }
}

interface NodeSessionsOptions {
  readonly calls: Calls;
  readonly limits: OwnSessionLimits & SessionLimits;
  readonly load: Quotas;
  readonly rejections?: RejectionReporter | undefined;
}

export function createOwnSessions(options: NodeSessionsOptions): ProxySessions {
  const { calls, limits, load, rejections } = options;
  const scheduler = realScheduler;
  const connectorFor = (principal: string) =>
    localConnector({ calls, origin: { principal, address: '' }, limits, load, scheduler });
  return new ProxySessions({
    calls,
    limits,
    rejections,
    createCore: (principal) => {
      const connector = connectorFor(principal);
      const ports = { clock: realClock, scheduler, random: realRandom, connector };
      return createCore(ports, {
        ...coreDefaults,
        endpoints: ['this node'],
        clientName: 'unary calls',
        linksMax: 1,
        // Its callers have nothing to do with each other.
        gatherMs: 0,
        // The host answers every batch by its deadline: this link is never silently dead.
        silenceMs: limits.batchDeadlineMsMax * 2,
        silenceMaxMs: limits.batchDeadlineMsMax * 2,
      });
    },
  });
}

export interface OpRunOptions {
  /** By the core's clock. */
  readonly deadlineMs: number;
  readonly isStale: boolean;
  readonly trace?: CallTrace | undefined;
  /** The caller went away: what is not numbered yet is given up (R15). */
  readonly onCancelled: (listener: () => void) => void;
}

/** Runs the ops through the node's own session; resolves once all are settled, in their order. */
export function runOps(
  core: Core,
  ops: readonly Op[],
  options: OpRunOptions,
): Promise<readonly SettledOp[]> {
  if (ops.length === 0) return Promise.resolve([]);
  return new Promise((resolve) => {
    const caller = new OpsCaller(ops.length, options, resolve);
    const calls = ops.map((op, index) => core.submit(caller, op, index));
    options.onCancelled(() => {
      for (const call of calls) core.abort(call, 'the caller cancelled');
    });
  });
}

class OpsCaller implements Caller {
  readonly deadlineMs: number;
  readonly isStale: boolean;
  readonly trace: CallTrace | undefined;
  readonly #settled: SettledOp[];
  readonly #resolve: (settled: readonly SettledOp[]) => void;
  #openCount: number;

  constructor(
    opCount: number,
    { deadlineMs, isStale, trace }: OpRunOptions,
    resolve: (settled: readonly SettledOp[]) => void,
  ) {
    this.deadlineMs = deadlineMs;
    this.isStale = isStale;
    this.trace = trace;
    this.#openCount = opCount;
    this.#settled = new Array<SettledOp>(opCount);
    this.#resolve = resolve;
  }

  onWritten(
    index: number,
    revision: number,
    found: boolean,
    isApplied: boolean,
    told: OpPayload | undefined,
  ): void {
    const written = { kind: 'written', revision, found, isApplied } as const;
    this.#settle(index, told === undefined ? written : { ...written, ...toldBy(told) });
  }

  onRead(index: number, result: ReadResult, ageMs: number): void {
    this.#settle(index, { kind: 'read', result, ageMs });
  }

  onFailed(index: number, error: CasheError): void {
    this.#settle(index, { kind: 'failed', error });
  }

  #settle(index: number, outcome: SettledOp): void {
    this.#settled[index] = outcome;
    this.#openCount -= 1;
    if (this.#openCount === 0) this.#resolve(this.#settled);
  }
}

function toldBy({ counted, previous, result }: OpPayload): OpPayload {
  if (previous !== undefined) return { previous };
  if (result !== undefined) return { result };
  return counted === undefined ? {} : { counted };
}
