/** Tests the `Wal` contract apart from durability: limits, ordering, failure, release and reads. */

import type { StorageDone } from '@cashe/host';
import { describe, expect, it, jest } from '@jest/globals';
import { type Directory, type DiskFile, result } from '../src/disk.js';
import { AssertionFailure } from '../src/errors.js';
import type { FileWal } from '../src/file-wal.js';
import { SteppedDisk } from './support/memory-disk.js';
import {
  append,
  BLOCK_BYTES_MAX,
  closeWal,
  entries,
  hardState,
  marker,
  openTestWal,
  readAll,
  readOnce,
  records,
  SEGMENT_BYTES,
  testEnvironment,
  texts,
} from './support/wal.js';

const NOTHING: StorageDone = () => undefined;

/** Waits for all operations in flight on the in-memory disk. */
function settled(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}

async function bootstrapped(disk: SteppedDisk, groups = 1): Promise<FileWal> {
  const wal = await openTestWal(disk.root);
  for (let group = 0; group < groups; group += 1) {
    await append(wal, records(group, { hardState: hardState(1), snapshot: marker(0, '') }));
  }
  return wal;
}

/** Appends one entry per block, so each entry takes one page. */
async function grow(wal: FileWal, group: number, from: number, to: number): Promise<void> {
  for (let index = from; index <= to; index += 1) {
    await append(wal, records(group, { entries: entries(index, 1) }));
  }
}

describe('append', () => {
  it('rejects a second append while one is in flight', async () => {
    const wal = await bootstrapped(new SteppedDisk());
    wal.append([records(0, { entries: entries(1, 1) })], NOTHING);
    expect(() => wal.append([], NOTHING)).toThrow(AssertionFailure);
  });

  it('does not wait for the next segment to be filled, however large the blocks', async () => {
    const [disk, mib] = [new SteppedDisk(), 2 ** 20];
    const sizes = { segmentBytes: 32 * mib, blockBytesMax: 3 * mib, walBytesMax: 256 * mib };
    const wal = await openTestWal(disk.root, sizes);
    const [large] = entries(1, 1, 1, 2.5 * mib);
    const steps = [];
    // Without promises between them, the appends leave the disk no idle time.
    await new Promise((resolve) => {
      const next = () => {
        steps.push(disk.steps);
        if (steps.length > 14) resolve(undefined);
        else wal.append([records(0, { entries: [{ ...large, index: steps.length }] })], next);
      };
      wal.append([records(0, { hardState: hardState(1), snapshot: marker(0, '') })], next);
    });
    expect(wal.status().segmentCount).toBe(2);
    expect(Math.max(...steps.slice(1).map((count, at) => count - steps[at]))).toBeLessThan(10);
  });

  it('needs few syncs for a segment while nothing else is written', async () => {
    const [disk, mib] = [new SteppedDisk(), 2 ** 20];
    const syncs = new Map<string, number>();
    disk.fault = (step, path) => {
      if (step === 'datasync' && path.endsWith('.tmp')) syncs.set(path, (syncs.get(path) ?? 0) + 1);
      return undefined;
    };
    await openTestWal(disk.root, { segmentBytes: 16 * mib, walBytesMax: 256 * mib });
    await settled();
    expect([...syncs.values()]).toEqual([1, 5]);
  });

  it('rejects records that would make the log unreadable', async () => {
    const wal = await bootstrapped(new SteppedDisk());
    await append(wal, records(0, { entries: entries(1, 5) }));
    await append(wal, records(0, { snapshot: marker(3, 'file') }));
    const rejected: readonly Parameters<typeof records>[1][] = [
      { entries: entries(7, 1) },
      { entries: entries(3, 1) },
      { entries: [...entries(6, 1), ...entries(8, 1)] },
      { snapshot: marker(6, 'file') },
      { snapshot: marker(2, 'file') },
      { snapshot: marker(4, 'ü') },
      { replicaId: 2 },
      { replicaId: 0 },
      { entries: entries(6, 1, 1, BLOCK_BYTES_MAX) },
    ];
    for (const some of rejected) {
      expect(() => wal.append([records(0, some)], NOTHING)).toThrow(AssertionFailure);
    }
    await append(wal, records(0, { entries: entries(6, 1) }));
  });

  it('takes several records of one group in order, later ones replacing earlier ones', async () => {
    const disk = new SteppedDisk();
    const wal = await bootstrapped(disk);
    await append(
      wal,
      records(0, { entries: entries(1, 4, 1) }),
      records(0, { hardState: hardState(2), entries: entries(3, 1, 2) }),
      records(0, { entries: entries(3, 3, 3) }),
    );
    const expected = texts([...entries(1, 2, 1), ...entries(3, 3, 3)]);
    expect(texts(await readAll(wal, 0, 1))).toEqual(expected);
    await closeWal(wal);
    const again = await openTestWal(disk.root);
    expect(texts(await readAll(again, 0, 1))).toEqual(expected);
    expect(again.groupLog(0)?.hardState.currentTerm).toBe(2);
  });

  it('writes one block per call: one write, one sync', async () => {
    const disk = new SteppedDisk();
    const wal = await bootstrapped(disk, 3);
    await settled();
    const before = disk.steps;
    await append(
      wal,
      records(0, { entries: entries(1, 3) }),
      records(1, { entries: entries(1, 1) }),
      records(2, { hardState: hardState(9) }),
    );
    expect(disk.steps - before).toBe(2);
  });
});

describe('segments', () => {
  it('roll over, and a checkpoint carries the state of older segments', async () => {
    const disk = new SteppedDisk();
    const wal = await bootstrapped(disk, 2);
    await append(wal, records(1, { hardState: hardState(7, 3), entries: entries(1, 2) }));
    await append(wal, records(1, { snapshot: marker(2, 'one') }));
    wal.release(1, 2);
    await append(wal, records(5, { replicaId: 4, snapshot: marker(0, '') }));
    await append(wal, records(5, { replicaId: 4, tombstone: true }));
    await grow(wal, 0, 1, 40);
    await append(wal, records(0, { snapshot: marker(39, 'zero') }));
    wal.release(0, 39);
    await settled();
    const before = wal.groupLogs();
    expect(disk.names('wal')[0]).not.toMatch(/^0000000001/);
    await closeWal(wal);

    const again = await openTestWal(disk.root);
    expect(again.groupLogs().map(withoutFirst)).toEqual(before.map(withoutFirst));
    expect(again.groupLog(1)?.hardState).toEqual(hardState(7, 3));
    expect(again.groupLog(1)?.snapshot?.file).toBe('one');
    expect(again.groupLog(5)).toMatchObject({ replicaId: 0, tombstonedReplicaId: 4 });
    expect(texts(await readAll(again, 0, 40))).toEqual(texts(entries(40, 1)));
    expect(() => again.append([records(5, { replicaId: 4 })], NOTHING)).toThrow(AssertionFailure);
  });

  it('stay while any group needs them, and the status names that group', async () => {
    const disk = new SteppedDisk();
    const wal = await bootstrapped(disk, 2);
    await append(wal, records(1, { entries: entries(1, 1) }));
    await grow(wal, 0, 1, 40);
    await append(wal, records(0, { snapshot: marker(40, 'zero') }));
    wal.release(0, 40);
    await settled();
    expect(disk.names('wal')[0]).toMatch(/^0000000001/);
    expect(wal.status().pinning).toEqual({ group: 1, index: 1 });
    await append(wal, records(1, { snapshot: marker(1, 'one') }));
    wal.release(1, 1);
    await settled();
    expect(wal.status()).toMatchObject({ segmentCount: 1, pinning: undefined });
    expect(disk.names('wal').length).toBe(2);
  });

  it('are deleted once their last replica has a tombstone', async () => {
    const disk = new SteppedDisk();
    const wal = await bootstrapped(disk);
    await grow(wal, 0, 1, 40);
    await settled();
    expect(wal.status().segmentCount).toBe(3);
    await append(wal, records(0, { tombstone: true }));
    await settled();
    expect(wal.status().segmentCount).toBe(1);
    await closeWal(wal);
    const again = await openTestWal(disk.root);
    expect(again.groupLog(0)).toMatchObject({ replicaId: 0, tombstonedReplicaId: 1 });
  });

  it('are not released beyond the durable snapshot', async () => {
    const disk = new SteppedDisk();
    const wal = await bootstrapped(disk);
    await grow(wal, 0, 1, 40);
    wal.release(0, 40);
    await settled();
    expect(wal.status().segmentCount).toBe(3);
    await expect(readAll(wal, 0, 1)).resolves.toHaveLength(40);
  });

  it('whose entries were overwritten are not pinned', async () => {
    const disk = new SteppedDisk();
    const wal = await bootstrapped(disk);
    await grow(wal, 0, 1, 14);
    await append(wal, records(0, { entries: entries(3, 1, 2) }));
    await append(wal, records(0, { snapshot: marker(3, 'three') }));
    wal.release(0, 3);
    await settled();
    expect(wal.status().segmentCount).toBe(1);
  });

  it('are deleted when an append overwrites their last pinning entries', async () => {
    const disk = new SteppedDisk();
    const wal = await bootstrapped(disk);
    await grow(wal, 0, 1, 14);
    await append(wal, records(0, { snapshot: marker(2, 'two') }));
    wal.release(0, 2);
    await settled();
    expect(wal.status().segmentCount).toBe(2);
    await append(wal, records(0, { entries: entries(3, 1, 2) }));
    await settled();
    expect(wal.status().segmentCount).toBe(1);
  });

  it('above the size limit are reported, and markers are still accepted', async () => {
    const disk = new SteppedDisk();
    const wal = await openTestWal(disk.root, { walBytesMax: 2 * SEGMENT_BYTES });
    await append(wal, records(0, { snapshot: marker(0, '') }));
    await grow(wal, 0, 1, 20);
    await settled();
    expect(wal.status().state).toBe('full');
    await append(wal, records(0, { snapshot: marker(20, 'twenty') }));
    wal.release(0, 20);
    await settled();
    expect(wal.status().state).toBe('ready');
  });
});

it('raises a segment size that could not hold the largest block', async () => {
  const blockBytesMax = 2 * SEGMENT_BYTES;
  const wal = await openTestWal(new SteppedDisk().root, { blockBytesMax });
  await append(wal, records(0, { snapshot: marker(0, '') }));
  for (const entry of entries(1, 3)) {
    const data = new Uint8Array(blockBytesMax - 100);
    await append(wal, records(0, { entries: [{ ...entry, data }] }));
  }
  expect(wal.groupLog(0)?.lastIndex).toBe(3);
});

describe('the size limit', () => {
  it('follows the data, but never falls below the log', async () => {
    const sizes = { walBytesMax: 2 * SEGMENT_BYTES, walBytesPerDataByte: 3 };
    const wal = await openTestWal(new SteppedDisk().root, sizes);
    wal.fitTo(100 * SEGMENT_BYTES);
    expect(wal.status().diskBytesMax).toBe(300 * SEGMENT_BYTES);
    await append(wal, records(0, { snapshot: marker(0, '') }));
    await grow(wal, 0, 1, 20);
    await settled();
    wal.fitTo(0);
    const { diskBytes, diskBytesMax, state } = wal.status();
    expect([state, diskBytesMax]).toEqual(['ready', 2 * diskBytes]);
  });

  it('stays as it was set', async () => {
    const wal = await openTestWal(new SteppedDisk().root, { walBytesMax: 2 * SEGMENT_BYTES });
    wal.fitTo(100 * SEGMENT_BYTES);
    expect(wal.status().diskBytesMax).toBe(2 * SEGMENT_BYTES);
  });
});

describe('a full disk while a segment is prepared', () => {
  it('is reported at once, retried each second, and blocks only a rollover', async () => {
    const disk = new SteppedDisk();
    const environment = testEnvironment();
    const full = (step: string, path: string): string | undefined => {
      return step === 'write' && path.endsWith('.tmp') ? 'ENOSPC' : undefined;
    };
    const wal = await openTestWal(disk.root, { environment });
    await append(wal, records(0, { snapshot: marker(0, '') }));
    await settled();
    disk.fault = full;
    // The prepared segment 2 becomes current at the first rollover; 3 cannot be prepared.
    await grow(wal, 0, 1, 20);
    await settled();
    expect(wal.status().state).toBe('waitingForSpace');
    await grow(wal, 0, 21, 29);
    let outcome: string | undefined;
    wal.append([records(0, { entries: entries(30, 1) })], (error) => {
      outcome = error === undefined ? 'done' : error.kind;
    });
    environment.scheduler.advance(1000);
    await settled();
    expect([outcome, wal.status().state]).toEqual([undefined, 'waitingForSpace']);
    disk.fault = () => undefined;
    environment.scheduler.advance(999);
    await settled();
    expect(outcome).toBeUndefined();
    environment.scheduler.advance(1);
    await settled();
    expect([outcome, wal.status().state]).toEqual(['done', 'ready']);
    await closeWal(wal);
    await expect(readAll(await openTestWal(disk.root), 0, 1)).resolves.toHaveLength(30);
  });

  it('stops the start of a node without a log', async () => {
    const disk = new SteppedDisk();
    disk.fault = (step) => (step === 'write' ? 'ENOSPC' : undefined);
    await expect(openTestWal(disk.root)).rejects.toMatchObject({ kind: 'noSpace' });
  });

  it('does not keep the log from closing', async () => {
    const disk = new SteppedDisk();
    const wal = await bootstrapped(disk);
    await settled();
    disk.fault = (step, path) =>
      step === 'create' && path.includes('.tmp') ? 'ENOSPC' : undefined;
    await grow(wal, 0, 1, 20);
    expect(wal.status().state).toBe('waitingForSpace');
    await closeWal(wal);
  });

  it('differs from other preallocation errors, which are fatal', async () => {
    const disk = new SteppedDisk();
    const wal = await bootstrapped(disk);
    await settled();
    disk.fault = (step) => (step === 'rename' ? 'EIO' : undefined);
    await grow(wal, 0, 1, 14);
    await append(wal, records(0, { entries: entries(15, 1) }));
    await settled();
    expect(wal.status().state).toBe('failed');
    await expect(append(wal)).rejects.toMatchObject({ kind: 'io' });
  });
});

describe('reading entries', () => {
  it('returns at least one entry, and more up to the byte limit', async () => {
    const wal = await bootstrapped(new SteppedDisk());
    await append(wal, records(0, { entries: entries(1, 10, 1, 1000) }));
    const indexes = async (from: number, bytesMax: number): Promise<number[]> => {
      return (await readOnce(wal, 0, from, bytesMax)).map((entry) => entry.index);
    };
    expect(await indexes(3, 1)).toEqual([3]);
    expect(await indexes(3, 3000)).toEqual([3, 4, 5]);
    expect(await indexes(9, 1 << 20)).toEqual([9, 10]);
  });

  it('returns nothing outside the log', async () => {
    const wal = await bootstrapped(new SteppedDisk());
    await append(wal, records(0, { snapshot: marker(10, 'ten', true) }));
    await append(wal, records(0, { entries: entries(11, 2) }));
    for (const index of [0, 1, 10, 13]) expect(await readOnce(wal, 0, index)).toEqual([]);
    expect(await readOnce(wal, 4, 1)).toEqual([]);
    expect(wal.groupLog(0)).toMatchObject({ firstIndex: 11, lastIndex: 12 });
    expect(await readOnce(wal, 0, 11)).toHaveLength(2);
  });

  it('skips blocks of other groups and crosses segments', async () => {
    const wal = await bootstrapped(new SteppedDisk(), 2);
    for (let index = 1; index <= 30; index += 1) {
      await append(wal, records(0, { entries: entries(index, 1) }));
      await append(wal, records(1, { entries: entries(index, 1, 2, 3000) }));
    }
    expect(texts(await readAll(wal, 0, 1))).toEqual(texts(entries(1, 30)));
    expect(texts(await readAll(wal, 1, 5))).toEqual(texts(entries(5, 26, 2, 3000)));
  });

  it('reports corruption that occurred after the write', async () => {
    const disk = new SteppedDisk();
    const wal = await bootstrapped(disk);
    await append(wal, records(0, { entries: entries(1, 1) }));
    const [name = ''] = disk.names('wal');
    // Corrupt only the entry's data, which only the CRC can detect.
    disk.bytesOf(`wal/${name}`).fill(1, 2 * 4096 + 85, 2 * 4096 + 87);
    const place = { kind: 'corrupt', offset: 2 * 4096 };
    await expect(readOnce(wal, 0, 1)).rejects.toMatchObject(place);
  });

  it('does not mistake a concurrent append for corruption', async () => {
    const disk = new SteppedDisk();
    const wal = await bootstrapped(disk);
    await append(wal, records(0, { entries: entries(1, 2) }));
    const [name = ''] = disk.names('wal');
    const folder = await result<Directory>((done) => disk.root.directory('wal', done));
    const file = await result<DiskFile>((done) => folder.open(name, done));
    const prototype = Object.getPrototypeOf(file) as DiskFile;
    const { read } = prototype;
    const held = new Promise<() => void>((resolve) => {
      jest.spyOn(prototype, 'read').mockImplementation(function (this: DiskFile, into, at, done) {
        read.call(this, into, at, (error, bytes) => resolve(() => done(error, bytes)));
      });
    });
    const reading = readOnce(wal, 0, 1);
    const response = await held;
    jest.restoreAllMocks();
    await grow(wal, 0, 3, 4);
    response();
    expect(texts(await reading)).toEqual(texts(entries(1, 2)));
    expect(texts(await readAll(wal, 0, 1))).toEqual(texts(entries(1, 4)));
  });

  it('survives the deletion of the segment being read', async () => {
    const wal = await bootstrapped(new SteppedDisk());
    await grow(wal, 0, 1, 20);
    await append(wal, records(0, { snapshot: marker(20, 'twenty') }));
    const reading = readOnce(wal, 0, 1);
    wal.release(0, 20);
    // Released entries are no longer indexed, so the result is empty and not an error.
    await expect(reading).resolves.toEqual([]);
    expect(wal.status().state).toBe('ready');
  });

  it('closes a deleted segment once, also when a read ends while it is being deleted', async () => {
    const disk = new SteppedDisk();
    const wal = await bootstrapped(disk);
    await grow(wal, 0, 1, 20);
    await append(wal, records(0, { snapshot: marker(20, 'twenty') }));
    const [first = ''] = disk.names('wal');
    const folder = await result<Directory>((done) => disk.root.directory('wal', done));
    const file = await result<DiskFile>((done) => folder.open(first, done));
    const close = jest.spyOn(Object.getPrototypeOf(file), 'close');
    const held: (() => void)[] = [];
    const prototype = Object.getPrototypeOf(disk.root) as Directory;
    const { unlink } = prototype;
    jest.spyOn(prototype, 'unlink').mockImplementation(function (this: Directory, name, done) {
      held.push(() => unlink.call(this, name, done));
    });
    const reading = readOnce(wal, 0, 1);
    wal.release(0, 20);
    await reading;
    for (const run of held) run();
    await settled();
    const paths = close.mock.contexts.map((one) => (one as DiskFile).path);
    jest.restoreAllMocks();
    expect(paths.filter((path) => path.endsWith(first))).toHaveLength(1);
    expect(wal.status().state).toBe('ready');
  });
});

describe('the snapshot trigger', () => {
  it('counts record bytes above the snapshot, not padding', async () => {
    const disk = new SteppedDisk();
    const wal = await bootstrapped(disk);
    const one = records(0, { entries: entries(1, 1) });
    const bytes = wal.bytesOf(one);
    expect(bytes).toBeLessThan(100);
    await append(wal, one);
    await grow(wal, 0, 2, 10);
    expect(wal.bytesSince(0)).toBe(10 * bytes);
    await append(wal, records(0, { snapshot: marker(6, 'six') }));
    expect(wal.bytesSince(0)).toBe(4 * bytes);
    await closeWal(wal);
    const again = await openTestWal(disk.root);
    expect(again.bytesSince(0)).toBe(4 * bytes);
    await append(again, records(0, { snapshot: marker(20, 'twenty', true) }));
    expect(again.bytesSince(0)).toBe(0);
  });
});

describe('replicas', () => {
  it('of a group can be replaced only after a tombstone, by a higher id', async () => {
    const disk = new SteppedDisk();
    const wal = await bootstrapped(disk);
    await append(wal, records(0, { entries: entries(1, 3) }));
    await append(wal, records(0, { tombstone: true }));
    expect(wal.groupLog(0)).toMatchObject({ replicaId: 0, tombstonedReplicaId: 1, lastIndex: 0 });
    await append(
      wal,
      records(0, { replicaId: 8, hardState: hardState(3), snapshot: marker(0, '') }),
    );
    await append(wal, records(0, { replicaId: 8, entries: entries(1, 1, 3) }));
    await closeWal(wal);
    const again = await openTestWal(disk.root);
    expect(again.groupLog(0)).toMatchObject({ replicaId: 8, tombstonedReplicaId: 1, lastIndex: 1 });
    expect(texts(await readAll(again, 0, 1))).toEqual(texts(entries(1, 1, 3)));
  });
});

function withoutFirst(log: { readonly firstIndex: number }): unknown {
  return { ...log, firstIndex: 0 };
}

describe('a large block', () => {
  it('is loaded once when its entries are read one by one', async () => {
    const sizes = { segmentBytes: 2 ** 20, blockBytesMax: 2 ** 18 };
    const wal = await openTestWal(new SteppedDisk().root, sizes);
    await append(wal, records(0, { hardState: hardState(1), snapshot: marker(0, '') }));
    const written = entries(1, 8, 1, 40_000);
    await append(wal, records(0, { entries: written.slice(0, 4) }));
    await append(wal, records(0, { entries: written.slice(4) }));
    const read = [];
    for (const { index } of written) read.push(...(await readOnce(wal, 0, index, 1)));
    expect(texts(read)).toEqual(texts(written));
    expect(new Set(read.map(({ data }) => data.buffer)).size).toBe(2);
  });
});
