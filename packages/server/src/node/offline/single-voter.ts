/**
 * Makes this node all that its groups have (R47). Each state is written as a snapshot that begins
 * a new history, and one block of the log then turns to all of them: a crash before that leaves
 * the node as it was, and files that the next attempt or start deletes.
 */

import type { SlotMap } from '@cashe/codec';
import {
  type GroupRecords,
  type SnapshotMarker,
  type SnapshotStore,
  verifySnapshot,
  type Wal,
  writeSnapshot,
} from '@cashe/host';
import type { LogIndex, ReplicaId } from '@cashe/raft';
import { beginHistory, type ClusterStart, createStore } from '@cashe/store';
import { completed } from '../../wal/index.js';
import {
  isLive,
  ownNode,
  placementOf,
  RecoveryRefusal,
  type SurvivingGroup,
  type Survivor,
} from './survivor.js';

/**
 * So far above this replica's own indexes and revisions the new ones begin: further than any lost
 * replica was ahead, were it by months at full speed.
 */
export const HISTORY_STEP = 1e12;
/** Revisions are kept in 48 bits: room for 280 recoveries. */
const REVISION_MAX = 2 ** 48 - HISTORY_STEP;
/**
 * Elections that the lost ones may have held alone. Clients follow whoever leads in the highest
 * term, and a blank replica takes terms up to 2^32 (R3).
 */
const TERM_STEP = 2 ** 20;

interface OnlyVoterPorts {
  readonly wal: Wal;
  readonly snapshots: SnapshotStore;
}

/**
 * All of `groups` or, when it fails, none: then it may be tried again with a new `Survivor`. With
 * group 0 they must be all that the cluster has; those of another node get a replica here.
 */
export async function makeOnlyVoter(
  survivor: Survivor,
  groups: readonly SurvivingGroup[],
  { wal, snapshots }: OnlyVoterPorts,
): Promise<void> {
  const meta = groups.find(({ log }) => log.group === 0);
  const starts = groups.map((one) => startOf(survivor, one, { wal, meta }));
  const cluster = meta && clusterOf(survivor, groups, starts);
  const ended: GroupRecords[] = [];
  const begun: GroupRecords[] = [];
  for (const [at, one] of groups.entries()) {
    const { group } = one.log;
    const before = wal.groupLog(group);
    const kept = before?.snapshot?.file ? [before.snapshot.file] : [];
    await completed((done) => snapshots.retain(group, kept, done));
    const start = starts[at] as Start;
    const { replicaId } = start;
    const snapshot = await newHistory(one, start, group === 0 ? cluster : undefined, snapshots);
    const { lastIncludedTerm, lastIncludedIndex } = snapshot.meta;
    const hardState = {
      currentTerm: lastIncludedTerm,
      votedFor: replicaId,
      commitIndex: lastIncludedIndex,
    };
    if (before !== undefined && isLive(before) && before.replicaId !== replicaId) {
      ended.push({ ...nothingOf(group, before.replicaId), tombstone: true });
    }
    begun.push({ ...nothingOf(group, replicaId), hardState, snapshot });
  }
  await completed((done) => wal.append([...ended, ...begun], done));
}

function nothingOf(group: number, replicaId: ReplicaId): GroupRecords {
  const nothing = { hardState: undefined, entries: [], snapshot: undefined };
  return { group, replicaId, ...nothing, tombstone: false };
}

interface Start {
  readonly replicaId: ReplicaId;
  /**
   * Ids are indexes of group 0's log. Where that begins anew, every id up to there is gone, also
   * those that only the lost replicas gave out; else all that are known here.
   */
  readonly replicaIdMax: ReplicaId;
}

function startOf(
  survivor: Survivor,
  { log: { group, replicaId }, configuration }: SurvivingGroup,
  { wal, meta }: { readonly wal: Wal; readonly meta: SurvivingGroup | undefined },
): Start {
  if (meta === undefined) {
    const known = placementOf(survivor).filter((one) => one.group === group);
    const ids = known.map((one) => one.replicaId);
    return { replicaId, replicaIdMax: Math.max(configuration.replicaIdMax, ...ids) };
  }
  const replicaIdMax = firstIndexOf(meta);
  const isHere = replicaId > 0 && wal.groupLog(group)?.replicaId === replicaId;
  return { replicaId: isHere ? replicaId : replicaIdMax, replicaIdMax };
}

function firstIndexOf({ lastIndex }: SurvivingGroup): LogIndex {
  return lastIndex + HISTORY_STEP;
}

function clusterOf(
  survivor: Survivor,
  groups: readonly SurvivingGroup[],
  starts: readonly Start[],
): ClusterStart {
  const own = ownNode(survivor);
  const placement = groups.flatMap(({ log: { group } }, at) => {
    const { replicaId } = starts[at] as Start;
    return group === 0 ? [] : [{ group, nodeUid: own.nodeUid, replicaId, leaving: false }];
  });
  return {
    // Whoever survives alone stays, also if it was about to leave.
    nodes: [{ ...own, leaving: false }],
    placement,
    accessRevision: 1 + Math.max(...groups.map(({ store }) => store.accessRevision())),
    settingsRevision: 1 + Math.max(...groups.map(({ store }) => store.settingsRevision())),
  };
}

async function newHistory(
  one: SurvivingGroup,
  { replicaId, replicaIdMax }: Start,
  cluster: ClusterStart | undefined,
  snapshots: SnapshotStore,
): Promise<SnapshotMarker> {
  const { log, store, lastTerm } = one;
  const { group, hardState } = log;
  const revision = store.stats().revision + HISTORY_STEP;
  if (revision > REVISION_MAX) {
    const wayOut = 'found a new cluster, and restore a backup into it';
    throw new RecoveryRefusal(`group ${group} was recovered too often: ${wayOut}`);
  }
  const index = firstIndexOf(one);
  beginHistory(store, { index, revision, cluster });
  const meta = {
    lastIncludedIndex: index,
    lastIncludedTerm: Math.max(hardState.currentTerm, lastTerm) + TERM_STEP,
    configuration: { voters: [replicaId], votersOutgoing: [], learners: [], replicaIdMax },
  };
  store.seal();
  const file = await new Promise<string>((resolve, reject) => {
    writeSnapshot(snapshots, store, group, meta, (writeError, name) => {
      if (writeError !== undefined) {
        reject(writeError);
        return;
      }
      // Read back first: once it counts, the log before it cannot be reached any more (R38).
      verifySnapshot(snapshots, name, (error) => {
        if (error === undefined) resolve(name);
        else reject(error);
      });
    });
  });
  return { meta, file, replacesLog: true };
}

/**
 * Whose the slots are when the group begins anew; undefined: as founded. While one is being split,
 * what it has given belongs to the other, which may be the one that was lost.
 */
function slotsOf(
  groups: readonly SurvivingGroup[],
  meta: SurvivingGroup,
  group: number,
): SlotMap | undefined {
  const { later, slots, split } = meta.store.groups();
  if (later.length === 0) return undefined;
  const source = groups.find(({ log }) => log.group === split?.group)?.store.slots.state.map;
  return slots.map((owner, slot) => (source?.[slot] === group ? group : owner));
}

/**
 * A group that nobody has any more, without a key, under the permissions and settings of group 0.
 * How far the lost one had come can only be told from the others; it may have been recovered once
 * more than they, so it begins a step higher.
 */
export function emptyGroup(
  { genesis, groups }: Pick<Survivor, 'genesis' | 'groups'>,
  group: number,
): SurvivingGroup {
  const meta = groups.find(({ log }) => log.group === 0);
  if (meta === undefined) throw new RecoveryRefusal('without group 0 no group begins anew');
  const [settings, access] = [meta.store.settings(), meta.store.access()];
  const store = createStore({ ...genesis.group(group), settings, access });
  const most = (of: (one: SurvivingGroup) => number): number => Math.max(...groups.map(of));
  const lastIndex = most((one) => one.lastIndex) + HISTORY_STEP;
  const revision = most((one) => one.store.stats().revision) + HISTORY_STEP;
  beginHistory(store, { index: lastIndex, revision, slots: slotsOf(groups, meta, group) });
  const lastTerm = most((one) => Math.max(one.lastTerm, one.log.hardState.currentTerm)) + TERM_STEP;
  const hardState = { currentTerm: lastTerm, votedFor: 0, commitIndex: lastIndex };
  const log = {
    group,
    replicaId: 0,
    tombstonedReplicaId: 0,
    hardState,
    snapshot: undefined,
    firstIndex: lastIndex + 1,
    lastIndex,
    lastEntryWallTimeMs: 0,
  };
  const configuration = { voters: [], votersOutgoing: [], learners: [], replicaIdMax: 0 };
  return { log, store, lastIndex, lastTerm, configuration };
}
