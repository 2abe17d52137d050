// Tests that the default memory limits fit into the memory of the nodes.
import { totalmem } from 'node:os';
import { describe, expect, it } from '@jest/globals';
import { parseConfig } from '../../src/config/file.js';
import {
  containerBytesFor,
  defaultBytesMax,
  memoryBudgetIn,
  memoryWithin,
  nodeMemory,
  payloadBytesIn,
  valueBytesFor,
} from '../../src/config/memory.js';
import { resolveOptions } from '../../src/config/resolve.js';

const MIB = 1024 * 1024;
const tail = 64 * MIB;
const defaultIn = (bytes: number): number => defaultBytesMax({ bytes, isOwn: true }, tail);

describe('the memory budget', () => {
  it.each([
    [1024, 0.45],
    [4096, 0.65],
    [16_384, 0.7],
  ])('of a container of %i MiB is at least %f of it', (mib, part) => {
    expect(defaultIn(mib * MIB)).toBeGreaterThanOrEqual(part * mib * MIB);
    expect(defaultIn(mib * MIB)).toBeLessThanOrEqual(memoryBudgetIn(mib * MIB, tail));
  });

  it('leaves room for the log, and is never below that of earlier releases', () => {
    expect(memoryBudgetIn(1024 * MIB, 2 * tail)).toBe(memoryBudgetIn(960 * MIB, tail));
    for (let mib = 64; mib < 2048; mib++) {
      const former = Math.max(8 * MIB, Math.floor(((mib - 320) * MIB) / 2.5));
      expect(memoryBudgetIn(mib * MIB, tail)).toBeGreaterThanOrEqual(former);
    }
  });

  it("defaults to all of a container's memory, or a quarter of a machine's", () => {
    const bytes = 4096 * MIB;
    expect(defaultBytesMax({ bytes, isOwn: true }, tail)).toBe(2699 * MIB);
    expect(defaultBytesMax({ bytes, isOwn: false }, tail)).toBe(465 * MIB);
  });

  it('gives the smallest container for an amount of data', () => {
    for (let counted = 9 * MIB; counted < 2 ** 38; counted = Math.ceil(counted * 1.07)) {
      const bytes = containerBytesFor(counted);
      expect(defaultIn(bytes)).toBeGreaterThanOrEqual(counted);
      expect(defaultIn(bytes - MIB)).toBeLessThan(counted);
    }
  });

  it('allows the largest values on nodes that allow the largest commands', () => {
    const limitIn = (mib: number): number => valueBytesFor(memoryBudgetIn(mib * MIB, tail)) / MIB;
    expect([256, 512, 1024, 3072, 3392, 4096].map(limitIn)).toEqual([4, 8, 16, 16, 64, 64]);
  });

  it('lowers the default size of commands only on small nodes', () => {
    const sizes = [256, 512, 1024, 4096, Infinity].map((mib) => payloadBytesIn(mib * MIB) / MIB);
    expect(sizes).toEqual([4, 8, 29, 128, 128]);
  });

  it('caps client buffers unless their limits are set', () => {
    const around = { terminal: false, memoryBytes: 512 * MIB };
    const { limits } = resolveOptions([], around).options;
    expect(limits.totalBytesMax).toBe(64 * MIB);
    expect(limits.traffic).toMatchObject({
      connectionBytesMax: 64 * MIB,
      totalBytesMax: 64 * MIB,
    });
    const file = parseConfig('limits: { held_bytes_max: 1GiB }', 'x.yaml');
    const specified = resolveOptions([file], around).options.limits;
    expect(specified.traffic).toMatchObject({
      connectionBytesMax: 64 * MIB,
      totalBytesMax: 1024 * MIB,
    });
  });

  it("never exceeds the machine's memory", () => {
    const { bytes, isOwn } = nodeMemory();
    expect(bytes).toBeGreaterThan(0);
    expect(bytes).toBeLessThanOrEqual(isOwn ? totalmem() - 1 : totalmem());
  });

  it("stays within a parent cgroup's limit, which never raises the default", () => {
    const defaultWithin = (own, parent) =>
      defaultBytesMax(memoryWithin(16_384 * MIB, own * MIB, parent * MIB), 64 * MIB) / MIB;
    expect([defaultWithin(0, 1024), defaultWithin(4096, 1024)]).toEqual([465, 465]);
    expect(defaultWithin(0, 15_000)).toBe(defaultWithin(0, Infinity));
  });

  it('takes node.memory_bytes for the limit of a container', () => {
    const file = parseConfig('node: { memory_bytes: 0.5GiB }', 'x.yaml');
    const { options } = resolveOptions([file], { terminal: false, memoryBytes: 2 ** 40 });
    expect(nodeMemory(options.memoryBytes)).toEqual({ bytes: 512 * MIB, isOwn: true });
    expect(options.limits.traffic.totalBytesMax).toBe(64 * MIB);
  });

  it.each([
    ['1.5GiB', 1536 * MIB],
    ['2.6 GiB', 2_791_728_742],
    ['4.1g', 4_100_000_000],
    ['0.5TiB', 2 ** 39],
  ])('reads the size %s', (size, bytes) => {
    const file = parseConfig(`cache: { max_bytes: ${size} }`, 'x.yaml');
    expect(resolveOptions([file], { terminal: false }).options.settings.bytesMax).toBe(bytes);
  });
});
