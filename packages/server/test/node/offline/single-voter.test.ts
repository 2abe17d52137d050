/**
 * Tests that a group which lost its quorum continues from one replica with all of that replica's
 * data, and with indexes, terms and ids that no lost replica can have used. Runs the real WAL and
 * snapshots on an in-memory disk that can crash before any step.
 */
import { type ControlOp, FORMAT_VERSION, openPolicy } from '@cashe/codec';
import type { Configuration, Entry } from '@cashe/raft';
import { beginHistory, checkInvariants, encodeEntry } from '@cashe/store';
import type { FileWal, OpenedStorage } from '@cashe/wal';
import { openDataDirectory, openSnapshotStore } from '@cashe/wal';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { SteppedDisk } from '../../../../core/wal/test/support/memory-disk.js';
import {
  append,
  BLOCK_BYTES_MAX,
  closeWal,
  hardState,
  openTestWal,
  randomBytes,
  randomNumbers,
  records,
  SEGMENT_BYTES,
} from '../../../../core/wal/test/support/wal.js';
import {
  genesisTerms,
  newGenesisRecord,
  readGenesis,
} from '../../../src/node/bootstrap/records.js';
import { emptyGroup, makeOnlyVoter } from '../../../src/node/offline/single-voter.js';
import { nodesOf, type Survivor, survivorIn } from '../../../src/node/offline/survivor.js';
import { Storage } from '../../../src/node/wiring/storage.js';
import { configurationCodec } from '../../../src/rpc/configuration-codec.js';

const GROUPS = [0, 1, 2];
const LAST_INDEX = 10;
const COMMIT_INDEX = 7;
/** The index of the entry that admitted the fourth node, which is also its replica id. */
const FOURTH = 4;
const LOST_TERM = 5;
const SIZES = { segmentBytes: SEGMENT_BYTES, walBytesMax: 64 * SEGMENT_BYTES };

interface Opened {
  readonly storage: Storage;
  readonly opened: OpenedStorage;
  readonly log: () => FileWal;
}

async function open(disk: SteppedDisk): Promise<Opened> {
  const random = randomBytes(randomNumbers(disk.steps + 1));
  let wal: FileWal | undefined;
  const log = (): FileWal => {
    if (wal === undefined) throw new Error('the log is not open');
    return wal;
  };
  const opened: OpenedStorage = {
    data: await openDataDirectory(disk.root, random),
    snapshots: await openSnapshotStore(disk.root, random),
    openLog: async ({ mustExist }) => {
      wal = await openTestWal(disk.root, { mustExist });
      return wal;
    },
    close: () => closeWal(log()),
  };
  const storage = new Storage(opened, { ...SIZES, blockBytesMax: BLOCK_BYTES_MAX });
  return { storage, opened, log };
}

const founders = ['n1', 'n2', 'n3'].map((nodeId) => ({
  nodeId,
  nodeUid: nodeId.repeat(16),
  clientAddress: `${nodeId}:1`,
  raftAddress: `${nodeId}:2`,
  zone: '',
}));

/** The joint configuration in which the fourth node is replacing the third voter. */
const JOINT: Configuration = {
  voters: [1, 2, FOURTH],
  votersOutgoing: [1, 2, 3],
  learners: [],
  replicaIdMax: FOURTH,
};

function entryAt(group: number, index: number): Entry {
  const term = index <= COMMIT_INDEX ? 3 : 4;
  if (group === 0 && index === LAST_INDEX) {
    return { index, term, kind: 'configuration', data: configurationCodec.encode(JOINT) };
  }
  const addresses = { clientAddress: '', raftAddress: '', zone: '' };
  const added = { nodeId: 'n4', nodeUid: 'n4'.repeat(16), ...addresses };
  const ofCluster: Record<number, ControlOp> = {
    [FOURTH]: { kind: 'addNode', ...added, formatVersionMax: FORMAT_VERSION },
    // The number of shards that each node hosts.
    [FOURTH + 1]: { kind: 'changeSettings', changes: { groupsPerNode: 1 }, revision: 0 },
  };
  const control: ControlOp = (group === 0 ? ofCluster[index] : undefined) ?? {
    kind: 'openSession',
    owner: `owner-${index}`,
  };
  const header = {
    formatVersion: FORMAT_VERSION,
    clusterTimeMs: index,
    restartLeases: false,
    envelopes: [],
    recencyHints: [],
    digest: undefined,
    control,
  };
  return { index, term, kind: 'normal', data: encodeEntry({ header, batches: [] }) };
}

async function survivorOf({ storage, opened }: Opened): Promise<Survivor> {
  const names = ['genesis', 'identity'] as const;
  const found = names.map((name) => [name, opened.data.read(name) ?? new Uint8Array()] as const);
  const [genesis, identity] = [storage.genesis(), storage.identity()];
  if (genesis === undefined || identity === undefined) throw new Error('the node is no member');
  const { wal } = await storage.log({ genesis, identity });
  return survivorIn({
    path: '/data',
    problems: [],
    records: new Map(found),
    groupLogs: wal.groupLogs(),
    readEntries: (...reading) => wal.readEntries(...reading),
    open: (file, done) => opened.snapshots.open(file, done),
  });
}

async function recover(disk: SteppedDisk, groups: readonly number[] = GROUPS): Promise<void> {
  const node = await open(disk);
  const survivor = await survivorOf(node);
  const chosen = survivor.groups.filter(({ log }) => groups.includes(log.group));
  const { snapshots } = node.opened;
  await makeOnlyVoter(survivor, chosen, { wal: node.log(), snapshots });
  await node.storage.close();
}

async function read(disk: SteppedDisk): Promise<Survivor> {
  const node = await open(disk);
  const survivor = await survivorOf(node);
  await node.storage.close();
  return survivor;
}

/** The files of a killed node whose two fellow voters are lost. */
let killed: ReadonlyMap<string, Uint8Array>;

beforeAll(async () => {
  const disk = new SteppedDisk();
  const { storage, log } = await open(disk);
  const terms = genesisTerms({ settings: {}, access: openPolicy, keyGroups: 2 }, 2 ** 30);
  const genesis = readGenesis(newGenesisRecord(founders, terms));
  const identity = { nodeId: 'n1', replicaId: 1, members: genesis.founders };
  await storage.admit({ genesis, identity });
  for (const group of GROUPS) {
    const entries = Array.from({ length: LAST_INDEX }, (_, i) => entryAt(group, i + 1));
    const state = hardState(LOST_TERM, 2, COMMIT_INDEX);
    await append(log(), records(group, { hardState: state, entries }));
  }
  killed = disk.image();
  await storage.close();
});

describe('the last surviving replica', () => {
  it('keeps its whole log, also what was not known to be committed', async () => {
    const disk = SteppedDisk.of(killed);
    await recover(disk);
    const { groups } = await read(disk);
    expect(groups.map(({ store }) => store.stats().sessions)).toEqual([7, 10, 10]);
    for (const { store } of groups) checkInvariants(store);
  });

  it('becomes the only voter, even during a membership change', async () => {
    const disk = SteppedDisk.of(killed);
    expect((await read(disk)).groups[0]?.configuration).toEqual(JOINT);
    await recover(disk);
    const survivor = await read(disk);
    for (const { configuration } of survivor.groups) {
      expect(configuration).toMatchObject({ voters: [1], votersOutgoing: [], learners: [] });
    }
    expect(nodesOf(survivor)).toEqual([expect.objectContaining({ nodeId: 'n1', leaving: false })]);
  });

  it('continues far above any term, index, revision or id of the lost replicas', async () => {
    const disk = SteppedDisk.of(killed);
    await recover(disk);
    const { groups } = await read(disk);
    const [meta] = groups;
    for (const { log, store, lastIndex, lastTerm, configuration } of groups) {
      expect(lastTerm).toBeGreaterThan(LOST_TERM + 1_000_000);
      expect(log.hardState).toMatchObject({ currentTerm: lastTerm, votedFor: 1 });
      expect(lastIndex).toBeGreaterThan(1e12);
      expect(store.appliedIndex).toBe(lastIndex);
      expect(store.stats().revision).toBeGreaterThanOrEqual(1e12);
      // Ids that only the lost replicas assigned must count as removed.
      expect(configuration.replicaIdMax).toBe(meta?.lastIndex);
    }
  });

  it('does not touch other groups, or ids that other nodes may still use', async () => {
    const disk = SteppedDisk.of(killed);
    await recover(disk, [2]);
    const { groups } = await read(disk);
    expect(groups.map(({ lastIndex }) => lastIndex > 1e12)).toEqual([false, false, true]);
    expect(groups[2]?.configuration.replicaIdMax).toBe(3);
  });

  it('places all groups on this node under their replica ids', async () => {
    const disk = SteppedDisk.of(killed);
    await recover(disk);
    const [meta, ...others] = (await read(disk)).groups;
    const nodeUid = 'n1'.repeat(16);
    expect(meta?.store.placement()).toEqual([
      { group: 1, nodeUid, replicaId: 1, leaving: false },
      { group: 2, nodeUid, replicaId: 1, leaving: false },
    ]);
    // Each shard's policy and settings revisions must be below the meta group's, so that it adopts
    // the meta group's values.
    const revisions = others.map(({ store }) => [store.accessRevision(), store.settingsRevision()]);
    expect(revisions).toEqual([
      [1, 1],
      [1, 1],
    ]);
    expect([meta?.store.accessRevision(), meta?.store.settingsRevision()]).toEqual([2, 3]);
    // `groupsPerNode` is reset, so that the node's capacity is divided among all shards.
    expect(meta?.store.settings().groupsPerNode).toBe(0);
  });

  it('recreates a lost group under an unused replica id', async () => {
    const disk = SteppedDisk.of(killed);
    const node = await open(disk);
    await survivorOf(node);
    await append(node.log(), records(2, { tombstone: true }));
    const survivor = await survivorOf(node);
    expect(survivor.groups.map(({ log }) => log.group)).toEqual([0, 1]);
    const all = [...survivor.groups, emptyGroup(survivor, 2)];
    await makeOnlyVoter(survivor, all, { wal: node.log(), snapshots: node.opened.snapshots });
    await node.storage.close();
    const { groups } = await read(disk);
    const [meta, , begun] = groups;
    expect(begun?.store.stats()).toMatchObject({ entries: 0, sessions: 0 });
    expect(begun?.log.replicaId).toBe(meta?.lastIndex);
    expect(begun?.configuration.voters).toEqual([begun?.log.replicaId]);
    expect(meta?.store.placement()).toContainEqual(
      expect.objectContaining({ group: 2, replicaId: begun?.log.replicaId }),
    );
    // The index starts very high, because the lost group may already have been recovered on another
    // node.
    expect(begun?.lastIndex).toBeGreaterThan(2e12);
  });

  it('is rejected before revisions overflow', async () => {
    const disk = SteppedDisk.of(killed);
    const node = await open(disk);
    const survivor = await survivorOf(node);
    for (const { store, lastIndex: index } of survivor.groups) {
      beginHistory(store, { index, revision: 2 ** 48 - 1e12 });
    }
    const ports = { wal: node.log(), snapshots: node.opened.snapshots };
    const again = makeOnlyVoter(survivor, survivor.groups, ports);
    await expect(again).rejects.toThrow(/recovered too often/);
  });
});

it('recovery is atomic across groups at any crash point, and can be retried', async () => {
  const whole = SteppedDisk.of(killed);
  await recover(whole);
  const seen = new Set<string>();
  for (let step = 0; step <= whole.steps; step += 1) {
    const disk = SteppedDisk.of(killed);
    disk.stopAtStep = step;
    await Promise.race([recover(disk), disk.stopped]);
    const next = randomNumbers(step);
    const rebooted = disk.crash(() => next() < 0.5);
    const { groups } = await read(rebooted);
    const found = groups.map(({ lastIndex }) => (lastIndex === LAST_INDEX ? 'old' : 'new')).join();
    seen.add(found);
    if (found === 'old,old,old') await recover(rebooted);
    const after = await read(rebooted);
    expect(after.groups.map(({ store }) => store.stats().sessions)).toEqual([7, 10, 10]);
    expect(after.groups.map(({ configuration }) => configuration.voters)).toEqual([[1], [1], [1]]);
  }
  expect([...seen].sort()).toEqual(['new,new,new', 'old,old,old']);
});
