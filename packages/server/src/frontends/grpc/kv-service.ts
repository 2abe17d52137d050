/**
 * The gRPC KV service. Each unary call runs as one or more ops in a proxy session, which the node
 * opens on the caller's behalf. The call therefore executes exactly once across leader changes, and
 * a principal's calls that arrive in the same event-loop iteration share a batch.
 */

import {
  clearOf,
  countedOf,
  decodeClearRequest,
  decodeDeleteManyRequest,
  decodeDeleteRequest,
  decodeGetManyRequest,
  decodeGetRequest,
  decodeInvalidateTagRequest,
  decodeScanRequest,
  decodeSetManyRequest,
  decodeSetRequest,
  incrementOf,
  invalidationOp,
  loadingGetOf,
  opOf,
  readOf,
  requireOpCount,
  transactionOp,
  transactionResultOf,
  writtenOf,
} from '@cashe/client/handlers';
import {
  Consistency,
  encodeTransactionResult,
  type Op,
  opFor,
  type Transaction,
  type TransactionResult,
} from '@cashe/codec';
import {
  type ClearRequest,
  ClearResponse,
  type CountRequest,
  CountResponse,
  type DeleteManyRequest,
  type DeleteManyResponse,
  type DeleteRequest,
  type DeleteResponse,
  type GetAndTouchRequest,
  type GetAndTouchResponse,
  type GetManyRequest,
  type GetManyResponse,
  type GetRequest,
  type GetResponse,
  type HasRequest,
  type HasResponse,
  type InvalidateTagRequest,
  type InvalidateTagResponse,
  KVService,
  type ScanRequest,
  ScanResponse,
  type SetManyRequest,
  type SetManyResponse,
  type SetRequest,
  type SetResponse,
  type TouchRequest,
  type TouchResponse,
  type TtlRequest,
  type TtlResponse,
} from '@cashe/proto';
import type { Server } from '@grpc/grpc-js';
import { type DecodedExecute, decodeExecute, encodeExecuteResponse } from './execute-messages.js';
import { decodeIncrement, decodeTransactionRequest } from './kv-requests.js';
import {
  deleteManyResults,
  deleteResponse,
  encodeCounted,
  encodeGetManyResponse,
  encodeGetResponse,
  getAndTouchResponse,
  getManyResults,
  getResponse,
  setManyResults,
  setResponse,
} from './kv-results.js';
import { receiving, receivingBytes } from './received.js';
import { type SubscribeCall, subscribeMethod } from './subscribe-service.js';
import type { DataServicesOptions } from './typed/data-services.js';
import type { UnaryHandler } from './unary-methods.js';
import { type WatchCall, watchMethod } from './watch-service.js';

const definition = {
  // The generated serializers would copy each value once more.
  get: { ...receiving(KVService.get, decodeGetRequest), responseSerialize: encodeGetResponse },
  set: receiving(KVService.set, decodeSetRequest),
  delete: receiving(KVService.delete, decodeDeleteRequest),
  // TouchRequest uses the same field numbers as SetRequest.
  touch: receiving(KVService.touch, decodeSetRequest),
  getAndTouch: receiving(KVService.getAndTouch, decodeSetRequest),
  increment: receivingBytes(KVService.increment, decodeIncrement, encodeCounted),
  has: receiving(KVService.has, decodeGetRequest),
  ttl: receiving(KVService.ttl, decodeGetRequest),
  getMany: {
    ...receiving(KVService.getMany, decodeGetManyRequest),
    responseSerialize: encodeGetManyResponse,
  },
  setMany: receiving(KVService.setMany, decodeSetManyRequest),
  deleteMany: receiving(KVService.deleteMany, decodeDeleteManyRequest),
  // Decoded with the op codec, exactly as the shard's replicas will decode it.
  transaction: receivingBytes(
    KVService.transaction,
    decodeTransactionRequest,
    encodeTransactionResult,
  ),
  execute: receivingBytes(KVService.execute, decodeExecute, (bytes: Uint8Array) => bytes),
  invalidateTag: receiving(KVService.invalidateTag, decodeInvalidateTagRequest),
  scan: receiving(KVService.scan, decodeScanRequest),
  clear: receiving(KVService.clear, decodeClearRequest),
  count: receiving(KVService.count, decodeScanRequest),
};

interface KvServiceOptions extends DataServicesOptions {
  readonly watch: (call: WatchCall) => void;
  readonly subscribe: (call: SubscribeCall) => void;
}

export class KvService {
  readonly #options: KvServiceOptions;

  constructor(options: KvServiceOptions) {
    this.#options = options;
  }

  addToServer(server: Server): void {
    const { unary, watch, subscribe } = this.#options;
    unary.add(definition.get, 'get', this.#get);
    unary.add(definition.set, 'set', this.#set);
    unary.add(definition.delete, 'delete', this.#delete);
    unary.add(definition.touch, 'touch', this.#touch);
    unary.add(definition.getAndTouch, 'getAndTouch', this.#getAndTouch);
    unary.add(definition.increment, 'increment', this.#increment);
    unary.add(definition.has, 'has', this.#has);
    unary.add(definition.ttl, 'ttl', this.#ttl);
    unary.add(definition.getMany, 'getMany', this.#getMany);
    unary.add(definition.setMany, 'setMany', this.#setMany);
    unary.add(definition.deleteMany, 'deleteMany', this.#deleteMany);
    unary.add(definition.transaction, 'transaction', this.#transaction);
    unary.add(definition.execute, 'execute', this.#execute);
    unary.add(definition.invalidateTag, 'invalidateTag', this.#invalidateTag);
    unary.add(definition.scan, 'scan', this.#scan);
    unary.add(definition.clear, 'clear', this.#clear);
    unary.add(definition.count, 'count', this.#count);
    const streams = { watch: watchMethod, subscribe: subscribeMethod };
    server.addService(streams, { watch, subscribe });
  }

  readonly #get: UnaryHandler<GetRequest, GetResponse> = async (request, call) => {
    const [settled] = await call.run([getOf(request.key, request)], isStale(request));
    return getResponse(readOf(settled).result);
  };

  readonly #has: UnaryHandler<HasRequest, HasResponse> = async (request, call) => {
    const [settled] = await call.run([opFor.has(request.key)], isStale(request));
    return { found: readOf(settled).result.found };
  };

  readonly #set: UnaryHandler<SetRequest, SetResponse> = async (request, call) => {
    const [settled] = await call.run([
      opOf({ kind: 'set', ...request, tags: request.tags?.names }),
    ]);
    return setResponse(settled);
  };

  readonly #delete: UnaryHandler<DeleteRequest, DeleteResponse> = async (request, call) => {
    const [settled] = await call.run([opOf({ kind: 'delete', ...request })]);
    return deleteResponse(settled);
  };

  readonly #touch: UnaryHandler<TouchRequest, TouchResponse> = async (request, call) => {
    const { key, ttlMs, noTtl } = request;
    const [settled] = await call.run([opOf({ kind: 'touch', key, ttlMs, noTtl })]);
    const { found, revision } = writtenOf(settled);
    return { found, revision };
  };

  readonly #getAndTouch: UnaryHandler<GetAndTouchRequest, GetAndTouchResponse> = async (
    { key, noTtl, ttlMs },
    call,
  ) => getAndTouchResponse((await call.run([opOf({ kind: 'getAndTouch', key, ttlMs, noTtl })]))[0]);

  readonly #ttl: UnaryHandler<TtlRequest, TtlResponse> = async (request, call) => {
    const [settled] = await call.run([opFor.ttl(request.key)], isStale(request));
    const { found, ttlMs } = readOf(settled).result;
    return { found, ttlMs };
  };

  readonly #increment: UnaryHandler<
    ReturnType<typeof decodeIncrement>,
    ReturnType<typeof countedOf>
  > = async ({ key, noTtl, step, ttlMs }, call) =>
    countedOf((await call.run([incrementOf(key, step, { ttlMs, noTtl })]))[0]);

  readonly #getMany: UnaryHandler<GetManyRequest, GetManyResponse> = async (request, call) => {
    requireOpCount(request.keys.length, 'keys');
    const ops = request.keys.map((key) => getOf(key, request));
    const settled = await call.run(ops, isStale(request));
    return { results: getManyResults(settled, this.#options.limits.answerBytesMax) };
  };

  readonly #setMany: UnaryHandler<SetManyRequest, SetManyResponse> = async (request, call) => {
    requireOpCount(request.entries.length, 'entries');
    const ops = request.entries.map((entry, index) =>
      opOf({ kind: 'set', ...entry, tags: entry.tags?.names }, { prefix: `entry ${index}: ` }),
    );
    const { answerBytesMax } = this.#options.limits;
    return { results: setManyResults(await call.runWithin(ops, answerBytesMax)) };
  };

  readonly #deleteMany: UnaryHandler<DeleteManyRequest, DeleteManyResponse> = async (
    request,
    call,
  ) => {
    const { entries, keys } = request;
    requireOpCount(keys.length + entries.length, 'keys');
    const ops = [
      ...keys.map((key) => opFor.delete(key)),
      ...entries.map((entry, index) =>
        opOf({ kind: 'delete', ...entry }, { prefix: `entry ${index}: ` }),
      ),
    ];
    const { answerBytesMax } = this.#options.limits;
    return { results: deleteManyResults(await call.runWithin(ops, answerBytesMax), keys.length) };
  };

  readonly #transaction: UnaryHandler<Transaction, TransactionResult> = async (request, call) =>
    transactionResultOf((await call.run([transactionOp(request)]))[0]);

  readonly #execute: UnaryHandler<DecodedExecute, Uint8Array> = async (input, call) =>
    encodeExecuteResponse(input, (await this.#options.commands.run(input, call)).reply);

  readonly #invalidateTag: UnaryHandler<InvalidateTagRequest, InvalidateTagResponse> = async (
    { tag },
    call,
  ) => {
    writtenOf((await call.run([invalidationOp(tag)]))[0]);
    return {};
  };

  readonly #scan: UnaryHandler<ScanRequest, ScanResponse> = async ({ prefix, range }, call) => {
    const [settled] = await call.run([opFor.scan(prefix, range ?? {})]);
    return ScanResponse.decode(readOf(settled).result.value);
  };

  readonly #clear: UnaryHandler<ClearRequest, ClearResponse> = async (request, call) => {
    const { all, next, prefix } = request;
    const [settled] = await call.run([clearOf(prefix, all, next)]);
    return ClearResponse.decode(readOf(settled).result.value);
  };

  readonly #count: UnaryHandler<CountRequest, CountResponse> = async ({ prefix, range }, call) => {
    const [settled] = await call.run([opFor.count(prefix, range ?? {})]);
    return CountResponse.decode(readOf(settled).result.value);
  };
}

function getOf(key: string, request: GetRequest | GetManyRequest): Op {
  const { load, loadTags } = request;
  if (!load && loadTags === undefined) return opFor.get(key);
  return loadingGetOf(key, loadTags?.names, isStale(request));
}

function isStale({ consistency }: { readonly consistency: Consistency }): boolean {
  return consistency === Consistency.STALE;
}
