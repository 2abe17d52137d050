// A new replica's snapshot is throttled to leave time for clients, up to a limit. The test controls
// how long each chunk takes, on virtual time.
import { describe, expect, it } from '@jest/globals';
import { type SnapshotFiles, throttled } from '../../src/snapshot/throttle.js';
import { verifySnapshot, writeChunks } from '../../src/snapshot/write.js';
import { AsyncTime } from '../support/virtual-time.js';

const CHUNKS = 100;
const CHUNK_BYTES = 10;
const bytes = CHUNKS * CHUNK_BYTES;
const configuration = { voters: [1], votersOutgoing: [], learners: [], replicaIdMax: 1 };
const meta = { lastIncludedIndex: 1, lastIncludedTerm: 1, configuration };

interface Case {
  readonly chunkMs: number;
  readonly throttledUntilMs?: number;
}

function slowFiles(time: AsyncTime, { chunkMs, throttledUntilMs = Infinity }: Case): SnapshotFiles {
  const after = (ms: number, run: () => void) => time.at(time.nowMs + ms, run);
  let left = CHUNKS;
  const files: SnapshotFiles = {
    chunkBytesMax: CHUNK_BYTES,
    begin: (_group, _meta, done) =>
      done(undefined, {
        bytes: 0,
        write: (_chunk, written) => after(chunkMs, () => written(undefined)),
        commit: () => undefined,
        abort: () => undefined,
      }),
    open: (_file, done) =>
      done(undefined, {
        bytes,
        meta,
        group: 0,
        read: (read) => {
          if (left-- === 0) read(undefined, undefined);
          else after(chunkMs, () => read(undefined, new Uint8Array(CHUNK_BYTES)));
        },
        close: (closed) => closed(undefined),
      }),
  };
  const throttle = {
    clock: { nowMs: () => time.nowMs, wallMs: () => 0 },
    scheduler: { after },
    config: { snapshotRestMsMax: 5_000 },
    isThrottled: () => time.nowMs < throttledUntilMs,
  };
  return throttled(files, throttle, bytes);
}

const passes = {
  read: (files: SnapshotFiles, done: () => void) => verifySnapshot(files, 'file', done),
  written: (files: SnapshotFiles, done: () => void) =>
    files.begin(0, meta, (_error, writer) => {
      writeChunks(writer!, new Uint8Array(bytes), CHUNK_BYTES, done);
    }),
};

describe.each(['read', 'written'] as const)('a snapshot that is %s with throttling', (pass) => {
  async function lasts(given: Case): Promise<number> {
    const time = new AsyncTime();
    const startMs = time.nowMs;
    const throttledUntilMs = startMs + (given.throttledUntilMs ?? Infinity);
    const ends: number[] = [];
    passes[pass](slowFiles(time, { ...given, throttledUntilMs }), () => ends.push(time.nowMs));
    await time.until(() => ends.length > 0, 100_000, 'its end');
    return ends[0]! - startMs;
  }

  it('sleeps seven times as long as its chunks take', async () => {
    expect([await lasts({ chunkMs: 0.5 }), await lasts({ chunkMs: 2 })]).toEqual([400, 1_600]);
  });

  it('sleeps no longer than the limit, however slow the chunks are', async () => {
    expect(await lasts({ chunkMs: 30 })).toBe(3_000 + 5_000);
  });

  it('stops sleeping once something is waiting for it', async () => {
    expect(await lasts({ chunkMs: 2, throttledUntilMs: 800 })).toBe(900);
  });
});
