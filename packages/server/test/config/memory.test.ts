// Tests that the default memory limits fit into the memory of the nodes.
import { totalmem } from 'node:os';
import { describe, expect, it } from '@jest/globals';
import { parseConfig } from '../../src/config/file.js';
import {
  defaultBytesMax,
  memoryBudgetIn,
  nodeMemory,
  payloadBytesIn,
} from '../../src/config/memory.js';
import { resolveOptions } from '../../src/config/resolve.js';

const MIB = 1024 * 1024;
const tail = 64 * MIB;

describe('the memory budget', () => {
  it('allows for overhead, a second copy of the state and fragmentation', () => {
    expect(memoryBudgetIn(512 * MIB, tail)).toBe(Math.floor(76.8 * MIB));
    expect(memoryBudgetIn(512 * MIB, 2 * tail)).toBe(Math.floor(51.2 * MIB));
    expect(memoryBudgetIn(100 * MIB, tail)).toBe(8 * MIB);
  });

  it("defaults to all of a container's memory, or a quarter of a machine's", () => {
    const bytes = 4096 * MIB;
    expect(memoryBudgetIn(bytes, tail)).toBeGreaterThan(1510 * MIB);
    expect(defaultBytesMax({ bytes, isOwn: true }, tail)).toBe(1510 * MIB);
    expect(defaultBytesMax({ bytes, isOwn: false }, tail)).toBe(281 * MIB);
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
    expect(isOwn ? bytes < totalmem() : bytes === totalmem()).toBe(true);
  });
});
