/**
 * `cashe recover` (R47): a cluster that has lost its majority for good goes on from one node. The
 * directory is read and others are asked first; nothing changes before `run`.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from '@cashe/host';
import type { Configuration } from '@cashe/raft';
import type { NodeOptions } from '../../config/options.js';
import { realClock, realScheduler } from '../../real-time.js';
import { AuditLog } from '../../telemetry/audit-log.js';
import { createLogger } from '../../telemetry/log.js';
import { Storage } from '../wiring/storage.js';
import { loadMaterial } from '../wiring/tls.js';
import { storageSizes } from '../wiring/tuning.js';
import { type AskedMember, askMembers } from './live-members.js';
import { emptyGroup, makeOnlyVoter } from './single-voter.js';
import {
  groupCountOf,
  nodesOf,
  ownNode,
  placementOf,
  RecoveryRefusal,
  readSurvivor,
  type SurvivingGroup,
  type Survivor,
} from './survivor.js';

/** A group as a node has it: of several survivors the one with the highest log is to go on. */
interface RecoverableGroup {
  readonly group: number;
  /** Whose log it is: this node's, or that of another that was given. */
  readonly from: string;
  /** Ids of nodes; of both halves while the voters were changing. */
  readonly voters: readonly string[];
  /** Known to be committed; the rest of the log may be, too. */
  readonly committedIndex: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
  /** When the newest entry was written here, as ISO 8601; undefined: nothing ever was. */
  readonly newestEntry: string | undefined;
  readonly newestEntryAgeMs: number | undefined;
}

/** That no directory has which was given. */
interface LostGroup {
  readonly group: number;
  /** Ids of the nodes that had it, as far as this one knows. */
  readonly nodes: readonly string[];
}

export interface RecoveryReport {
  readonly directory: string;
  readonly clusterId: string;
  readonly nodeId: string;
  /** Where the other nodes join afterwards, unless this node moves. */
  readonly clientAddress: string;
  readonly groups: readonly RecoverableGroup[];
  /** These begin anew without a key, if that was asked for; else it is refused. */
  readonly lostGroups: readonly LostGroup[];
  /** Those are all groups of the cluster. */
  readonly isWhole: boolean;
  /** All other members, which are out afterwards. */
  readonly members: readonly AskedMember[];
  /** This node is the only voter of all these groups. */
  readonly isAlone: boolean;
  /** Why it must not be done as things are. */
  readonly refusal: string | undefined;
}

export interface Recovery {
  readonly report: RecoveryReport;
  /** Once; rejects with a `StorageError` or a `RecoveryRefusal`, and may be begun anew then. */
  run(): Promise<void>;
}

type RecoveryOptions = Pick<NodeOptions, 'dataDir' | 'tls' | 'log' | 'audit' | 'raft'>;

interface RecoveryScope {
  /** undefined: all, and only that way also group 0. */
  readonly groups?: readonly number[] | undefined;
  /** Directories of other nodes that survived, for groups of keys of which they have more. */
  readonly from: readonly string[];
  /** Groups that are nowhere begin anew, empty. */
  readonly isLossAccepted: boolean;
}

/**
 * Throws a `StorageError` for a directory that is in use or cannot be read, a `RecoveryRefusal` for
 * one that nothing can be recovered from.
 */
export async function openRecovery(
  options: RecoveryOptions,
  scope: RecoveryScope,
): Promise<Recovery> {
  const survivor = await readSurvivor(options.dataDir);
  const plan = await planOf(survivor, scope);
  const report = await reportOf(survivor, plan, options);
  return {
    report,
    run: async () => {
      if (report.refusal !== undefined) throw new RecoveryRefusal(report.refusal);
      await audited(options, report, () => write(options, survivor, plan));
    },
  };
}

interface Found {
  readonly from: Survivor;
  readonly group: SurvivingGroup;
}

interface RecoveryPlan {
  readonly isWhole: boolean;
  readonly found: readonly Found[];
  readonly lost: readonly number[];
  readonly isLossAccepted: boolean;
}

async function planOf(survivor: Survivor, scope: RecoveryScope): Promise<RecoveryPlan> {
  const { from, isLossAccepted } = scope;
  const all = Array.from({ length: groupCountOf(survivor) }, (_, group) => group);
  const wanted = [...new Set(scope.groups ?? all)];
  const isWhole = all.every((group) => wanted.includes(group)) && wanted.length === all.length;
  if (isWhole) {
    const others = await othersOf(survivor, from);
    const found = all.flatMap((group) => best(group, survivor, group === 0 ? [] : others) ?? []);
    const lost = all.filter((group) => found.every((one) => one.group.log.group !== group));
    return { isWhole, found, lost, isLossAccepted };
  }
  if (wanted.includes(0)) {
    const why = 'group 0 says where all others are, and goes on with them only';
    throw new RecoveryRefusal(`${why}: leave out --group`);
  }
  if (from.length > 0 || isLossAccepted) {
    const why = '--from and --lost-groups are for all groups';
    throw new RecoveryRefusal(`${why}: with --group, take a node that has the group`);
  }
  const found = wanted.map((group) => {
    const own = best(group, survivor, []);
    if (own !== undefined) return own;
    throw new RecoveryRefusal(notHere(survivor, group));
  });
  return { isWhole, found, lost: [], isLossAccepted };
}

function notHere(survivor: Survivor, group: number): string {
  const { groups, identity } = survivor;
  const there = groups.map(({ log }) => log.group).join(', ');
  const why = `${identity.nodeId} has no group ${group}, only ${there}`;
  if (group >= groupCountOf(survivor)) return `${why}: the cluster has none of that number`;
  const nodes = hostsOf(survivor, group).join(', ');
  return (
    `${why}: take a node that has it (${nodes}). If all of those are lost, recover all groups: ` +
    'stop every node, leave out --group, and name the directories of the others with --from=DIR'
  );
}

async function othersOf(survivor: Survivor, from: readonly string[]): Promise<readonly Survivor[]> {
  const others: Survivor[] = [];
  for (const path of from) {
    const other = await readSurvivor(path);
    if (other.genesis.clusterId !== survivor.genesis.clusterId) {
      throw new RecoveryRefusal(`${path} belongs to another cluster`);
    }
    others.push(other);
  }
  return others;
}

/** As an election would have it; of equal ones this node's. */
function best(group: number, survivor: Survivor, others: readonly Survivor[]): Found | undefined {
  let most: Found | undefined;
  for (const from of [survivor, ...others]) {
    const found = from.groups.find(({ log }) => log.group === group);
    if (found === undefined) continue;
    const ahead =
      most && (found.lastTerm - most.group.lastTerm || found.lastIndex - most.group.lastIndex);
    if (ahead === undefined || ahead > 0) most = { from, group: found };
  }
  return most;
}

function hostsOf(survivor: Survivor, group: number): readonly string[] {
  const nodes = nodesOf(survivor);
  return placementOf(survivor).flatMap((placed) => {
    const node = nodes.find(({ nodeUid }) => nodeUid === placed.nodeUid);
    return placed.group === group && node !== undefined ? [node.nodeId] : [];
  });
}

async function reportOf(
  survivor: Survivor,
  plan: RecoveryPlan,
  options: RecoveryOptions,
): Promise<RecoveryReport> {
  const { genesis, identity, path } = survivor;
  const { nodeId } = identity;
  const { found, lost, isWhole } = plan;
  const members = await asked(survivor, { id: nodeId, tls: options.tls });
  const isAlone = found.every(({ from, group: { log, configuration } }) => {
    return from === survivor && votersOf(configuration).every((id) => id === log.replicaId);
  });
  const lostGroups = lost.map((group) => ({ group, nodes: hostsOf(survivor, group) }));
  return {
    directory: path,
    clusterId: genesis.clusterId,
    nodeId,
    members,
    isWhole,
    lostGroups,
    clientAddress: nodesOf(survivor).find((node) => node.nodeId === nodeId)?.clientAddress ?? '',
    isAlone: isAlone && lost.length === 0,
    groups: found.map((one) => groupReport(survivor, one)),
    refusal:
      (isWhole
        ? rejectionOf(nodeId, members, undefined)
        : partRejectionOf(nodeId, members, found)) ??
      (plan.isLossAccepted ? undefined : lossOf(nodeId, lostGroups)),
  };
}

/** Without this node's certificate nobody is asked: an operator sees that, and can go on. */
async function asked(
  survivor: Survivor,
  options: Parameters<typeof loadMaterial>[0],
): Promise<readonly AskedMember[]> {
  const self = ownNode(survivor);
  const members = nodesOf(survivor).filter((node) => node !== self);
  let material: Awaited<ReturnType<typeof loadMaterial>>;
  try {
    material = await loadMaterial(options, silent, undefined);
  } catch (error) {
    const answer = `not asked: ${(error as Error).message}`;
    return members.map(({ nodeId, clientAddress }) => {
      return { nodeId, clientAddress, isAlive: false, groups: [], movedAway: [], answer };
    });
  }
  try {
    const replicas = survivor.groups.map(({ log }) => log).filter(({ group }) => group > 0);
    return await askMembers({ self, replicas, material }, members);
  } finally {
    material?.close();
  }
}

/** What is wrong with certificates shows in the answers. */
const silent: Logger = {
  error: () => undefined,
  warn: () => undefined,
  info: () => undefined,
  debug: () => undefined,
};

function votersOf({ voters, votersOutgoing }: Configuration): readonly number[] {
  return [...new Set([...voters, ...votersOutgoing])];
}

/** A node of which there is no record any more has only the id of its replica. */
function nameOf(survivor: Survivor, group: number, id: number): string {
  const nodes = [...nodesOf(survivor), ...survivor.genesis.founders];
  const placed = placementOf(survivor).find((one) => one.group === group && one.replicaId === id);
  const node = nodes.find((one) => {
    return placed === undefined ? one.replicaId === id : one.nodeUid === placed.nodeUid;
  });
  return node?.nodeId ?? `replica ${id}`;
}

function groupReport(
  survivor: Survivor,
  { from, group: { log, lastIndex, lastTerm, configuration } }: Found,
): RecoverableGroup {
  const { group } = log;
  const writtenMs = log.lastEntryWallTimeMs;
  const hasTime = writtenMs > 0;
  return {
    group,
    from: from.identity.nodeId,
    voters: votersOf(configuration).map((id) => nameOf(survivor, group, id)),
    committedIndex: Math.max(log.hardState.commitIndex, log.snapshot?.meta.lastIncludedIndex ?? 0),
    lastTerm,
    lastIndex,
    newestEntry: hasTime ? new Date(writtenMs).toISOString() : undefined,
    newestEntryAgeMs: hasTime ? realClock.wallMs() - writtenMs : undefined,
  };
}

/**
 * A member that lives has a copy of its own, and perhaps a majority with this node. `groups`: only
 * who has one of these counts; undefined: everybody.
 */
function rejectionOf(
  nodeId: string,
  members: readonly AskedMember[],
  groups: readonly number[] | undefined,
): string | undefined {
  const alive = members.filter((one) => {
    return one.isAlive && (groups?.some((group) => one.groups.includes(group)) ?? true);
  });
  if (alive.length === 0) return undefined;
  const named = alive.map((one) => `${one.nodeId} (${one.clientAddress})`).join(', ');
  const first = alive[0]?.clientAddress;
  const what = groups === undefined ? '' : ` that have group ${groups.join(' or ')}`;
  return (
    `not all others${what} are lost: ${named} still runs. Start ${nodeId} as usual and ask ` +
    `'cashe status --endpoint=${first}'; if there is no majority even so, stop them all, compare ` +
    `their logs by 'cashe recover --dry-run', and recover the one that has most`
  );
}

/** A replica that the cluster has let go is deleted as soon as its node runs again (R44). */
function partRejectionOf(
  nodeId: string,
  members: readonly AskedMember[],
  found: readonly Found[],
): string | undefined {
  const groups = found.map(({ group }) => group.log.group);
  const alive = rejectionOf(nodeId, members, groups);
  const gone = groups.find((group) => members.some(({ movedAway }) => movedAway.includes(group)));
  if (alive !== undefined || gone === undefined) return alive;
  return (
    `group ${gone} was moved away from ${nodeId} while that was down, and what is left of it ` +
    'here would be deleted: take a node that had the group last. If all of those are lost, ' +
    'recover all groups: stop every node, leave out --group, and name this directory, too, ' +
    'with --from=DIR'
  );
}

function lossOf(nodeId: string, lost: readonly LostGroup[]): string | undefined {
  if (lost.length === 0) return undefined;
  const named = lost.map(({ group, nodes }) => `group ${group} (${nodes.join(', ')})`).join(', ');
  return (
    `${nodeId} does not have ${named}. If the data directory of such a node is left, name it or ` +
    'a copy of it with --from=DIR; if none is, --lost-groups=empty lets them begin anew, without ' +
    'the keys they had'
  );
}

async function write(
  options: RecoveryOptions,
  survivor: Survivor,
  { found, lost, isWhole }: RecoveryPlan,
): Promise<void> {
  const storage = await Storage.open(survivor.path, storageSizes(options.raft));
  try {
    const ports = await storage.log(survivor);
    for (const { log } of survivor.groups) {
      if (isDeepStrictEqual(ports.wal.groupLog(log.group), log)) continue;
      const what = `${survivor.identity.nodeId} has run meanwhile`;
      throw new RecoveryRefusal(`${what}, and has more than was shown: begin again`);
    }
    // The recovered node contacts these former members, so that they form no second cluster.
    const members = nodesOf(survivor);
    if (isWhole && members.length > 1)
      await storage.updateIdentity({ ...survivor.identity, members });
    const known = found.map(({ group }) => group);
    const empty = lost.map((group) => emptyGroup({ ...survivor, groups: known }, group));
    await makeOnlyVoter(survivor, [...known, ...empty], ports);
  } finally {
    await storage.close();
  }
}

/** A line of the audit log, where the node writes its own (R40). */
async function audited(
  { log: logOptions, audit: level }: RecoveryOptions,
  { nodeId, groups, lostGroups }: RecoveryReport,
  run: () => Promise<void>,
): Promise<void> {
  const log = createLogger({ ...logOptions, nodeId });
  const ports = { sink: log.audit, clock: realClock, scheduler: realScheduler };
  const audit = new AuditLog({ level, ...ports });
  const changes = groups.map(({ group, voters }) => {
    return [`voters of group ${group}`, { from: voters, to: [nodeId] }] as const;
  });
  const emptied = lostGroups.map(({ group, nodes }) => {
    return [`group ${group}, begun anew`, { from: nodes, to: [nodeId] }] as const;
  });
  const event = {
    origin: { principal: `os/${process.getuid?.() ?? 'unknown'}`, address: '' },
    action: 'recover',
    target: nodeId,
    ops: 0,
    changes: Object.fromEntries([...changes, ...emptied]),
  };
  try {
    await run();
    audit.record({ ...event, outcome: 'done' });
  } catch (error) {
    audit.record({ ...event, outcome: 'failed' });
    throw error;
  } finally {
    audit.close();
    await log.close();
  }
}
