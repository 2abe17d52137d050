import { expect, it } from '@jest/globals';
import { LoadTokens } from '../../src/caching/load-tokens.js';
import { LoadMemory } from '../../src/context/load-memory.js';

const memoryOf = (bytes = 2 ** 20) => new LoadMemory(bytes, () => 0.3);

it('drops the oldest loads of the client that has the most at the memory limit', () => {
  const tokens = new LoadTokens(memoryOf(64 * 1024));
  const slow = tokens.issue('slow', ['tag'], 'quiet', 0);
  const issued = Array.from({ length: 2_000 }, (_, at) =>
    tokens.issue(`${at}`, ['tag'], 'busy', 0),
  );
  const valid = issued.filter((token, at) => tokens.isValid(token, `${at}`, ['tag']));
  expect(tokens.isValid(slow, 'slow', ['tag'])).toBe(true);
  expect(valid).toEqual(issued.slice(-valid.length));
  expect(valid.length).toBeLessThan(200);
});

it('shares one limit among the shards', () => {
  const memory = memoryOf(64 * 1024);
  const shards = [0, 1, 2, 3].map(() => new LoadTokens(memory));
  const keys = Array.from({ length: 400 }, (_, at) => `${at}`.padEnd(1024));
  const issued = keys.map((key, at) => shards[at % 4]!.issue(key, [key], `client ${at % 7}`, 0));
  const kept = keys.filter((key, at) => shards[at % 4]!.isValid(issued[at]!, key, []));
  expect(kept.length).toBeGreaterThan(24);
  expect(kept.length).toBeLessThan(48);
  for (const shard of shards) shard.voidKeys(() => true);
  expect(memory.bytes).toBe(0);
});

it('borrows free memory for a large batch, and returns it when the node needs it', () => {
  const budgetBytes = 64 * 1024;
  let otherBytes = 0;
  const freeBytes = () => 32 * budgetBytes - otherBytes - memory.bytes;
  const memory: LoadMemory = new LoadMemory(budgetBytes, () => 0.3, freeBytes);
  const tokens = new LoadTokens(memory);
  const issued = Array.from({ length: 2_000 }, (_, at) => tokens.issue(`${at}`, [], 'client', 0));
  const validCount = () => issued.filter((token, at) => tokens.isValid(token, `${at}`, [])).length;
  memory.expire(1_000);
  expect(validCount()).toBe(2_000);
  for (let at = 0; at < 10_000; at++) tokens.issue(`further ${at}`, [], 'another', 1_000);
  expect(freeBytes()).toBeGreaterThanOrEqual(8 * budgetBytes);
  otherBytes = 30 * budgetBytes;
  memory.expire(2_000);
  expect(memory.bytes).toBeLessThan(budgetBytes);
  expect(memory.bytes).toBeGreaterThan(budgetBytes / 2);
});

it('keeps a load while a third of the tag history is newer, and revives no void one', () => {
  const tokens = new LoadTokens(memoryOf(48 * 30_000));
  const rows = (first: number, length: number) =>
    Array.from({ length }, (_, at) => `row:${first + at}`);
  const token = tokens.issue('k', [], 'client', 0);
  for (const tag of rows(256, 10_000)) tokens.voidTag(tag);
  expect(tokens.isValid(token, 'k', rows(0, 256))).toBe(true);
  for (const tag of rows(10_256, 40_000)) tokens.voidTag(tag);
  expect(rows(256, 50_000).filter((tag) => tokens.isValid(token, 'k', [tag]))).toEqual([]);
  expect(tokens.isValid(tokens.latest, 'k', rows(256, 256))).toBe(true);
});

it('forgets a load that nobody has asked for in an hour', () => {
  const memory = memoryOf();
  const tokens = new LoadTokens(memory);
  const token = tokens.issue('k', [], 'client', 0);
  tokens.issue('k', [], 'client', 1_000_000);
  memory.expire(4_000_000);
  expect(tokens.isValid(token, 'k', [])).toBe(true);
  memory.expire(5_000_000);
  expect(tokens.isEmpty).toBe(true);
});

it('limits the tags of a key whose misses each name another', () => {
  const tokens = new LoadTokens(memoryOf());
  const issued = Array.from({ length: 1_100 }, (_, at) =>
    tokens.issue('k', [`${at}`], 'client', 0),
  );
  expect(tokens.isValid(issued[0]!, 'k', ['0'])).toBe(false);
  expect(tokens.isValid(issued[1_050]!, 'k', ['1050'])).toBe(true);
});
