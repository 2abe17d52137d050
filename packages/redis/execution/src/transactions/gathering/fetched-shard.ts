/** One frozen shard, as a pipeline's commands on all keys see it. */
import { type Bytes, type KeyPage, type KeyView, SLOT_COUNT, type SlotRun } from '@cashe/codec';
import type { ShardView } from '@cashe/commands';
import { bytesOf, countOf, listOf } from '../message-fields.js';
import type { Fetches } from './fetches.js';

interface ShardPorts extends Required<Pick<ShardView, 'flush' | 'owns' | 'size'>> {
  readonly fetches: Fetches;
  /** This node's replica, if the current pass reads it. */
  local(): KeyView | undefined;
  /** The keys that the earlier units' flushes have left, or undefined if there were none. */
  left(database: number): ReadonlySet<Bytes> | undefined;
  /** Keeps the current unit out of the span. */
  block(): void;
}

const LISTED_KEYS_MAX = 8192;
/** Without a replica on this node, each page of KEYS costs a round trip. */
const LISTED_REMOTE_KEYS_MAX = 2048;
const emptyPage: KeyPage = { keys: [], cursor: 0 };

export class FetchedShard implements ShardView {
  readonly shard: number;
  readonly keyEpoch: number;
  readonly runs: SlotRun[] = [];
  readonly #ports: ShardPorts;
  readonly #pages = new Map<string, KeyPage>();

  constructor(shard: number, keyEpoch: number, ports: ShardPorts) {
    this.shard = shard;
    this.keyEpoch = keyEpoch;
    this.#ports = ports;
    const { slots } = ports.fetches.frozen.get(shard)!;
    for (let start = slots.indexOf(shard); start >= 0; ) {
      let end = start;
      while (end < SLOT_COUNT && slots[end] === shard) end++;
      this.runs.push({ start, end });
      start = slots.indexOf(shard, end);
    }
  }

  owns(key: Bytes): boolean {
    return this.#ports.owns(key);
  }

  size(database: number): number {
    return this.#ports.size(database);
  }

  flush(flushBits: number): void {
    this.#ports.flush(flushBits);
  }

  /** Listing a large shard must not hold the others, so the driver does that. */
  mayList(database: number): boolean {
    const keysMax = this.#ports.local() === undefined ? LISTED_REMOTE_KEYS_MAX : LISTED_KEYS_MAX;
    if (this.size(database) <= keysMax) return true;
    this.#ports.block();
    return false;
  }

  scan(database: number, cursor: number, count: number, prefix: Bytes): KeyPage {
    if (this.size(database) === 0) return emptyPage;
    const left = this.#ports.left(database);
    if (left !== undefined) return { keys: [...left], cursor: 0 };
    const name = `${database} ${cursor} ${count}`;
    const page =
      this.#ports.local()?.scan(database, cursor, count, prefix) ?? this.#pages.get(name);
    if (page !== undefined) return page;
    // Without the prefix, scans with different patterns share a page.
    this.#ports.fetches.want(this.shard, ['page', database, cursor, count], 0, (result) => {
      const [next, keys] = listOf(result);
      this.#pages.set(name, { cursor: countOf(next), keys: listOf(keys).map(bytesOf) });
    });
    return emptyPage;
  }
}
