/** Completes the response to a read of an SDK before 0.5.0 with the results of other shards. */
import { runPerShard } from '@cashe/client/commands';
import type { SettledOp } from '@cashe/client/handlers';
import {
  binaryOf,
  bytesOfBinary,
  Code,
  decodeCommandRequest,
  encodeCommandResult,
  encodeReply,
  missedRead,
  type Op,
  OpsEncoder,
  type Origin,
  type ReadBatch,
  type ReadResponse,
  type ReadResult,
  slotOfKey,
} from '@cashe/codec';
import { fansOut } from '@cashe/commands';
import type { DataCalls } from '@cashe/host';
import type { NodeShards } from '../commands/node-shards.js';
import { type ClearRequest, clearResult } from './hash-routed-clears.js';

interface RelayedBatch {
  readonly calls: Pick<DataCalls, 'hello' | 'read'>;
  readonly shards: NodeShards;
  readonly origin: Origin;
  readonly batch: ReadBatch;
}

/** A shard names the owner to which it gave a slot, and that may have passed the slot on. */
const HOPS_MAX = 4;
/** Further results get RETRY, unless the response has no other. */
const RESPONSE_BYTES_MAX: number = 1024 * 1024;
const CONCURRENT_COMMANDS_MAX = 16;
/** An encoded CommandResult has a tag and a length before its first reply. */
const REPLY_START = 2;
const CROSS_SLOT = '-CROSSSLOT';

const retry: ReadResult = {
  ...missedRead,
  code: Code.RETRY,
  message: 'the read needs another shard: retry this op',
};

class NotServed extends Error {}

/** Whether the result is a short CROSSSLOT error, provided that it belongs to a query. */
export function isCrossSlotResult({ value }: ReadResult): boolean {
  const end = REPLY_START + CROSS_SLOT.length;
  return value.length > end && binaryOf(value, REPLY_START, end) === CROSS_SLOT;
}

export function encodeReads(ops: readonly Op[]): Uint8Array {
  const encoder = new OpsEncoder(Infinity);
  for (const op of ops) encoder.add(op);
  return encoder.finish(undefined);
}

export class ReadRelay {
  readonly #relayed: RelayedBatch;
  readonly #response: ReadResponse;
  readonly #results: ReadResult[];
  #bytes = 0;
  #ageMs: number;

  constructor(relayed: RelayedBatch, response: ReadResponse) {
    this.#relayed = relayed;
    this.#response = response;
    this.#results = response.results.map(copied);
    this.#ageMs = response.ageMs;
    for (const result of this.#results) this.#bytes += bytesOf(result);
  }

  /** Both lists follow the batch. An op that is undefined in both keeps its result. */
  async complete(
    ops: readonly (Op | undefined)[],
    clears: readonly (ClearRequest | undefined)[],
  ): Promise<ReadResponse> {
    const results = this.#results;
    for (const [at, clear] of clears.entries()) {
      if (clear !== undefined && results[at]!.found) await this.#clear(at, clear);
    }
    const places = [...ops.keys()].filter((at) => ops[at] !== undefined);
    for (let hop = 0; hop < HOPS_MAX; hop++) {
      const redirected = places.filter((at) => results[at]!.code === Code.WRONG_GROUP);
      const targets = redirected.map((at) => results[at]!.revision);
      for (const group of new Set(targets)) {
        const sent = redirected.filter((_, index) => targets[index] === group);
        const served = await this.#read(
          group,
          sent.map((at) => ops[at]!),
        );
        for (const [index, at] of sent.entries()) this.#settle(at, served[index] ?? retry);
      }
    }
    const spanning = places.filter(
      (at) => ops[at]!.kind === 'query' && isCrossSlotResult(results[at]!),
    );
    while (spanning.length > 0) {
      const next = spanning.splice(0, CONCURRENT_COMMANDS_MAX);
      await Promise.all(next.map((at) => this.#fanOut(at, ops[at]!)));
    }
    return { ...this.#response, ageMs: this.#ageMs, results };
  }

  async #clear(at: number, request: ClearRequest): Promise<void> {
    const { batch, calls, shards } = this.#relayed;
    const groupCount = calls.hello()?.groupCount ?? 1;
    const read = async (group: number, op: Op) => (await this.#send(group, [op]))[0];
    const ports = { group: batch.group, groupCount, read, shards };
    this.#results[at] = (await clearResult(request, this.#results[at]!, ports)) ?? retry;
  }

  /** Runs a command such as MGET once per shard. */
  async #fanOut(at: number, op: Op): Promise<void> {
    const request = decodeCommandRequest(op.value);
    if (!fansOut(request)) return;
    const { database, protocol, units } = request;
    const shards = this.#relayed.shards.of({ database, protocol, run: (part) => this.#run(part) });
    try {
      const reply = await runPerShard(units[0]!.commands[0]!, false, shards);
      const result = { replies: [encodeReply(reply, protocol)], missingScripts: [] };
      this.#settle(at, {
        ...this.#results[at]!,
        value: bytesOfBinary(encodeCommandResult(result)),
      });
    } catch (error) {
      if (!(error instanceof NotServed)) throw error;
      this.#settle(at, retry);
    }
  }

  async #run(op: Op): Promise<SettledOp> {
    let group = this.#relayed.shards.shardOf(slotOfKey(op.key));
    for (let hop = 0; hop < HOPS_MAX; hop++) {
      const [result = retry] = await this.#read(group, [op]);
      if (result.found) return { kind: 'read', result, ageMs: 0 };
      if (result.code !== Code.WRONG_GROUP) break;
      group = result.revision;
    }
    throw new NotServed();
  }

  /** Resolves to no results if the group rejects the batch, or the response is full. */
  #read(group: number, ops: readonly Op[]): Promise<readonly ReadResult[]> {
    return this.#bytes >= RESPONSE_BYTES_MAX ? Promise.resolve([]) : this.#send(group, ops);
  }

  #send(group: number, ops: readonly Op[]): Promise<readonly ReadResult[]> {
    const { batch, calls, origin } = this.#relayed;
    const part = { ...batch, group, session: 0, afterSequence: 0, ops: encodeReads(ops) };
    return new Promise((resolve) => {
      calls.read(part, origin, ({ ageMs, results }) => {
        this.#ageMs = Math.max(this.#ageMs, ageMs);
        resolve(results.map(copied));
      });
    });
  }

  #settle(at: number, result: ReadResult): void {
    const fits = this.#bytes === 0 || this.#bytes + bytesOf(result) <= RESPONSE_BYTES_MAX;
    this.#results[at] = fits ? result : retry;
    if (fits) this.#bytes += bytesOf(result);
  }
}

/** An error that is about to be replaced must not leave its own result without room. */
function bytesOf(result: ReadResult): number {
  return result.value.length < 128 && isCrossSlotResult(result) ? 0 : result.value.length;
}

/** A value is a view of the store, which may change before the response is complete. */
function copied(result: ReadResult): ReadResult {
  return { ...result, value: new Uint8Array(result.value) };
}
