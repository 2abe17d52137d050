/** The test fixture for one `Wal` implementation on one medium, with the suite's shared checks. */
import { expect } from '@jest/globals';
import { StorageError } from '../../src/errors.js';
import { SteppedDisk } from '../support/memory-disk.js';
import { append, closeWal } from '../support/wal.js';
import type { ChangedRange } from './changed-range.js';
import { type DiskImage, EMPTY_IMAGE, type Medium, type MediumFactory } from './medium.js';
import { digest, powerLosses, stoppedEverywhere } from './power-loss.js';
import {
  type HistoryStep,
  ONE_MORE,
  type OpenWal,
  observe,
  type Progress,
  writeHistory,
} from './wal-history.js';

export interface WalImplementation {
  readonly open: OpenWal;
  readonly medium: MediumFactory;
  /** The bits flipped in every byte of a small log. */
  readonly bits: readonly number[];
}

/** A WAL's contents and files after one step of a history. */
export interface Stage {
  readonly said: string;
  readonly image: DiskImage;
}

/** One corrupted byte within the range that an append wrote. */
interface DamagedByte extends ChangedRange {
  readonly at: number;
  readonly isLast: boolean;
}

export class WalBench {
  readonly open: OpenWal;
  readonly bits: readonly number[];
  readonly medium: Medium;

  private constructor({ open, bits }: WalImplementation, medium: Medium) {
    this.open = open;
    this.bits = bits;
    this.medium = medium;
  }

  static async create(implementation: WalImplementation): Promise<WalBench> {
    return new WalBench(implementation, await implementation.medium());
  }

  dispose(): void {
    this.medium.dispose();
  }

  /** The log before the first step of `history` and after each, written on a memory disk. */
  async stagesOf(history: readonly HistoryStep[]): Promise<Stage[]> {
    const stages: Stage[] = [];
    const disk = new SteppedDisk();
    await writeHistory(this.open, disk.root, history, { acknowledged: 0 }, async (wal) => {
      // Let the background preallocation of the next segment finish first.
      await new Promise((resolve) => setImmediate(resolve));
      stages.push({ said: await observe(wal), image: disk.image() });
    });
    return stages;
  }

  /** The log before and after the last step of `history`. */
  async lastStages(history: readonly HistoryStep[]): Promise<readonly [Stage, Stage]> {
    const [before, after] = (await this.stagesOf(history)).slice(-2);
    if (before === undefined || after === undefined) throw new Error('a history has steps');
    return [before, after];
  }

  /** Opens the WAL on `image` and returns its contents, or the error. */
  async reopened(image: DiskImage): Promise<string | StorageError> {
    await this.medium.load(image);
    try {
      const wal = await this.open(this.medium.root, 2);
      const said = await observe(wal);
      await closeWal(wal);
      return said;
    } catch (error) {
      if (error instanceof StorageError) return error;
      throw error;
    }
  }

  /** Opens the image left by a power loss, appends to it, and reopens it. */
  async expectRecovery(image: DiskImage, allowed: readonly string[]): Promise<void> {
    await this.medium.load(image);
    const wal = await this.open(this.medium.root, 2);
    const said = await observe(wal);
    if (!allowed.includes(said)) expect(said).toEqual(allowed[0]);
    await append(wal, ONE_MORE);
    const more = await observe(wal);
    await closeWal(wal);
    const again = await this.open(this.medium.root, 3);
    const found = await observe(again);
    if (found !== more) expect(found).toEqual(more);
    await closeWal(again);
  }

  /**
   * Recovers from every state that a power loss during `history` can leave. Returns their count.
   */
  async losePower(history: readonly HistoryStep[]): Promise<number> {
    const blank: Stage = { said: '[]', image: EMPTY_IMAGE };
    const stages = await this.stagesOf(history);
    const seen = new Set<string>();
    const run = (disk: SteppedDisk, progress: Progress): Promise<void> =>
      writeHistory(this.open, disk.root, history, progress);
    for await (const { disk, progress } of stoppedEverywhere(() => ({ acknowledged: 0 }), run)) {
      const done = progress.acknowledged;
      const allowed = [stages[done], stages[done + 1]].map((stage) => (stage ?? blank).said);
      for (const image of powerLosses(disk)) {
        const key = `${done} ${digest(image)}`;
        if (seen.has(key)) continue;
        seen.add(key);
        await this.expectRecovery(image, allowed);
      }
    }
    return seen.size;
  }

  /** Damage must be harmless, be rejected with its location, or drop only the log's last step. */
  async expectSound(
    image: DiskImage,
    stages: readonly Stage[],
    place: DamagedByte,
  ): Promise<'harmless' | 'rejected' | 'dropped'> {
    const found = await this.reopened(image);
    // This runs thousands of times, so call the slow `expect` only on a mismatch.
    if (found instanceof StorageError) {
      const { kind, file, offset, message } = found;
      const isNamed = file.endsWith(place.path) && message.includes(file);
      const isPlaced = place.from <= offset && offset <= place.at;
      if (kind !== 'corrupt' || !isNamed || !isPlaced) expect(found).toEqual(place);
      return 'rejected';
    }
    if (found === stages.at(-1)?.said) return 'harmless';
    const dropped = place.isLast ? stages.at(-2)?.said : undefined;
    if (found !== dropped) expect([place, found]).toEqual([place, dropped]);
    return 'dropped';
  }
}
