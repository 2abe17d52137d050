/**
 * A call with `metadata`, `endpoint` or `retry: false` cannot share a batch, so it is sent as a
 * separate RPC. The client's core still tracks the call, and decides when it may be sent.
 */

import { type Op, opFor } from '@cashe/codec';
import { CasheError } from '@cashe/engine/api';
import type { LimitReason } from '@cashe/engine/handlers';
import { CasheGrpcError, type GrpcErrorReason, RpcError } from '../calls/rpc/error.js';
import { headersOf } from '../calls/rpc/metadata.js';
import type { GrpcCallOptions, RpcOptions } from '../calls/rpc/types.js';
import { infoOf } from '../commands/command-info.js';
import { writesOf } from '../commands/unit-runner.js';
import { type Work, workIn } from './data-calls.js';
import { type ClientParts, grpcErrorOf, type LocalCall } from './local-call.js';
import { remoteUnary } from './remote-calls.js';
import type { Rpc } from './rpc.js';
import type { Message, Method } from './schema.js';
import { CoreTurn } from './turn.js';

/** `local` is the batched form of the unary RPC, if it has one. */
export function loneCallOf(
  rpc: Rpc,
  parts: ClientParts,
  local: LocalCall | undefined,
): (request: Message, options: GrpcCallOptions) => Promise<object> {
  const { ownWrites, rpcs } = parts;
  const { emulate } = rpcs;
  const { method } = rpc;
  if (local !== undefined && emulate !== undefined) {
    return (request, options) => {
      const { signal, timeoutMs } = options;
      const run = () => local(request, { signal, timeoutMs });
      return emulate(method, rpc.encode(request), options, run);
    };
  }
  const workOf = workIn(rpc);
  return (request, options) => {
    const work = workOf?.(request);
    const send = (): Promise<object> => {
      if (local === undefined) return remoteUnary(rpc, parts, request, options);
      const sent = sendInTurn(rpc, parts, request, options, { work });
      return work === undefined ? sent : withLimitAdvice(sent, method, work);
    };
    if (method.effect === 'read') return send();
    ownWrites.onWrite?.();
    return work === undefined ? send() : ownWrites.around(writesIn(work), send);
  };
}

/**
 * Sends a separate RPC once the core's call order allows it. A call without `work`, such as a lock
 * call, is ordered only by its routing key.
 */
export async function sendInTurn(
  rpc: Rpc,
  parts: ClientParts,
  request: Message,
  options: GrpcCallOptions,
  { work, beganMs }: { readonly work?: Work | undefined; readonly beganMs?: number },
): Promise<object> {
  let turn: CoreTurn | undefined;
  const takeTurn: RpcOptions['takeTurn'] = (call, bytes, { key = '', waitMs }) => {
    if (turn !== undefined) return turn.forNextPage();
    const rejection = parts.core.rejection();
    if (rejection !== undefined && !('authorization' in headersOf(options.metadata))) {
      throw new CasheError(rejection.code, rejection.message, { outcome: 'notCommitted' });
    }
    const op = rpc.method.effect === 'read' ? opFor.has(key) : opFor.delete(key);
    const used = work ?? { ops: [op], isStale: false };
    turn = new CoreTurn(parts.core, { work: used, key, bytes, waits: Boolean(waitMs) }, call);
    return turn;
  };
  const inTurn: RpcOptions = { ...options, takeTurn };
  try {
    const response = await remoteUnary(rpc, parts, request, inTurn, beganMs);
    turn?.end();
    return response;
  } catch (error) {
    turn?.end(error);
    // Only the response was lost, and that of an invalidation is empty.
    const isInvalidation = work && 'ops' in work && work.ops[0]?.kind === 'invalidateTag';
    if (isInvalidation && error instanceof CasheError && error.outcome === 'committed') return {};
    throw withReason(grpcErrorOf(error));
  }
}

/** As in a batched call, an error without a reason from a node uses its code as the reason. */
function withReason(error: unknown): unknown {
  if (!(error instanceof CasheGrpcError) || error.reason !== undefined) return error;
  return new CasheGrpcError(error.code, error.message, error, error.code);
}

/** Describes the writes as ops, for the client's own caches. */
function writesIn(work: Work): readonly Op[] {
  if ('ops' in work) return work.ops;
  const writes = work.unit.commands.filter((args) => infoOf(args).isWrite(args));
  const isGlobal = writes.some((args) => infoOf(args).isGlobal);
  return writesOf({ ...work.unit, commands: writes }, isGlobal);
}

/**
 * A node holds an unbatched call in memory as a whole, and keeps a write's result for its
 * idempotency key. So such a call has limits that a batched call lacks.
 */
const OWN_LIMITS: ReadonlySet<GrpcErrorReason | undefined> = new Set<LimitReason>([
  'REQUEST_TOO_LARGE',
  'RESPONSE_TOO_LARGE',
  'QUEUE_FULL',
  'IDEMPOTENCY_MEMORY_FULL',
  'IDEMPOTENCY_RESULT_TOO_LARGE',
]);

const ADVICE =
  '. A batched call has no such limit: pass metadata to connect, and leave out endpoint and retry';

/** Adds the advice to the call's error, and to the statuses of its entries. */
async function withLimitAdvice(
  call: Promise<object>,
  { entryStatuses }: Method,
  work: Work,
): Promise<object> {
  try {
    const response = (await call) as Message;
    const entries = entryStatuses === undefined ? [] : response[entryStatuses];
    for (const entry of entries as { message: string; reason?: GrpcErrorReason }[]) {
      if (OWN_LIMITS.has(entry.reason)) entry.message += ADVICE;
    }
    return response;
  } catch (error) {
    if (!(error instanceof CasheGrpcError) || !isOwnLimit(error, work)) throw error;
    const message = error.message.replace(`${error.code}: `, '');
    throw new CasheGrpcError(error.code, message + ADVICE, error, error.reason);
  }
}

/** The client's own queue also limits batched calls, and a single op must fit a batch too. */
function isOwnLimit({ cause, reason }: CasheGrpcError, work: Work): boolean {
  if (reason === 'REQUEST_TOO_LARGE') return 'ops' in work && work.ops.length > 1;
  return cause instanceof RpcError && OWN_LIMITS.has(reason);
}
