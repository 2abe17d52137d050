/** Completes the response to a read batch with the results that other shards have. */
import { runPerShard } from '@cashe/client/commands';
import {
  binaryOf,
  bytesOfBinary,
  Code,
  decodeCommandRequest,
  encodeCommandResult,
  encodeReply,
  type Op,
  OpsEncoder,
  type Origin,
  type ReadBatch,
  type ReadResponse,
  type ReadResult,
  slotOfKey,
} from '@cashe/codec';
import { fansOut } from '@cashe/commands';
import type { Calls } from '@cashe/host';
import type { NodeShards } from './commands/node-shards.js';
import type { SettledOp } from './ops.js';

interface RelayedBatch {
  readonly calls: Pick<Calls, 'read'>;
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
  found: false,
  value: new Uint8Array(0),
  revision: 0,
  version: 0,
  ttlMs: undefined,
  code: Code.RETRY,
  message: 'the read needs another shard: retry this op',
};

class NotServed extends Error {}

/** Whether the result is a short CROSSSLOT error, provided that it belongs to a query. */
export function isCrossSlotResult({ value }: ReadResult): boolean {
  const end = REPLY_START + CROSS_SLOT.length;
  return value.length > end && binaryOf(value, REPLY_START, end) === CROSS_SLOT;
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

  /** `ops` are those of the batch. An undefined op keeps its result. */
  async complete(ops: readonly (Op | undefined)[]): Promise<ReadResponse> {
    const results = this.#results;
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
    if (this.#bytes >= RESPONSE_BYTES_MAX) return Promise.resolve([]);
    const { batch, calls, origin } = this.#relayed;
    const encoder = new OpsEncoder();
    for (const op of ops) encoder.add(op);
    const part = { ...batch, group, session: 0, afterSequence: 0, ops: encoder.finish(undefined) };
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
