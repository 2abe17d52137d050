/** Runs the calls of KV and of data.proto with a node's own handlers, on the client's core. */
import { CodecError, type OpPayload, type ReadResult } from '@cashe/codec';
import type { Conversion } from '../api/callers.js';
import { replyTo } from '../commands/commands.js';
import { type OptionTable, oneOf } from '../core/option-check.js';
import { type CommandCall, commandCalls, unitFrom } from '../handlers/command-calls.js';
import { invalidArgument } from '../handlers/failure.js';
import { isStale, type KvCall, kvCalls } from '../handlers/kv-calls.js';
import type { SettledOp } from '../handlers/ops.js';
import { PAGE_BYTES_DEFAULT } from '../handlers/typed/pages.js';
import { WAIT_MS_MAX, waitMsWithin } from '../handlers/waits.js';
import { optionTables } from '../options/known-options.js';
import type { CallOptions, ReadOptions } from '../options/options.js';
import { type ClientParts, grpcErrorOf, type LocalCall } from './local-call.js';
import { ownBuffer, type Rpc } from './rpc.js';
import type { Message } from './schema.js';

export function dataCallOf(rpc: Rpc, parts: ClientParts): LocalCall | undefined {
  const [, kv] = Object.entries(kvCalls).find(([name]) => rpc.name === `kv.${name}`) ?? [];
  if (kv !== undefined) return kvCallOf(rpc, kv, parts);
  const command = commandCalls.find(({ path }) => path === rpc.method.path);
  return command && commandCallOf(rpc, command, parts);
}

function kvCallOf(rpc: Rpc, kv: KvCall, { calls }: ClientParts): LocalCall {
  const rules = { ...optionTables.invalidateTag.rules, consistency: oneOf('stale') };
  const table: OptionTable = { ...optionTables.invalidateTag, name: rpc.name, rules };
  const responseOf = (build: () => object): object => {
    try {
      const response = build();
      return ArrayBuffer.isView(response) ? rpc.decode(response as Uint8Array) : response;
    } catch (error) {
      throw grpcErrorOf(error);
    }
  };
  if ('op' in kv) {
    const conversion = settling((settled) => responseOf(() => kv.response(settled)));
    return (given, options) => {
      const request = kv.needsBytes ? decoded(rpc, kv, given) : given;
      const op = kv.op(request);
      return calls.single(table, op.key, () => op, conversion, readOptionsOf(request, options));
    };
  }
  const conversion = settling((settled) => settled);
  return (request, options) => {
    const ops = kv.ops(request);
    return calls
      .many(table, () => ops, conversion, readOptionsOf(request, options))
      .then((settled) => responseOf(() => kv.response(settled, request, Infinity)));
  };
}

function commandCallOf(rpc: Rpc, command: CommandCall, parts: ClientParts): LocalCall {
  const fail = (error: unknown): never => {
    throw grpcErrorOf(error);
  };
  return (request, { signal, timeoutMs }) => {
    const { input, response } = command.begin(decoded(rpc, command, request));
    const waitMsMax = Math.min(WAIT_MS_MAX, waitMsWithin(timeoutMs ?? Infinity));
    const settings = { database: input.database, signal, timeoutMs, waitMsMax, name: rpc.name };
    return replyTo(parts.commands(), unitFrom(input), settings).then(
      (reply) => rpc.decode(response(reply, PAGE_BYTES_DEFAULT)),
      fail,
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

/** Gives an op's result the form that the handlers take, with bytes that the caller may keep. */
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
  // These are converted before the call returns.
  return result ? { result } : counted ? { counted } : {};
}
