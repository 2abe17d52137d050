/** Real stores for the key scan. */
import { type Op, opFor } from '@cashe/codec';
import { Driver } from '../../../../../core/store/test/support/driver.js';

const zeros = new Uint8Array(1 << 20);

export const set = (key: string, bytes: number, ttlMs = 0): Op =>
  opFor.set(key, zeros.subarray(0, bytes), ttlMs);

/** Applies `count` ops, and returns by how many bytes the shard has grown. */
export function fill(shard: Driver, count: number, opAt: (at: number) => Op): number {
  const before = shard.machine.stats().bytes;
  for (let start = 0; start < count; start += 1_000) {
    const length = Math.min(1_000, count - start);
    shard.write(Array.from({ length }, (_, at) => opAt(start + at)));
    shard.log.length = 0;
  }
  return shard.machine.stats().bytes - before;
}

export function newShards(count: number) {
  const shards = Array.from({ length: count }, () => new Driver());
  const viewOf = ({ machine }: Driver) => ({
    keys: machine.keyView(0),
    bytes: machine.stats().bytes,
  });
  return { shards, views: () => new Map(shards.map((shard, at) => [at + 1, viewOf(shard)])) };
}

/** A different word for each number, without digits. */
export const wordOf = (number: number): string =>
  String(number).replace(/\d/g, (digit) => 'ghijklmnop'[Number(digit)]!);
