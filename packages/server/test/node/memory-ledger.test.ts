import { describe, expect, it } from '@jest/globals';
import { MemoryLedger } from '../../src/node/memory-ledger.js';

const MIB = 2 ** 20;

/** A process in a container of 1 GiB. Sizes are in MiB. */
function processWith(data: number, limit = 1024) {
  const memory = { data, buffers: 0, garbage: 0, collections: 0, minor: 0 };
  const ledger = new MemoryLedger(limit * MIB, {
    residentBytes: () => (memory.data + memory.buffers + memory.garbage) * MIB,
    managedBytes: () => (memory.buffers + memory.garbage) * MIB,
    freeHeapBytes: () => Number.POSITIVE_INFINITY,
    collectYoung: () => void memory.minor++,
    collect: () => {
      memory.garbage = 0;
      memory.collections++;
    },
  });
  ledger.check();
  return { memory, ledger };
}

describe('the memory ledger', () => {
  it('collects garbage only near the limit', () => {
    const { memory, ledger } = processWith(500);
    memory.garbage = 300;
    ledger.check();
    expect(memory.collections).toBe(0);
    memory.garbage = 350;
    ledger.check();
    expect(memory).toMatchObject({ garbage: 0, collections: 1 });
  });

  it('runs a minor collection whenever Buffers have piled up', () => {
    const { memory, ledger } = processWith(100);
    const minorAt = (buffers: number): number => {
      memory.buffers = buffers;
      ledger.check();
      return memory.minor;
    };
    expect([10, 20, 30, 2, 20].map(minorAt)).toEqual([0, 1, 1, 1, 2]);
  });

  it('reads the resident size less often while gigabytes are free', () => {
    const { memory, ledger } = processWith(100, 16_384);
    const checkBusy = (): number => {
      memory.buffers = 2 - memory.buffers;
      return ledger.check();
    };
    checkBusy();
    const checksUntil = (data: number, isScarce: boolean): number => {
      memory.data = data;
      let checks = 0;
      for (; ledger.isScarce !== isScarce && checks < 100; checks++) expect(checkBusy()).toBe(20);
      return checks;
    };
    expect([checksUntil(16_000, true), checksUntil(100, false)]).toEqual([10, 1]);
  });

  it('lets a quiet node sleep only while much memory is free', () => {
    expect([1024, 16_384].map((limit) => processWith(300, limit).ledger.check())).toEqual([
      20, 200,
    ]);
  });

  it('reports when the largest command might not fit', () => {
    expect([700, 800].map((data) => processWith(data).ledger.isScarce)).toEqual([false, true]);
  });

  it('does not collect again until more has been allocated', () => {
    const { memory, ledger } = processWith(850);
    const collectionsAt = (buffers: number): number => {
      memory.buffers = buffers;
      ledger.check();
      return memory.collections;
    };
    expect([50, 50, 60, 20, 50].map(collectionsAt)).toEqual([1, 1, 1, 1, 2]);
  });

  it('collects when memory grows that the GC does not manage', () => {
    const { memory, ledger } = processWith(850);
    memory.data += 30;
    ledger.check();
    expect(memory.collections).toBe(1);
  });

  it('collects before a large allocation that would not fit', () => {
    const { memory, ledger } = processWith(600);
    memory.garbage = 30;
    ledger.makeRoom(128 * MIB);
    expect(memory.collections).toBe(0);
    ledger.makeRoom(256 * MIB);
    expect(memory.collections).toBe(1);
  });

  it('does not count garbage against a long command', () => {
    const { memory, ledger } = processWith(700);
    const free = ledger.freeBytes();
    memory.garbage = 280;
    expect(ledger.freeBytes()).toBe(free);
    memory.buffers = 280;
    expect(ledger.freeBytes()).toBeLessThan(0);
  });
});
