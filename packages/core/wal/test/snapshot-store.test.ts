/**
 * Tests that a snapshot is either complete or rejected, and that partial files are never listed.
 */

import type { SnapshotStore, SnapshotWriter } from '@cashe/host';
import { CHUNKS_PER_WRITE_MAX } from '@cashe/host';
import { describe, expect, it } from '@jest/globals';
import { completed, result } from '../src/disk.js';
import { AssertionFailure } from '../src/errors.js';
import { openSnapshotStore } from '../src/snapshot-store.js';
import { SteppedDisk } from './support/memory-disk.js';
import {
  meta,
  nextChunk,
  openSnapshot,
  randomBytes,
  randomNumbers,
  readSnapshot,
  writeSnapshot,
} from './support/wal.js';

function openStore(disk: SteppedDisk, seed = 1): Promise<SnapshotStore> {
  return openSnapshotStore(disk.root, randomBytes(randomNumbers(seed)));
}

function begin(store: SnapshotStore, group: number, index: number): Promise<SnapshotWriter> {
  return result((done: Parameters<SnapshotStore['begin']>[2]) => {
    store.begin(group, meta(index), done);
  });
}

function list(store: SnapshotStore, group: number): Promise<readonly string[]> {
  return result<readonly string[]>((done) => store.list(group, done));
}

describe('a snapshot', () => {
  it('is read back chunk by chunk, with its meta', async () => {
    const store = await openStore(new SteppedDisk());
    const chunks = [
      Buffer.alloc(store.chunkBytesMax, 1),
      Buffer.from('x'),
      Buffer.alloc(70_000, 3),
    ];
    const file = await writeSnapshot(store, 4, meta(77, 5), chunks);
    const reader = await openSnapshot(store, file);
    expect([reader.group, reader.meta]).toEqual([4, meta(77, 5)]);
    expect(reader.bytes).toBe(store.chunkBytesMax + 1 + 70_000);
    for (const chunk of chunks) {
      expect(Buffer.from((await nextChunk(reader)) ?? []).equals(chunk)).toBe(true);
    }
    expect(await nextChunk(reader)).toBeUndefined();
    await completed((done) => reader.close(done));
  });

  it('is read back in fewer reads when chunks are joined', async () => {
    const store = await openStore(new SteppedDisk());
    const sizes = [store.chunkBytesMax, 1, 70_000, store.chunkBytesMax, 9];
    const chunks = sizes.map((size) => randomBytes(randomNumbers(size))(size));
    const reader = await openSnapshot(store, await writeSnapshot(store, 0, meta(1), chunks));
    for (const joined of [chunks.slice(0, 3), chunks.slice(3)]) {
      const bytes = await result((done) => reader.read(done, 2));
      expect(Buffer.concat(joined).equals(bytes)).toBe(true);
    }
    expect(await nextChunk(reader)).toBeUndefined();
  });

  it('is complete if it is listed after a crash', async () => {
    const disk = new SteppedDisk();
    const bytes = Buffer.alloc(9_000, 1);
    const file = await writeSnapshot(await openStore(disk), 0, meta(1), [bytes]);
    const found = await openStore(disk.crash(() => false));
    expect(Buffer.from(await readSnapshot(found, file)).equals(bytes)).toBe(true);
  });

  it('that fails at any step leaves no file behind', async () => {
    const disk = new SteppedDisk();
    const store = await openStore(disk);
    const attempt = async (): Promise<void> => {
      const writer = await begin(store, 0, 1);
      try {
        await completed((done) => writer.write(Buffer.alloc(5000), done));
      } catch (error) {
        await completed((done) => writer.abort(done));
        throw error;
      }
      await result<string>((done) => writer.commit(done));
    };
    let failing = 1;
    for (let isFailing = true; isFailing; failing += 1) {
      let steps = 0;
      disk.fault = (step) => {
        if (step === 'read' || step === 'unlink') return undefined;
        steps += 1;
        return steps === failing ? 'ENOSPC' : undefined;
      };
      isFailing = await attempt().then(
        () => false,
        () => true,
      );
      const left = disk.names('snapshots').filter((name) => name.endsWith('.tmp'));
      expect({ failing, left }).toEqual({ failing, left: [] });
    }
    expect(failing).toBeGreaterThan(6);
  });

  it('is split into chunks if it was written in larger pieces', async () => {
    const store = await openStore(new SteppedDisk());
    const bytes = Buffer.alloc(2 * store.chunkBytesMax + 5, 'abc');
    const file = await writeSnapshot(store, 0, meta(1), [bytes]);
    expect(Buffer.from(await readSnapshot(store, file)).equals(bytes)).toBe(true);
  });

  it('fails if a sync in the background has failed, although the last one succeeds', async () => {
    const disk = new SteppedDisk();
    const store = await openStore(disk);
    const writer = await begin(store, 0, 1);
    let syncs = 0;
    disk.fault = (step) => (step === 'datasync' && ++syncs === 1 ? 'EIO' : undefined);
    const piece = Buffer.alloc(CHUNKS_PER_WRITE_MAX * store.chunkBytesMax);
    for (let at = 0; at < 3; at++) await completed((done) => writer.write(piece, done));
    await expect(result<string>((done) => writer.commit(done))).rejects.toThrow('EIO');
    expect(disk.names('snapshots')).toEqual([]);
  });

  it('may be empty', async () => {
    const store = await openStore(new SteppedDisk());
    const file = await writeSnapshot(store, 0, meta(1), []);
    expect(await readSnapshot(store, file)).toHaveLength(0);
  });

  it('allows one call at a time, limits chunks, and rejects calls after commit', async () => {
    const store = await openStore(new SteppedDisk());
    const writer = await begin(store, 0, 1);
    const ignore = (): void => undefined;
    const tooMuch = new Uint8Array(CHUNKS_PER_WRITE_MAX * store.chunkBytesMax + 1);
    expect(() => writer.write(tooMuch, ignore)).toThrow(AssertionFailure);
    const first = completed((done) => writer.write(Buffer.from('a'), done));
    expect(() => writer.write(Buffer.from('b'), ignore)).toThrow(AssertionFailure);
    await first;
    await result<string>((done) => writer.commit(done));
    expect(() => writer.write(Buffer.from('c'), ignore)).toThrow(AssertionFailure);
  });

  it('that was aborted, or not committed before a restart, leaves nothing', async () => {
    const disk = new SteppedDisk();
    const store = await openStore(disk);
    const aborted = await begin(store, 0, 1);
    await completed((done) => aborted.write(Buffer.from('a'), done));
    await completed((done) => aborted.abort(done));
    expect(disk.names('snapshots')).toEqual([]);
    const left = await begin(store, 0, 2);
    await completed((done) => left.write(Buffer.from('a'), done));
    expect(await list(store, 0)).toEqual([]);
    await openStore(disk);
    expect(disk.names('snapshots')).toEqual([]);
  });

  it('that cannot be written reports the error', async () => {
    const disk = new SteppedDisk();
    const store = await openStore(disk);
    const writer = await begin(store, 0, 1);
    disk.fault = (step) => (step === 'write' ? 'ENOSPC' : undefined);
    const written = completed((done) => writer.write(Buffer.from('a'), done));
    await expect(written).rejects.toMatchObject({ kind: 'noSpace' });
    disk.fault = () => undefined;
    await completed((done) => writer.abort(done));
    expect(disk.names('snapshots')).toEqual([]);
  });
});

describe('the store', () => {
  it('lists a group oldest first and keeps only the retained files', async () => {
    const disk = new SteppedDisk();
    const store = await openStore(disk);
    const chunk = [Buffer.from('x')];
    const tenth = await writeSnapshot(store, 1, meta(10), chunk);
    const ninth = await writeSnapshot(store, 1, meta(9), chunk);
    const again = await writeSnapshot(store, 1, meta(10), chunk);
    const other = await writeSnapshot(store, 11, meta(9), chunk);
    expect(new Set([tenth, ninth, again, other]).size).toBe(4);
    expect((await list(store, 1))[0]).toBe(ninth);
    await completed((done) => store.retain(1, [again], done));
    expect(await list(store, 1)).toEqual([again]);
    expect(await list(store, 11)).toEqual([other]);
  });
});
