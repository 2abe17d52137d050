/**
 * The bytes charged against `bytesMax` must be within 10 % of the memory that keys really use.
 * Nearly all of that is in ArrayBuffers, whose sizes can be measured exactly.
 */
import { initialSettings, type Settings } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { Engine } from '../../src/engine/engine.js';

const KEY_BYTES = 10;
const settings: Settings = { ...initialSettings, bytesMax: Number.MAX_SAFE_INTEGER };

class Filled {
  readonly engine = new Engine(settings, 1);
  private readonly bytes: Uint8Array;
  private readonly ttlMs: number;

  constructor(valueBytes: number, ttlMs: number) {
    this.bytes = new Uint8Array(KEY_BYTES + valueBytes);
    this.ttlMs = ttlMs;
  }

  set(from: number, to: number): void {
    for (let number = from; number < to; number++) {
      this.bytes.set(Buffer.from(String(number).padStart(KEY_BYTES, '0')));
      const [keyStart, keyEnd, valueEnd] = [0, KEY_BYTES, this.bytes.length];
      const write = { bytes: this.bytes, keyStart, keyEnd, valueStart: keyEnd, valueEnd };
      this.engine.set({ ...write, ttlMs: this.ttlMs, keepTtl: false, noTtl: false, tags: [] });
    }
  }

  /** Total size of the underlying buffers, counting each once. */
  get taken(): number {
    const buffers = new Set<ArrayBufferLike>();
    const visited = new Set<object>();
    const waiting: unknown[] = [this.engine];
    while (waiting.length > 0) {
      const next = waiting.pop();
      if (typeof next !== 'object' || next === null || visited.has(next)) continue;
      visited.add(next);
      if (ArrayBuffer.isView(next)) buffers.add(next.buffer);
      else waiting.push(...(next instanceof Map ? next.values() : Object.values(next)));
    }
    return [...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0);
  }
}

describe('the charged bytes', () => {
  it.each([
    ['tiny values', 1, 0],
    ['small values that expire', 64, 60_000],
  ])('match real memory use: %s', (_name, valueBytes, ttlMs) => {
    const filled = new Filled(valueBytes, ttlMs);
    const parts: number[] = [];
    let set = 0;
    // The hash index is nearly full at 410,000 keys and has just grown at 430,000.
    for (const count of [260_000, 410_000, 430_000]) {
      filled.set(set, count);
      set = count;
      parts.push(filled.engine.capacity.bytes / filled.taken);
    }
    expect(Math.min(...parts)).toBeGreaterThan(0.9);
    expect(Math.max(...parts)).toBeLessThan(1.1);
  });

  it('exclude the scan index, which takes up to 13 bytes per key', () => {
    const filled = new Filled(1, 0);
    filled.set(0, 300_000);
    const before = filled.taken;
    while (filled.engine.order.complete() === undefined);
    expect((filled.taken - before) / 300_000).toBeLessThan(13);
  });
});
