/**
 * The calls of an SDK before 0.5.0, which ignores key groups. Two keys with one hash slot keep
 * changing that slot's route, so a read could be redirected forever. The node relays it instead.
 * See docs/internals/sharding.md#clients-that-ignore-key-groups.
 *
 * SDK 0.3.0 gets every redirect, because it would not repeat a read that has missed a redirected
 * write. The client cannot divide the keys of one slot either, so the node runs an MGET that got
 * CROSSSLOT once per shard, and routes long polls itself.
 */
import {
  type Bytes,
  Code,
  type CommandWait,
  decodeCommandWait,
  decodeOps,
  type Op,
  type Origin,
  opFor,
  type ReadBatch,
  type ReadResponse,
  type ReadResult,
  SLOT_COUNT,
  slotOfKey,
  type WriteBatch,
  type WriteResponse,
  waitIn,
  wholeEntryLimitsMax,
} from '@cashe/codec';
import type { Calls } from '@cashe/host';
import { NodeShards } from '../commands/node-shards.js';
import { mayContainClearCursor } from './clear-cursor.js';
import { clearRequestOf } from './hash-routed-clears.js';
import { encodeReads, isCrossSlotResult, ReadRelay } from './read-relay.js';

type Respond = (response: ReadResponse) => void;

interface HashRoutedOptions {
  readonly calls: Pick<Calls, 'deadlineClockMs' | 'hello' | 'read' | 'write'>;
  /** Whether the client repeats a read if an earlier write to its slot is redirected. */
  readonly repeatsEarlyReads: boolean;
  onBug(error: unknown): void;
}

/** One redirect per slot in this time reaches the client, so that it still learns of migrations. */
const REDIRECT_INTERVAL_MS = 10_000;
/** The waiters whose groups are kept. A waiter that misses its cancellation times out. */
const WAITERS_MAX = 1024;
/** Keeps the place of an op that could not be decoded. The shard rejects it too. */
const invalidOp = opFor.get('');

export class HashRoutedCalls {
  readonly #options: HashRoutedOptions;
  readonly #waiterGroups = new Map<Bytes, number>();
  /** By group: the sequence number up to which the client has all responses of its session. */
  readonly #responses = new Map<number, Pick<WriteBatch, 'session' | 'sequence'>>();
  #nodeShards: NodeShards | undefined;
  #relaysUntilMs: Float64Array | undefined;

  constructor(options: HashRoutedOptions) {
    this.#options = options;
  }

  write(batch: WriteBatch, origin: Origin, done: (response: WriteResponse) => void): void {
    const { calls, repeatsEarlyReads } = this.#options;
    calls.write({ ...batch, ignoresKeyGroups: true, repeatsEarlyReads }, origin, (response) => {
      if (response.code === Code.OK) this.#responded(batch);
      done(response);
    });
  }

  read(batch: ReadBatch, origin: Origin, done: Respond): void {
    const { calls } = this.#options;
    // A clear may outlast the groups.
    if (!this.#hasGroups && !mayContainClearCursor(batch.ops)) {
      calls.read(batch, origin, done);
      return;
    }
    const wait = waitIn(batch.ops);
    if (wait !== undefined) this.#poll(batch, decodeCommandWait(wait), origin, done);
    else this.#relay(batch, origin, done);
  }

  get #hasGroups(): boolean {
    return this.#options.calls.hello()?.keyGroups?.isEmpty === false;
  }

  get #shards(): NodeShards {
    this.#nodeShards ??= new NodeShards(this.#options.calls);
    return this.#nodeShards;
  }

  #responded({ firstOutstanding, group, sequence, session }: WriteBatch): void {
    const before = Math.max(firstOutstanding - 1, this.#respondedThrough(group, session));
    this.#responses.set(group, { session, sequence: sequence === before + 1 ? sequence : before });
  }

  #respondedThrough(group: number, session: number): number {
    const latest = this.#responses.get(group);
    return latest?.session === session ? latest.sequence : 0;
  }

  #relay(batch: ReadBatch, origin: Origin, done: Respond): void {
    const { calls, onBug, repeatsEarlyReads } = this.#options;
    const decoded = decodeOps(batch.ops, { kind: 'read', limits: wholeEntryLimitsMax });
    const ops = decoded.kind === 'ops' ? decoded.ops : [];
    const hasGroups = this.#hasGroups;
    const clears = ops.map((op) => clearRequestOf(op, hasGroups));
    const hasClear = clears.some((clear) => clear !== undefined);
    const sent = hasClear
      ? { ...batch, ops: encodeReads(ops.map((op, at) => clears[at]?.op ?? op ?? invalidOp)) }
      : batch;
    calls.read(sent, origin, (response) => {
      const { code, results } = response;
      const isEarly = batch.afterSequence > this.#respondedThrough(batch.group, batch.session);
      if (code === Code.OK && repeatsEarlyReads && isEarly) {
        // If that response has a redirect, the client would fail the write as overtaken.
        const message = 'an earlier write has no response yet';
        done({ ...response, code: Code.RETRY, message, results: [] });
        return;
      }
      const isIncomplete = (one: ReadResult) =>
        one.code === Code.WRONG_GROUP || isCrossSlotResult(one);
      if (code !== Code.OK || !(hasClear || results.some(isIncomplete))) {
        done(response);
        return;
      }
      const relayed = ops.map((op, at) => {
        if (op === undefined || results[at]?.code !== Code.WRONG_GROUP) return op;
        return repeatsEarlyReads && this.#wasRedirected(op) ? op : undefined;
      });
      new ReadRelay({ calls, shards: this.#shards, origin, batch }, response)
        .complete(relayed, clears)
        .catch((error: unknown) => {
          onBug(error);
          return response;
        })
        .then(done)
        .catch(onBug);
    });
  }

  #wasRedirected({ key }: Op): boolean {
    const [slot, nowMs] = [slotOfKey(key), this.#options.calls.deadlineClockMs()];
    this.#relaysUntilMs ??= new Float64Array(SLOT_COUNT);
    if (nowMs < this.#relaysUntilMs[slot]!) return true;
    this.#relaysUntilMs[slot] = nowMs + REDIRECT_INTERVAL_MS;
    return false;
  }

  /** Takes the long poll of a blocked command to its keys, and a cancellation to its waiter. */
  #poll(batch: ReadBatch, wait: CommandWait, origin: Origin, done: Respond): void {
    const { calls } = this.#options;
    const groups = this.#waiterGroups;
    const { database, id, keys } = wait;
    if (keys.length === 0) {
      const group = groups.get(id) ?? batch.group;
      groups.delete(id);
      calls.read({ ...batch, group }, origin, done);
      return;
    }
    const group = this.#shards.shardOf(this.#shards.slotOf(keys[0], database));
    const [oldest = ''] = groups.set(id, group).keys();
    if (groups.size > WAITERS_MAX) groups.delete(oldest);
    calls.read({ ...batch, group }, origin, (response) => {
      // During a migration, the client may know better than the node.
      const isMoved = response.code === Code.WRONG_GROUP && group !== batch.group;
      if (isMoved && groups.delete(id)) calls.read(batch, origin, done);
      else done(response);
    });
  }
}
