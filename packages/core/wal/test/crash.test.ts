/**
 * Tests that every acknowledged append survives a crash and that no partial append does. A seeded
 * workload of appends, truncations, rollovers, snapshots, releases and tombstones runs on a disk
 * that crashes before step n, for every n. Unsynced pages and file names survive at random. After
 * the restart, the WAL must match the model as of the last acknowledged append or the append in
 * flight, and must keep working. The same holds if only the process ends at step n, and whatever
 * the next process finds in the page cache must then survive a power loss.
 */

import type { GroupRecords, SnapshotStore, Wal } from '@cashe/host';
import type { Entry } from '@cashe/raft';
import { describe, expect, it } from '@jest/globals';
import { completed } from '../src/disk.js';
import { openSnapshotStore } from '../src/snapshot-store.js';
import { SteppedDisk } from './support/memory-disk.js';
import {
  append,
  entries,
  hardState,
  marker,
  meta,
  openTestWal,
  randomBytes,
  randomNumbers,
  readAll,
  readSnapshot,
  records,
  testEnvironment,
  texts,
  writeSnapshot,
} from './support/wal.js';

const GROUPS = 2;
const STEPS = 60;
const SEEDS = [1, 2];

interface GroupModel {
  readonly replicaId: number;
  readonly tombstonedReplicaId: number;
  readonly term: number;
  readonly log: readonly Entry[];
  readonly snapshotIndex: number;
  readonly snapshotFile: string;
}

type Model = readonly GroupModel[];

const EMPTY: GroupModel = {
  replicaId: 0,
  tombstonedReplicaId: 0,
  term: 0,
  log: [],
  snapshotIndex: 0,
  snapshotFile: '',
};

function apply(model: Model, one: GroupRecords): Model {
  return model.map((before, group) => {
    if (group !== one.group) return before;
    const known = before.replicaId === one.replicaId;
    const base = known ? before : { ...EMPTY, tombstonedReplicaId: before.tombstonedReplicaId };
    let { log, snapshotIndex, snapshotFile } = base;
    if (one.snapshot !== undefined) {
      snapshotIndex = one.snapshot.meta.lastIncludedIndex;
      snapshotFile = one.snapshot.file;
      if (one.snapshot.replacesLog) log = [];
      log = log.filter((entry) => entry.index > snapshotIndex);
    }
    const first = one.entries[0]?.index ?? Number.POSITIVE_INFINITY;
    log = [...log.filter((entry) => entry.index < first), ...one.entries];
    const term = one.hardState?.currentTerm ?? base.term;
    if (one.tombstone) return { ...EMPTY, tombstonedReplicaId: one.replicaId };
    const { replicaId } = one;
    return { ...base, replicaId, term, log, snapshotIndex, snapshotFile };
  });
}

function lastIndex(model: GroupModel): number {
  return model.log.at(-1)?.index ?? model.snapshotIndex;
}

class Workload {
  readonly #next: () => number;
  readonly #wal: Wal;
  readonly #snapshots: SnapshotStore;
  acknowledged: Model;
  inFlight: Model;

  constructor(wal: Wal, snapshots: SnapshotStore, model: Model, seed: number) {
    this.#wal = wal;
    this.#snapshots = snapshots;
    this.#next = randomNumbers(seed);
    this.acknowledged = model;
    this.inFlight = model;
  }

  async run(steps: number): Promise<void> {
    for (let step = 0; step < steps; step += 1) await this.#step();
  }

  async #step(): Promise<void> {
    const group = this.#below(GROUPS);
    const model = this.acknowledged[group] ?? EMPTY;
    const dice = this.#below(10);
    if (model.replicaId === 0) return this.#found(group, model);
    if (dice === 0 && lastIndex(model) > model.snapshotIndex) return this.#snapshot(group, model);
    if (dice === 1) return this.#install(group, model);
    if (dice === 2 && this.#below(4) === 0) {
      return this.#append(records(group, { replicaId: model.replicaId, tombstone: true }));
    }
    const other = (group + 1) % GROUPS;
    const otherModel = this.acknowledged[other] ?? EMPTY;
    const both = otherModel.replicaId > 0 && this.#below(2) === 0;
    const chunks = [this.#grow(group, model)];
    if (both) chunks.push(this.#grow(other, otherModel));
    await this.#append(...chunks);
  }

  #found(group: number, model: GroupModel): Promise<void> {
    const replicaId = model.tombstonedReplicaId + 1;
    const bootstrapped = { replicaId, hardState: hardState(1), snapshot: marker(0, '') };
    return this.#append(records(group, bootstrapped));
  }

  /** Appends entries, sometimes overwriting the last uncommitted entries with a higher term. */
  #grow(group: number, model: GroupModel): GroupRecords {
    const back = this.#below(4) === 0 ? this.#below(3) : 0;
    const firstIndex = Math.max(model.snapshotIndex + 1, lastIndex(model) + 1 - back);
    const term = model.term + (back > 0 ? 1 : 0);
    const bytes = this.#below(5) === 0 ? 5000 : 40;
    const some = entries(firstIndex, 1 + this.#below(2), term, bytes);
    return records(group, {
      replicaId: model.replicaId,
      hardState: hardState(term),
      entries: some,
    });
  }

  /** Writes the snapshot file, then its marker, and only then releases the segments. */
  async #snapshot(group: number, model: GroupModel): Promise<void> {
    const index = lastIndex(model);
    const file = await this.#write(group, index);
    const snapshot = marker(index, file);
    await this.#append(records(group, { replicaId: model.replicaId, snapshot }));
    await readSnapshot(this.#snapshots, file);
    await completed((done) => this.#snapshots.retain(group, [file], done));
    this.#wal.release(group, index);
  }

  async #install(group: number, model: GroupModel): Promise<void> {
    const index = lastIndex(model) + 3;
    const file = await this.#write(group, index);
    const snapshot = marker(index, file, true);
    await this.#append(records(group, { replicaId: model.replicaId, snapshot }));
    this.#wal.release(group, index);
  }

  #write(group: number, index: number): Promise<string> {
    const chunks = [Buffer.from(`snapshot of ${group} at ${index}`), Buffer.alloc(5000, 7)];
    return writeSnapshot(this.#snapshots, group, meta(index), chunks);
  }

  async #append(...all: readonly GroupRecords[]): Promise<void> {
    this.inFlight = all.reduce(apply, this.acknowledged);
    await append(this.#wal, ...all);
    this.acknowledged = this.inFlight;
  }

  #below(bound: number): number {
    return Math.floor(this.#next() * bound);
  }
}

async function open(disk: SteppedDisk, seed: number): Promise<[Wal, SnapshotStore]> {
  const environment = testEnvironment(seed);
  const wal = await openTestWal(disk.root, { environment });
  const random = randomBytes(randomNumbers(seed + 1));
  return [wal, await openSnapshotStore(disk.root, random)];
}

/** Converts the WAL's contents to a model, and checks that each current snapshot is readable. */
async function observe(wal: Wal, snapshots: SnapshotStore): Promise<Model> {
  const observed: GroupModel[] = [];
  for (let group = 0; group < GROUPS; group += 1) {
    const log = wal.groupLog(group);
    if (log === undefined) {
      observed.push(EMPTY);
      continue;
    }
    const snapshotIndex = log.snapshot?.meta.lastIncludedIndex ?? 0;
    const snapshotFile = log.snapshot?.file ?? '';
    if (snapshotFile !== '') {
      const content = await readSnapshot(snapshots, snapshotFile);
      expect(content.toString('latin1')).toContain(`snapshot of ${group} at ${snapshotIndex}`);
    }
    observed.push({
      replicaId: log.replicaId,
      tombstonedReplicaId: log.tombstonedReplicaId,
      term: log.hardState.currentTerm,
      log: await readAll(wal, group, snapshotIndex + 1),
      snapshotIndex,
      snapshotFile,
    });
  }
  return observed;
}

function describeModel(model: Model): unknown {
  return model.map((group) => ({ ...group, log: texts(group.log) }));
}

type Ending = 'a power loss' | 'a kill' | 'a failed sync';

/** Runs the workload until `ending` hits step `stopAtStep`. Returns false if it finishes first. */
async function crashRun(seed: number, stopAtStep: number, ending: Ending): Promise<boolean> {
  const disk = new SteppedDisk();
  disk.stopAtStep = stopAtStep;
  const hasFailingSync = ending === 'a failed sync';
  let hasFailed = false;
  disk.fault = (step) => {
    if (!hasFailingSync || disk.steps !== stopAtStep || !step.endsWith('sync')) return undefined;
    hasFailed = true;
    return 'EIO';
  };
  const blank = Array.from({ length: GROUPS }, () => EMPTY);
  let workload: Workload | undefined;
  const run = async (): Promise<'ended'> => {
    const [wal, snapshots] = await open(disk, seed);
    workload = new Workload(wal, snapshots, blank, seed);
    await workload.run(STEPS);
    return 'ended';
  };
  const ended = await Promise.race([run(), disk.stopped]).catch((error: unknown) => {
    if (!hasFailed) throw error;
  });
  if (hasFailingSync && !hasFailed) return ended !== 'ended';
  const survival = randomNumbers(seed * 7919 + stopAtStep);
  const chance = survival();
  const after = ending === 'a power loss' ? disk.crash(() => survival() < chance) : disk.kill();

  const [wal, snapshots] = await open(after, seed + 100);
  const observed = await observe(wal, snapshots);
  const acknowledged = workload?.acknowledged ?? blank;
  const inFlight = workload?.inFlight ?? blank;
  const found = describeModel(observed);
  const matches = [acknowledged, inFlight].some((model) => {
    return JSON.stringify(describeModel(model)) === JSON.stringify(found);
  });
  if (!matches) expect(found).toEqual(describeModel(acknowledged));

  // A node confirms what it has recovered without writing it again.
  const rebooted = await open(
    after.crash(() => false),
    seed + 400,
  );
  expect(describeModel(await observe(...rebooted))).toEqual(found);

  // The WAL keeps working, and keeps what it acknowledges from now on.
  const more = new Workload(wal, snapshots, observed, seed + 200);
  await more.run(3);
  await completed((done) => wal.close(done));
  const [again, snapshotsAgain] = await open(
    after.crash(() => false),
    seed + 300,
  );
  const reopened = await observe(again, snapshotsAgain);
  expect(describeModel(reopened)).toEqual(describeModel(more.acknowledged));
  return ended !== 'ended';
}

/** Segments used and segments deleted by the whole workload, without a crash. */
async function segmentsOf(seed: number): Promise<{ used: number; deleted: number }> {
  const disk = new SteppedDisk();
  const [wal, snapshots] = await open(disk, seed);
  const blank = Array.from({ length: GROUPS }, () => EMPTY);
  await new Workload(wal, snapshots, blank, seed).run(STEPS);
  await completed((done) => wal.close(done));
  const sequences = disk.names('wal').map((name) => Number(name.slice(0, 10)));
  return { used: Math.max(...sequences), deleted: Math.min(...sequences) - 1 };
}

describe('crash at every write and sync boundary', () => {
  it('runs through rollovers and deletions of segments', async () => {
    for (const seed of SEEDS) {
      const { used, deleted } = await segmentsOf(seed);
      expect(used).toBeGreaterThan(3);
      expect(deleted).toBeGreaterThan(0);
    }
  });

  it.each([
    ['a power loss', 1],
    ['a power loss', 2],
    ['a kill', 2],
    ['a failed sync', 1],
  ] as const)(
    'keeps what was acknowledged or recovered after %s, seed %i',
    async (ending, seed) => {
      let crashes = 0;
      while (await crashRun(seed, crashes, ending)) crashes += 1;
      expect(crashes).toBeGreaterThan(200);
    },
  );
});
