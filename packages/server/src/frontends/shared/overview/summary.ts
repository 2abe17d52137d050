/** Combines the reports of all nodes into the cluster overview. */

import { progressText, type Settings, type StepProgress, unpackSlots } from '@cashe/codec';
import type { MemberView, TopologyView } from '@cashe/host';
import type {
  ActivityPoint,
  GetOverviewResponse,
  HotKey,
  LongCommand,
  NodeOverview,
  NodeReport,
  ReplicaReport,
  Samples,
  ShardOverview,
} from '@cashe/proto';
import { EVICTION_WARNING } from '../../../telemetry/activity/eviction-warning.js';
import { asPrefixes } from '../../../telemetry/activity/key-patterns.js';
import { listedClients } from './client-uses.js';
import { LISTED_MAX } from './node-report.js';

/** The report of each member, by node id; undefined if the member did not respond. */
type Reports = ReadonlyMap<string, NodeReport | undefined>;

type Summary = Pick<GetOverviewResponse, 'problems' | 'nodes' | 'shards' | 'history' | 'samples'>;

type Layout = Pick<TopologyView, 'groupCount' | 'members' | 'replicas' | 'slots'>;

export function summarize(
  layout: Layout,
  reports: Reports,
  settings: Pick<Settings, 'eviction'> | undefined,
): Summary {
  const responses = [...reports.values()].filter((report) => report !== undefined);
  // A node that is not in a cluster yet has no slot map.
  const slots = layout.slots.length > 0 ? [...unpackSlots(layout.slots)] : [];
  // The layout has no replicas of retired shards.
  const shards = Array.from({ length: layout.groupCount }, (_, group) =>
    shardOf(group, slots.filter((owner) => owner === group).length, layout, reports),
  ).filter(({ group, slots, replicas }) => group === 0 || slots > 0 || replicas.length > 0);
  const nodes = layout.members.map((member) => nodeOf(member, reports, shards));
  const isLosingCollections =
    settings?.eviction === 'lru' && responses.some((report) => report.evictsCollections);
  const problems = [
    ...outages(shards, nodes),
    ...nodes.flatMap((node) => nodeProblems(node, reports.get(node.nodeId))),
    ...nodes.flatMap((node) => cutLinks(node, nodes, reports.get(node.nodeId))),
    ...(isLosingCollections ? [EVICTION_WARNING] : []),
  ];
  return { problems, nodes, shards, history: historyOf(responses), samples: samplesOf(responses) };
}

/** Removes the counts and sizes that include keys which the caller may not read. */
export function withoutKeyCounts({ history, nodes, shards, samples, ...rest }: Summary): Summary {
  return {
    ...rest,
    history: history.map((point) => ({ ...point, bytes: 0 })),
    nodes: nodes.map((node) => ({ ...node, bytes: 0 })),
    shards: shards.map((shard) => ({ ...shard, entries: 0, bytes: 0 })),
    samples: samples && { ...samples, keysExamined: 0 },
  };
}

function replicaOf(report: NodeReport | undefined, group: number): ReplicaReport | undefined {
  return report?.replicas.find((replica) => replica.group === group);
}

function shardOf(group: number, slots: number, layout: Layout, reports: Reports): ShardOverview {
  const places = layout.replicas.filter((place) => place.group === group);
  const states = places.flatMap(({ nodeId }) => replicaOf(reports.get(nodeId), group) ?? []);
  const newest = states.toSorted((a, b) => b.appliedIndex - a.appliedIndex)[0];
  const commitIndex = Math.max(0, ...states.map((state) => state.commitIndex));
  const term = Math.max(0, ...states.map((state) => state.term));
  const leader = places.find(({ nodeId }) => {
    const state = replicaOf(reports.get(nodeId), group);
    return state?.leader === true && state.term === term;
  });
  return {
    group,
    slots,
    leader: leader?.nodeId ?? '',
    term,
    entries: newest?.entries ?? 0,
    bytes: newest?.bytes ?? 0,
    replicas: places.map(({ nodeId, role, leaving }) => {
      const applied = replicaOf(reports.get(nodeId), group)?.appliedIndex;
      const lagEntries = applied === undefined ? undefined : commitIndex - applied;
      return { nodeId, voter: role === 'voter', leaving, lagEntries };
    }),
  };
}

function nodeOf(member: MemberView, reports: Reports, shards: ShardOverview[]): NodeOverview {
  const { nodeId, clientAddress, zone, cordoned, leaving } = member;
  const report = reports.get(nodeId);
  const places = shards.flatMap(({ replicas }) => replicas.filter((one) => one.nodeId === nodeId));
  const last = report?.history.at(-1);
  return {
    nodeId,
    clientAddress,
    zone,
    cordoned,
    leaving,
    reachable: report !== undefined,
    ready: report?.problems.length === 0,
    voter: places.some(({ voter }) => voter),
    leads: shards.filter(({ leader }) => leader === nodeId).map(({ group }) => group),
    replicas: places.length,
    lagEntries: Math.max(0, ...places.map(({ lagEntries }) => lagEntries ?? 0)),
    bytes: sum(report?.replicas ?? [], ({ bytes }) => bytes),
    residentBytes: report?.residentBytes ?? 0,
    opsPerSecond: last === undefined ? 0 : last.reads + last.writes,
    version: report?.version ?? '',
    uptimeMs: report?.uptimeMs ?? 0,
    resources: report?.resources,
  };
}

/** Returns one sentence per cause of an outage, naming the Raft groups that it affects. */
function outages(shards: readonly ShardOverview[], nodes: readonly NodeOverview[]): string[] {
  const responding = new Set(nodes.filter((node) => node.reachable).map((node) => node.nodeId));
  const groupsByCause = new Map<string, number[]>();
  for (const { group, leader, replicas, slots } of shards) {
    // A shard that a split has just created has no keys yet.
    if (leader !== '' || (group > 0 && slots === 0)) continue;
    const known = replicas.filter(({ voter }) => voter);
    const voters = (known.length > 0 ? known : replicas).map(({ nodeId }) => nodeId);
    const missing = voters.filter((nodeId) => !responding.has(nodeId));
    const effect = slots === 0 ? 'Members and settings cannot be changed' : 'Keys are unavailable';
    const cause =
      missing.length > 0 && 2 * missing.length >= voters.length
        ? `no majority without ${missing.join(', ')}`
        : 'no leader yet';
    const text = `${effect}: ${cause}`;
    groupsByCause.set(text, [...(groupsByCause.get(text) ?? []), group]);
  }
  return [...groupsByCause].map(([text, groups]) =>
    shards.length === 1 ? `${text}.` : `${text} (shard ${groups.join(', ')}).`,
  );
}

function nodeProblems({ nodeId }: NodeOverview, report: NodeReport | undefined): string[] {
  if (report === undefined) return [`Node ${nodeId} does not respond.`];
  const others = [...(report.health?.warnings ?? []), ...stepSentences(nodeId, report.steps)];
  if (report.problems.length === 0) return others;
  return [`Node ${nodeId} is not ready: ${report.problems.join('; ')}.`, ...others];
}

/** A member that does not respond has a sentence of its own. */
function cutLinks(
  { nodeId }: NodeOverview,
  nodes: readonly NodeOverview[],
  report: NodeReport | undefined,
): string[] {
  return nodes
    .filter((peer) => peer.reachable && report?.health?.unreachableMembers.includes(peer.nodeId))
    .map((peer) => `Node ${nodeId} has no connection to ${peer.nodeId}.`);
}

export function stepSentences(nodeId: string, steps: readonly StepProgress[]): string[] {
  return steps.map((step) => `Node ${nodeId} is ${progressText(step)}.`);
}

/**
 * Merges the nodes' histories. Points are aligned by age, not by timestamp, so that a node with a
 * wrong clock still lines up.
 */
function historyOf(reports: readonly NodeReport[]): ActivityPoint[] {
  const length = Math.max(0, ...reports.map(({ history }) => history.length));
  return Array.from({ length }, (_, at) => {
    const points = reports.flatMap(({ history }) => history.at(at - length) ?? []);
    const total = (name: keyof ActivityPoint): number => sum(points, (point) => point[name]);
    const highest = (name: keyof ActivityPoint): number =>
      Math.max(0, ...points.map((point) => point[name]));
    return {
      reads: total('reads'),
      writes: total('writes'),
      hits: total('hits'),
      misses: total('misses'),
      evictions: total('evictions'),
      latencyP50Us: highest('latencyP50Us'),
      latencyP99Us: highest('latencyP99Us'),
      bytes: highest('bytes'),
    };
  });
}

/** In an election, two nodes can report the keys of one shard. Only the later leader's count. */
function currentSamples(
  { replicas, samples }: NodeReport,
  reports: readonly NodeReport[],
): Samples | undefined {
  const isDeposed = ({ entries, group, leader, term }: ReplicaReport): boolean =>
    leader &&
    entries > 0 &&
    reports.map((other) => replicaOf(other, group)).some((one) => one?.leader && one.term > term);
  if (samples === undefined || !replicas.some(isDeposed)) return samples;
  const prefixes = (samples.prefixes ?? []).map((row) => ({
    ...row,
    keys: 0,
    bytes: 0,
    keysWithoutTtl: 0,
  }));
  return { ...samples, prefixes, largestKeys: [], keysExamined: 0 };
}

/** Every node reports each long command, and the client's own node knows the most about it. */
function longCommandsOf(all: readonly Samples[]): LongCommand[] {
  const detail = ({ address, clientName }: LongCommand): number => (address + clientName).length;
  const copies = all
    .flatMap(({ longCommands }) => longCommands ?? [])
    .sort((a, b) => detail(a) - detail(b));
  const best = new Map(
    copies.map((one) => [`${one.command} ${one.durationUs} ${one.principal}`, one]),
  );
  return top([...best.values()], ({ durationUs }) => durationUs);
}

function samplesOf(reports: readonly NodeReport[]): Samples | undefined {
  const all = reports.flatMap((report) => currentSamples(report, reports) ?? []);
  if (all.length === 0) return undefined;
  // Sum each key's rates across nodes. Several nodes can report the same key, because followers
  // serve stale reads and leaders change.
  const hot = new Map<string, HotKey>();
  for (const { key, readsPerMinute, writesPerMinute } of all.flatMap(({ hotKeys }) => hotKeys)) {
    const id = `${key?.database} ${key?.escaped} ${key?.name}`;
    const merged = hot.get(id) ?? { key, readsPerMinute: 0, writesPerMinute: 0 };
    merged.readsPerMinute += readsPerMinute;
    merged.writesPerMinute += writesPerMinute;
    hot.set(id, merged);
  }
  const largest = all.flatMap(({ largestKeys }) => largestKeys);
  const slow = all.flatMap(({ slowRequests }) => slowRequests);
  return {
    hotKeys: top([...hot.values()], (key) => key.readsPerMinute + key.writesPerMinute),
    largestKeys: top(largest, ({ bytes }) => bytes),
    slowRequests: top(slow, ({ durationUs }) => durationUs),
    longCommands: longCommandsOf(all),
    pauses: top(
      all.flatMap(({ pauses }) => pauses),
      ({ timeMs }) => timeMs,
    ),
    clients: listedClients(all.flatMap(({ clients }) => clients ?? [])),
    prefixes: asPrefixes(all.flatMap(({ prefixes }) => prefixes ?? [])),
    keysExamined: sum(all, ({ keysExamined }) => keysExamined),
  };
}

function top<Item>(items: Item[], measure: (item: Item) => number): Item[] {
  return items.sort((a, b) => measure(b) - measure(a)).slice(0, LISTED_MAX);
}

function sum<Item>(items: readonly Item[], measure: (item: Item) => number): number {
  return items.reduce((total, item) => total + measure(item), 0);
}
