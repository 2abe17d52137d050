/**
 * Enumerates the disk states that a power loss can leave. A run is stopped before each of its
 * steps, and subsets of the unsynced changes (4 KiB pages, names, file lengths) survive, since the
 * kernel may write them back in any order.
 */
import { createHash } from 'node:crypto';
import { SteppedDisk } from '../support/memory-disk.js';
import type { DiskImage } from './medium.js';

/** With up to this many unsynced changes, all subsets are tried (2^6 disk states). */
const EVERY_SUBSET_CHOICES_MAX = 6;

/** The distinct disk states that a restart may find. */
export function powerLosses(disk: SteppedDisk): DiskImage[] {
  const found = new Map<string, DiskImage>();
  const take = (choices: readonly boolean[], otherwise: boolean): number => {
    let requested = 0;
    const after = disk.crash(() => {
      const choice = choices[requested] ?? otherwise;
      requested += 1;
      return choice;
    });
    const image = after.image();
    found.set(digest(image), image);
    return requested;
  };
  const count = Math.max(take([], false), take([], true));
  if (count <= EVERY_SUBSET_CHOICES_MAX) {
    for (let subset = 0; subset < 2 ** count; subset += 1) {
      take(
        Array.from({ length: count }, (_, i) => (subset & (1 << i)) !== 0),
        false,
      );
    }
    return [...found.values()];
  }
  // With more changes, try each one alone, all but each one, every prefix and every suffix.
  for (let one = 0; one < count; one += 1) {
    for (const survives of [true, false]) {
      take([...Array.from({ length: one }, () => !survives), survives], !survives);
      take(
        Array.from({ length: one }, () => survives),
        !survives,
      );
    }
  }
  return [...found.values()];
}

export interface Stopped<T> {
  readonly disk: SteppedDisk;
  /** The run's progress when the disk stopped. */
  readonly progress: T;
}

/**
 * Repeats `run` on a disk that stops before step n, for every n. `run` records how far it got in
 * `progress`. The last result is from a disk that stopped after the whole run.
 */
export async function* stoppedEverywhere<T>(
  blank: () => T,
  run: (disk: SteppedDisk, progress: T) => Promise<void>,
  newDisk: () => SteppedDisk = () => new SteppedDisk(),
): AsyncGenerator<Stopped<T>> {
  for (let step = 0; ; step += 1) {
    const disk = newDisk();
    disk.stopAtStep = step;
    const progress = blank();
    const ended = run(disk, progress).then(() => true);
    const isOver = await Promise.race([ended, disk.stopped.then(() => false)]);
    yield { disk, progress };
    if (isOver) return;
  }
}

export function digest(image: DiskImage): string {
  const hash = createHash('sha1');
  for (const [path, bytes] of [...image].sort(([a], [b]) => (a < b ? -1 : 1))) {
    hash.update(`${path}:${bytes.length}:`).update(bytes);
  }
  return hash.digest('hex');
}
