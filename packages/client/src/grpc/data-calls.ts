/**
 * Runs the RPCs of KV and data.proto on the client's core, with the same handlers that a node uses.
 */

import {
  CodecError,
  type CommandUnit,
  type Op,
  type OpPayload,
  type ReadResult,
} from '@cashe/codec';
import { type OptionTable, oneOf } from '@cashe/engine/api';
import {
  type CommandCall,
  commandCalls,
  invalidArgument,
  isStale,
  type KvCall,
  kvCalls,
  PAGE_BYTES_DEFAULT,
  type SettledOp,
  unitFrom,
  WAIT_MS_MAX,
  waitMsWithin,
} from '@cashe/engine/handlers';
import type { Conversion } from '../calls/callers.js';
import { type CallOptions, callRules, type ReadOptions, waits } from '../calls/options.js';
import { replyTo } from '../commands/commands.js';
import { PlaceOfPages } from '../keys/bulk-removal.js';
import { methods } from './gen/schema.js';
import { type ClientParts, grpcErrorFor, type LocalCall } from './local-call.js';
import { isTotal, nextTokenOf, type PageCall, totalOf } from './pages.js';
import { ownBuffer, type Rpc } from './rpc.js';
import type { Message } from './schema.js';

export function dataCallOf(rpc: Rpc, parts: ClientParts): LocalCall | undefined {
  const { kv, command } = handlersOf(rpc);
  return kv ? kvCallOf(rpc, kv, parts) : command && commandCallOf(rpc, command, parts);
}

/** What a request does, in the terms of the client's core. */
export type Work =
  | { readonly ops: readonly Op[]; readonly isStale: boolean }
  | { readonly unit: CommandUnit; readonly database: number };

/**
 * Returns a function that converts a request to `Work` and throws for an invalid request. Returns
 * undefined if the RPC is not a data call.
 */
export function workIn(rpc: Rpc): ((request: Message) => Work) | undefined {
  const { kv, command } = handlersOf(rpc);
  if (kv !== undefined) {
    return (given) => {
      const request = kv.needsBytes ? decoded(rpc, kv, given) : given;
      return { ops: 'op' in kv ? [kv.op(request)] : kv.ops(request), isStale: isStale(request) };
    };
  }
  if (command === undefined) return undefined;
  return (request) => {
    const { input } = command.begin(decoded(rpc, command, request));
    return { unit: unitFrom(input), database: input.database };
  };
}

function handlersOf({ method }: Rpc): { kv?: KvCall; command?: CommandCall } {
  const [, kv] =
    Object.entries(kvCalls).find(([name]) => methods['kv']![name]!.path === method.path) ?? [];
  const command = commandCalls.find(({ path }) => path === method.path);
  return kv ? { kv } : command ? { command } : {};
}

function kvCallOf(rpc: Rpc, kv: KvCall, { calls, core }: ClientParts): LocalCall {
  const rules = { ...callRules, consistency: oneOf('stale') };
  const table: OptionTable = { name: rpc.name, rules, example: waits };
  const responseOf = (build: () => object, key?: string): object => {
    try {
      const response = build();
      return ArrayBuffer.isView(response) ? rpc.decode(response as Uint8Array) : response;
    } catch (error) {
      throw grpcErrorFor(key, error);
    }
  };
  if ('op' in kv) {
    // An op's key can also be a prefix, a tag or one of a transaction's keys. So errors carry the
    // key only if the request has a field for a single key.
    const keyless = settling((settled) => responseOf(() => kv.response(settled)));
    const keyed = settling((settled) =>
      responseOf(
        () => kv.response(settled),
        settled.kind === 'failed' ? settled.error.key : undefined,
      ),
    );
    const one: LocalCall = (given, options) => {
      const request = kv.needsBytes ? decoded(rpc, kv, given) : given;
      const op = kv.op(request);
      const conversion = rpc.keyIn(given) === undefined ? keyless : keyed;
      return calls.single(table, op.key, () => op, conversion, readOptionsOf(request, options));
    };
    const { method } = rpc;
    const { paging } = method;
    if (paging?.total === undefined) return one;
    return (request, options) => {
      if (!isTotal(method, request)) return one(request, options);
      const place = new PlaceOfPages(core);
      const keeping = settling((settled) => {
        const page = responseOf(() => kv.response(settled)) as Message;
        if (method.effect !== 'read' && nextTokenOf(paging, page)) place.keep();
        return page;
      });
      const call: PageCall = (page) => {
        const op = kv.op(page);
        return calls.single(table, op.key, () => op, keeping, options, place);
      };
      return totalOf(method, call, request, options).finally(() => place.leave());
    };
  }
  const conversion = settling((settled) => settled);
  return (request, options) => {
    const ops = kv.ops(request);
    return calls
      .many(table, () => ops, conversion, readOptionsOf(request, options))
      .then((settled) => responseOf(() => kv.response(settled, request)));
  };
}

function commandCallOf(rpc: Rpc, command: CommandCall, parts: ClientParts): LocalCall {
  return (request, { signal, timeoutMs }) => {
    const { input, response } = command.begin(decoded(rpc, command, request));
    const waitMsMax = Math.min(WAIT_MS_MAX, waitMsWithin(timeoutMs ?? Infinity));
    const { database } = input;
    const settings = { database, signal, timeoutMs, waitMsMax, endsOnTime: true, name: rpc.name };
    return replyTo(parts.commands(), unitFrom(input), settings).then(
      (reply) => {
        try {
          return rpc.decode(response(reply, PAGE_BYTES_DEFAULT));
        } catch (error) {
          throw grpcErrorFor(rpc.keyIn(request), error);
        }
      },
      (error) => {
        throw grpcErrorFor(rpc.keyIn(request), error);
      },
    );
  };
}

export function decoded<Request>(
  rpc: Rpc,
  call: { decode(bytes: Uint8Array): Request },
  request: Message,
): Request {
  try {
    return call.decode(rpc.encode(request));
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    throw invalidArgument(`the request is malformed: ${error.message}`);
  }
}

function readOptionsOf(request: object, options: CallOptions): ReadOptions {
  return isStale(request) ? { ...options, consistency: 'stale' } : options;
}

/**
 * Converts an op's result to the SettledOp that the handlers take, with bytes that the caller may
 * keep.
 */
export function settling<T>(then: (settled: SettledOp) => T): Conversion<T> {
  return {
    written: (_key, revision, found, isApplied, payload) =>
      then({ kind: 'written', revision, found, isApplied, ...(payload && owned(payload)) }),
    read: (_key, result: ReadResult) =>
      then({ kind: 'read', result: { ...result, value: ownBuffer(result.value) }, ageMs: 0 }),
    failed: (error) => then({ kind: 'failed', error }),
  };
}

function owned({ counted, previous, result }: OpPayload): OpPayload {
  if (previous) return { previous: { ...previous, value: ownBuffer(previous.value) } };
  // These fields need no copy, because they are converted before the callback returns.
  return result ? { result } : counted ? { counted } : {};
}
