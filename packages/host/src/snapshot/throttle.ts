/**
 * Throttles the first snapshot of a new replica, so that client requests take priority. It is
 * written, sent and restored with a sleep after each chunk. The sleep is proportional to the
 * chunk's elapsed time, including waits for CPU, disk and network, so a busier node throttles more.
 */

import type { HostConfig } from '../loop/host-config.js';
import type { Clock, Scheduler } from '../ports.js';
import { REST_PER_WORK } from '../replica/catch-up-throttle.js';
import type { SnapshotReader, SnapshotStore, SnapshotWriter } from '../storage-ports.js';

/** What is needed to write and read a snapshot. */
export type SnapshotFiles = Pick<SnapshotStore, 'begin' | 'chunkBytesMax' | 'open'>;

/** The longest single sleep. Far below the timeout after which a transfer counts as stuck. */
const REST_MS_MAX = 100;

interface Pace {
  readonly clock: Clock;
  readonly scheduler: Pick<Scheduler, 'after'>;
  readonly config: Pick<HostConfig, 'snapshotRestMsMax'>;
  /** Checked after each chunk. */
  isThrottled(): boolean;
}

/**
 * Wraps snapshot files with throttling. `sizeBytes` is the estimated size of the snapshot to be
 * written.
 */
export function paced(files: SnapshotFiles, pace: Pace, sizeBytes: number = 0): SnapshotFiles {
  return {
    chunkBytesMax: files.chunkBytesMax,
    begin: (group, meta, done) =>
      files.begin(group, meta, (error, writer) => {
        done(error, writer && throttledWriter(writer, new Rests(pace, sizeBytes)));
      }),
    open: (file, done) =>
      files.open(file, (error, reader) => {
        done(error, reader && throttledReader(reader, new Rests(pace, reader.bytes)));
      }),
  };
}

function throttledWriter(writer: SnapshotWriter, rests: Rests): SnapshotWriter {
  return {
    get bytes(): number {
      return writer.bytes;
    },
    write: (chunk, done) =>
      writer.write(chunk, (error) => rests.after(chunk.length, () => done(error))),
    commit: (done) => writer.commit(done),
    abort: (done) => writer.abort(done),
  };
}

function throttledReader(reader: SnapshotReader, rests: Rests): SnapshotReader {
  const { bytes, group, meta } = reader;
  return {
    bytes,
    group,
    meta,
    read: (done) =>
      reader.read((error, chunk) => rests.after(chunk?.length ?? 0, () => done(error, chunk))),
    close: (done) => reader.close(done),
  };
}

/**
 * Schedules the sleeps of one pass over a snapshot, spreading the total sleep budget over all
 * chunks.
 */
class Rests {
  readonly #pace: Pace;
  readonly #sizeBytes: number;
  #earnedBytes = 0;
  #restedMs = 0;
  #workedMs = 0;
  #sinceMs: number;

  constructor(pace: Pace, sizeBytes: number) {
    this.#pace = pace;
    this.#sizeBytes = Math.max(1, sizeBytes);
    this.#sinceMs = pace.clock.nowMs();
  }

  /** Called after a chunk of `bytes`. Calls `next`, after a sleep if throttled. */
  after(bytes: number, next: () => void): void {
    const { clock, config, isThrottled, scheduler } = this.#pace;
    const goOn = (): void => {
      this.#sinceMs = clock.nowMs();
      next();
    };
    this.#workedMs += clock.nowMs() - this.#sinceMs;
    this.#earnedBytes = Math.min(this.#sizeBytes, this.#earnedBytes + bytes);
    const earnedMs = (config.snapshotRestMsMax * this.#earnedBytes) / this.#sizeBytes;
    const dueMs = Math.min(earnedMs, REST_PER_WORK * this.#workedMs) - this.#restedMs;
    const ms = isThrottled() ? Math.min(REST_MS_MAX, Math.floor(dueMs)) : 0;
    this.#restedMs += ms;
    if (ms > 0) scheduler.after(ms, goOn);
    else goOn();
  }
}
