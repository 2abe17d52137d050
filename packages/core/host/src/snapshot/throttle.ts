/**
 * Throttles the first snapshot of a new replica, so that client requests take priority. It is
 * written, sent and restored with a sleep after each chunk. The sleep is proportional to the
 * chunk's elapsed time, including waits for CPU, disk and network, so a busier node throttles more.
 */

import type { HostConfig } from '../host-config.js';
import type { Clock, Scheduler } from '../ports.js';
import type { SnapshotReader, SnapshotStore, SnapshotWriter } from '../storage-ports.js';

/**
 * A throttled learner sleeps this many times as long as it worked. Applying entries then takes an
 * eighth of the time, and receiving and logging them about as much again.
 */
export const SLEEP_PER_WORK = 7;

/** What is needed to write and read a snapshot. */
export type SnapshotFiles = Pick<SnapshotStore, 'begin' | 'chunkBytesMax' | 'open'>;

/** The longest single sleep. Far below the timeout after which a transfer counts as stuck. */
const SLEEP_MS_MAX = 100;

interface Throttle {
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
export function throttled(
  files: SnapshotFiles,
  throttle: Throttle,
  sizeBytes: number = 0,
): SnapshotFiles {
  return {
    chunkBytesMax: files.chunkBytesMax,
    begin: (group, meta, done) =>
      files.begin(group, meta, (error, writer) => {
        done(error, writer && throttledWriter(writer, new SleepSchedule(throttle, sizeBytes)));
      }),
    open: (file, done) =>
      files.open(file, (error, reader) => {
        done(error, reader && throttledReader(reader, new SleepSchedule(throttle, reader.bytes)));
      }),
  };
}

function throttledWriter(writer: SnapshotWriter, sleeps: SleepSchedule): SnapshotWriter {
  return {
    get bytes(): number {
      return writer.bytes;
    },
    write: (chunk, done) =>
      writer.write(chunk, (error) => sleeps.after(chunk.length, () => done(error))),
    commit: (done) => writer.commit(done),
    abort: (done) => writer.abort(done),
  };
}

function throttledReader(reader: SnapshotReader, sleeps: SleepSchedule): SnapshotReader {
  const { bytes, group, meta } = reader;
  return {
    bytes,
    group,
    meta,
    read: (done, chunksMax) =>
      reader.read(
        (error, chunk) => sleeps.after(chunk?.length ?? 0, () => done(error, chunk)),
        sleeps.isActive ? 1 : chunksMax,
      ),
    close: (done) => reader.close(done),
  };
}

/**
 * Schedules the sleeps of one pass over a snapshot, spreading the total sleep budget over all
 * chunks.
 */
class SleepSchedule {
  readonly #throttle: Throttle;
  readonly #sizeBytes: number;
  #earnedBytes = 0;
  #sleptMs = 0;
  #workedMs = 0;
  #sinceMs: number;

  constructor(throttle: Throttle, sizeBytes: number) {
    this.#throttle = throttle;
    this.#sizeBytes = Math.max(1, sizeBytes);
    this.#sinceMs = throttle.clock.nowMs();
  }

  get isActive(): boolean {
    return this.#throttle.isThrottled();
  }

  /** Called after a chunk of `bytes`. Calls `next`, after a sleep if throttled. */
  after(bytes: number, next: () => void): void {
    const { clock, config, isThrottled, scheduler } = this.#throttle;
    const goOn = (): void => {
      this.#sinceMs = clock.nowMs();
      next();
    };
    this.#workedMs += clock.nowMs() - this.#sinceMs;
    this.#earnedBytes = Math.min(this.#sizeBytes, this.#earnedBytes + bytes);
    const earnedMs = (config.snapshotRestMsMax * this.#earnedBytes) / this.#sizeBytes;
    const dueMs = Math.min(earnedMs, SLEEP_PER_WORK * this.#workedMs) - this.#sleptMs;
    const ms = isThrottled() ? Math.min(SLEEP_MS_MAX, Math.floor(dueMs)) : 0;
    this.#sleptMs += ms;
    if (ms > 0) scheduler.after(ms, goOn);
    else goOn();
  }
}
