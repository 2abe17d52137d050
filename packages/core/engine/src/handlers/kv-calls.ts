/** The unary calls of the KV service that run as ops. */
import { Consistency, encodeTransactionResult, type Op, opFor } from '@cashe/codec';
import type * as messages from './gen/messages.js';
import * as requests from './gen/requests.js';
import * as results from './kv-results.js';
import {
  clearOf,
  countedOf,
  incrementOf,
  loadingGetOf,
  opOf,
  readOf,
  requireOpCount,
  type SettledOp,
  setOf,
  writtenOf,
} from './ops.js';
import { decodeTransactionRequest, transactionOpOf } from './transaction-request.js';
import { invalidationOp, transactionResultOf } from './transactions.js';

interface Decoding<Request> {
  /** Throws a CodecError. */
  decode(bytes: Uint8Array): Request;
  /**
   * Set if the decoded request differs in shape from its protobuf message. A client must then
   * encode the message and call `decode`; otherwise it can pass the message as it is.
   */
  readonly needsBytes?: true;
}

/** `op` and `response` throw if the call fails. `response` returns a message or its encoding. */
interface OneOp<Request> extends Decoding<Request> {
  op(request: Request): Op;
  response(settled: SettledOp | undefined): object;
}

interface ManyOps<Request> extends Decoding<Request> {
  ops(request: Request): Op[];
  response(settled: readonly SettledOp[], request: Request): object;
}

export type KvCall<Request = object> = OneOp<Request> | ManyOps<Request>;

const one = <Request>(call: OneOp<Request>): KvCall => call as KvCall;
const many = <Request>(call: ManyOps<Request>): KvCall => call as KvCall;

/** The result of a scan, count or clear is already the encoded response. */
const page = (settled: SettledOp | undefined): Uint8Array => readOf(settled).result.value;

type KvCallName =
  | ('get' | 'has' | 'ttl' | 'set' | 'delete' | 'touch' | 'getAndTouch' | 'increment')
  | ('getMany' | 'setMany' | 'deleteMany' | 'transaction' | 'invalidateTag')
  | ('scan' | 'count' | 'clear');

export const kvCalls: Readonly<Record<KvCallName, KvCall>> = {
  get: one({
    decode: requests.decodeGetRequest,
    op: (request) => getOf(request.key, request),
    response: (settled) => results.getResponse(readOf(settled).result),
  }),
  has: one({
    decode: requests.decodeHasRequest,
    op: ({ key }) => opFor.has(key),
    response: (settled): messages.HasResponse => ({ found: readOf(settled).result.found }),
  }),
  // TtlRequest has the fields of HasRequest, and GetAndTouchRequest those of TouchRequest.
  ttl: one({
    decode: requests.decodeHasRequest,
    op: ({ key }) => opFor.ttl(key),
    response: (settled): messages.TtlResponse => {
      const { found, ttlMs } = readOf(settled).result;
      return { found, ttlMs };
    },
  }),
  set: one({
    decode: requests.decodeSetRequest,
    op: (request) => setOf(request, ''),
    response: results.setResponse,
  }),
  delete: one({
    decode: requests.decodeDeleteRequest,
    op: (request) => opOf({ kind: 'delete', ...request }),
    response: results.deleteResponse,
  }),
  touch: one({
    decode: requests.decodeTouchRequest,
    op: ({ key, ttlMs, noTtl }) => opOf({ kind: 'touch', key, ttlMs, noTtl }),
    response: (settled): messages.TouchResponse => {
      const { found, revision } = writtenOf(settled);
      return { found, revision };
    },
  }),
  getAndTouch: one({
    decode: requests.decodeTouchRequest,
    op: ({ key, ttlMs, noTtl }) => opOf({ kind: 'getAndTouch', key, ttlMs, noTtl }),
    response: results.getAndTouchResponse,
  }),
  increment: one({
    decode: requests.decodeIncrementRequest,
    op: ({ key, step = {}, ttlMs, noTtl }) => incrementOf(key, step, { ttlMs, noTtl }),
    response: (settled) => results.encodeCounted(countedOf(settled)),
  }),
  getMany: many({
    decode: requests.decodeGetManyRequest,
    ops: (request) => {
      requireOpCount(request.keys.length, 'keys');
      return request.keys.map((key) => getOf(key, request));
    },
    response: (settled) => ({ results: results.getManyResults(settled) }),
  }),
  setMany: many({
    decode: requests.decodeSetManyRequest,
    ops: ({ entries }) => {
      requireOpCount(entries.length, 'entries');
      return entries.map((entry, index) => setOf(entry, `entry ${index}: `));
    },
    response: (settled) => ({ results: results.setManyResults(settled) }),
  }),
  deleteMany: many({
    decode: requests.decodeDeleteManyRequest,
    ops: ({ entries, keys }) => {
      requireOpCount(keys.length + entries.length, 'keys');
      return [
        ...keys.map((key) => opFor.delete(key)),
        ...entries.map((entry, index) =>
          opOf({ kind: 'delete', ...entry }, { prefix: `entry ${index}: ` }),
        ),
      ];
    },
    response: (settled, { keys }) => ({ results: results.deleteManyResults(settled, keys.length) }),
  }),
  transaction: one({
    decode: decodeTransactionRequest,
    needsBytes: true,
    op: transactionOpOf,
    response: (settled) => encodeTransactionResult(transactionResultOf(settled)),
  }),
  invalidateTag: one({
    decode: requests.decodeInvalidateTagRequest,
    op: ({ tag }) => invalidationOp(tag),
    response: (settled): messages.InvalidateTagResponse => {
      writtenOf(settled);
      return {};
    },
  }),
  scan: one({
    decode: requests.decodeScanRequest,
    op: ({ prefix, range }) => opFor.scan(prefix, range ?? {}),
    response: page,
  }),
  count: one({
    decode: requests.decodeCountRequest,
    op: ({ prefix, range }) => opFor.count(prefix, range ?? {}),
    response: page,
  }),
  clear: one({
    decode: requests.decodeClearRequest,
    op: ({ prefix, all, next }) => clearOf(prefix, all, next),
    response: page,
  }),
};

export function isStale({ consistency }: { readonly consistency?: number }): boolean {
  return consistency === Consistency.STALE;
}

function getOf(
  key: string,
  request: Omit<ReturnType<typeof requests.decodeGetRequest>, 'key'>,
): Op {
  const { load, loadTags } = request;
  if (!load && loadTags === undefined) return opFor.get(key);
  return loadingGetOf(key, loadTags?.names, isStale(request));
}
