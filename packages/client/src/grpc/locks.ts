/** Runs the unary RPCs of Locks on the client's core, with the same handlers that a node uses. */

import { type Op, opFor } from '@cashe/codec';
import { DELAY_MS_MAX, type OptionTable, realTimers } from '@cashe/engine/api';
import {
  acquireLock,
  type Contend,
  claimOf,
  getHolder,
  type LockCall,
  type LockClaim,
  type RunOp,
  registerKey,
  releaseLock,
  renewLock,
  type SettledOp,
  WAIT_MS_MAX,
  waitMsWithin,
} from '@cashe/engine/handlers';
import { type CallOptions, callRules, table, waits } from '../calls/options.js';
import { submitterOf } from '../locks/lock-client.js';
import { settling } from './data-calls.js';
import { type ClientParts, grpcErrorFor, type LocalCall } from './local-call.js';
import { sendInTurn } from './lone-calls.js';
import type { Rpc } from './rpc.js';
import type { Message } from './schema.js';

interface Request extends Message {
  readonly claim?: LockClaim;
  readonly token: number;
}

/** The principal that last acquired a lock, and so has proved that it has read permission too. */
interface Permitted {
  principal: string | undefined;
}

const asSettled = settling((settled) => settled);

/** What the handler of one call works with. */
interface Context {
  readonly rpc: Rpc;
  readonly parts: ClientParts;
  readonly steps: Steps;
  readonly permitted: Permitted;
}

type Handler = (request: Request, context: Context) => Promise<object>;

type ClaimHandler = (request: Request, call: LockCall, context: Context) => Promise<object>;

const handlers: Readonly<Record<string, Handler>> = {
  '/cashe.v1.Locks/Acquire': ofClaim(taking(acquireLock)),
  '/cashe.v1.Locks/Register': ofClaim(taking(registerKey)),
  '/cashe.v1.Locks/Renew': ofClaim(renewLock),
  '/cashe.v1.Locks/Release': ofClaim(releaseLock),
  '/cashe.v1.Locks/GetHolder': (request, { steps }) =>
    getHolder(request['key'] as string, steps.run),
};

export function lockCallOf(rpc: Rpc, parts: ClientParts): LocalCall | undefined {
  const { path, wait } = rpc.method;
  const handler = handlers[path];
  if (handler === undefined) return undefined;
  const table = stepTableOf(rpc);
  const permitted: Permitted = { principal: undefined };
  return async (request, options) => {
    try {
      const steps = new Steps(parts, table, options, wait ? Number(request[wait]) : 0);
      return await handler(request as Request, { rpc, parts, steps, permitted });
    } catch (error) {
      throw grpcErrorFor(rpc.keyIn(request), error);
    }
  };
}

function stepTableOf({ name }: Rpc): OptionTable {
  return table(name, callRules, waits);
}

function runStep(
  { calls, core }: ClientParts,
  table: OptionTable,
  op: Op,
  options: CallOptions,
): Promise<SettledOp> {
  return calls.single(table, op.key, () => op, asSettled, options, submitterOf(core, op));
}

/** A claim's id depends on the principal, which the nodes report when the client connects. */
function ofClaim(handle: ClaimHandler): Handler {
  return async (request, context) => {
    const { rpc, parts, steps } = context;
    const { core } = parts;
    const { run, elapsedMs, signal } = steps;
    if (core.principal() === undefined && !core.status().nodes.some(isReady)) {
      // This read waits for a connection, and fails as any call does without one.
      const settled = await run(opFor.has(claimOf(request.claim, '').key));
      if (settled.kind === 'failed' && core.principal() === undefined) throw settled.error;
    }
    const principal = core.principal();
    if (principal === undefined) {
      const options = { signal, timeoutMs: steps.leftMs() };
      return sendInTurn(rpc, parts, request, options, {
        beganMs: realTimers.nowMs() - elapsedMs(),
      });
    }
    return handle(request, { principal, run, elapsedMs }, context);
  };
}

function taking(take: typeof acquireLock): ClaimHandler {
  return async (request, call, { parts, steps, permitted }) => {
    const { waitQueues } = parts;
    const waitMs = Math.min(steps.waitMs, waitMsWithin(steps.leftMs()));
    const limits = { deadlineMs: waitQueues.time.nowMs() + waitMs, signal: steps.signal };
    const contend: Contend = (key, attempt) => waitQueues.contend(key, limits, attempt);
    const mayRead = (): boolean => permitted.principal === call.principal;
    const grant = await take(request, { ...call, mayRead }, contend);
    permitted.principal = call.principal;
    parts.onLockAcquired();
    return grant;
  };
}

function isReady({ state }: { readonly state: string }): boolean {
  return state === 'ready';
}

/** The ops of one call, which share its deadline. */
class Steps {
  readonly waitMs: number;
  readonly signal: AbortSignal | undefined;
  readonly #parts: ClientParts;
  readonly #table: OptionTable;
  readonly #beganMs: number;
  readonly #deadlineMs: number;
  /**
   * The call's original options, for its first op, so that an announced pause can extend a default
   * timeout.
   */
  #firstOptions: CallOptions | undefined;

  constructor(parts: ClientParts, table: OptionTable, options: CallOptions, waitMs: number) {
    this.#parts = parts;
    this.#table = table;
    this.#beganMs = parts.waitQueues.time.nowMs();
    this.waitMs = Math.min(waitMs, WAIT_MS_MAX);
    this.signal = options.signal;
    const { deadlineMs } = parts.calls.policy(options, undefined, table);
    this.#deadlineMs = deadlineMs + (options.timeoutMs === undefined ? this.waitMs : 0);
    if (waitMs === 0) this.#firstOptions = options;
  }

  readonly run: RunOp = (op) => {
    const options = this.#firstOptions ?? { signal: this.signal, timeoutMs: this.leftMs() };
    this.#firstOptions = undefined;
    return runStep(this.#parts, this.#table, op, options);
  };

  readonly elapsedMs = (): number => this.#parts.waitQueues.time.nowMs() - this.#beganMs;

  leftMs(): number {
    const leftMs = this.#deadlineMs - this.#parts.waitQueues.time.nowMs();
    return Math.min(Math.max(1, leftMs), DELAY_MS_MAX);
  }
}
