/**
 * The `joins` scenario: two nodes join a single node that holds a lot of data. As soon as they
 * become voters, leadership is transferred to the nodes that lag most. No node may be removed or
 * crash, writes must continue, and no write may be lost.
 */
import {
  type ClusterProcess,
  listMembers,
  nodeStatus,
  transferLeadership,
  waitUntil,
} from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { MemberRole } from '@cashe/proto';
import { Availability } from '../check/availability.js';
import { type CheckResult, checkHistory } from '../check/check-history.js';
import { ExitWatcher } from '../check/exit-watcher.js';
import { readEverything } from '../check/final-reads.js';
import { Recorder } from '../check/recorder.js';
import type { ChaosOptions } from '../run/options.js';
import { Workload } from '../workload/workload.js';
import { countDamaged, fillKeys, startClusterFor } from './filled-keys.js';

type JoinsOptions = Pick<
  ChaosOptions,
  'seed' | 'keys' | 'noWriteMsMax' | 'calmPauses' | 'command' | 'say'
> & {
  /** Directory for data and logs. Created if missing. */
  readonly dir: string;
};

export interface JoinsResult {
  readonly keys: number;
  readonly joinedMs: number;
  readonly ops: number;
  /** The longest gap between acknowledged writes, by phase. */
  readonly longestMs: ReadonlyMap<string, number>;
  readonly outcome: CheckResult;
}

const joiners = 2;
const transferCount = 8;
const transferTimeoutMs = 30_000;
/** Generous, because a joining node restores all data while competing for CPU. */
const joinMsMax = 600_000;
const serveMsMax = 120_000;
const callTimeoutMs = 5_000;
const fillTimeoutMs = 60_000;
const opsMax = 300_000;

export async function runJoins(options: JoinsOptions): Promise<JoinsResult> {
  const { keys } = options;
  const cluster = await startClusterFor(options, 1);
  const exits = new ExitWatcher();
  let filler: Cashe<'string'> | undefined;
  try {
    exits.watch(cluster.node(0));
    filler = await connect({ endpoints: cluster.endpoints, timeoutMs: fillTimeoutMs });
    await fillKeys(filler, keys);
    options.say(`${keys} keys are set; ${joiners} nodes join`);
    return await joinAndTransfer(options, { cluster, filler, exits });
  } finally {
    exits.expectExit(...cluster.nodes);
    await filler?.close();
    await cluster.stop('kill');
  }
}

interface FilledCluster {
  readonly cluster: ClusterProcess;
  readonly filler: Cashe<'string'>;
  readonly exits: ExitWatcher;
}

async function joinAndTransfer(
  options: JoinsOptions,
  { cluster, filler, exits }: FilledCluster,
): Promise<JoinsResult> {
  const { keys, noWriteMsMax, say } = options;
  const availability = new Availability('joins', performance.now());
  const recorder = new Recorder(availability, opsMax);
  const workload = await Workload.connect(cluster.endpoints, recorder, options);
  const startMs = performance.now();
  let joinedMs = 0;
  workload.start();
  const problems: string[] = [];
  try {
    for (const node of await cluster.startJoiners(joiners)) exits.watch(node);
    await waitUntil('all nodes to vote', joinMsMax, () => allVote(cluster, exits.unexpected));
    joinedMs = performance.now() - startMs;
    say(`all vote after ${Math.round(joinedMs)} ms; transferring leadership to laggards`);
    availability.enter('leader transfers');
    // Transfer to the new nodes first, without checking their progress. They are certain to lag,
    // and a check would give them time to catch up.
    for (const { id } of cluster.nodes.slice(1)) say(await transferTo(cluster, id));
    for (let count = joiners; count < transferCount; count += 1) {
      say(await transferTo(cluster, await lagging(cluster)));
    }
    await cluster.waitUntilServing(serveMsMax);
    await workload.stop();
    problems.push(...(await readEverything(cluster, recorder)));
    const damaged = await countDamaged(filler, keys);
    if (damaged > 0) problems.push(`${damaged} of ${keys} keys lost their value`);
    const members = await votersOf(cluster);
    if (members !== joiners + 1) problems.push(`${members} members vote at the end`);
  } catch (error) {
    problems.push(`liveness: ${error instanceof Error ? error.message : String(error)}`);
  }
  await workload.close();
  for (const [name, ms] of availability.longestMs) {
    if (ms > noWriteMsMax) problems.push(`no write for ${Math.round(ms)} ms during ${name}`);
  }
  const { ops } = recorder.history;
  const outcome = checkHistory(ops, [...problems, ...exits.unexpected, ...recorder.anomalies]);
  return { keys, joinedMs, ops: ops.length, longestMs: availability.longestMs, outcome };
}

async function allVote(
  cluster: ClusterProcess,
  ends: readonly string[],
): Promise<true | undefined> {
  if (ends.length > 0) return true; // A node exited. That is a violation, so stop waiting.
  return (await votersOf(cluster)) === joiners + 1 ? true : undefined;
}

async function votersOf(cluster: ClusterProcess): Promise<number> {
  const { members } = await listMembers(cluster.node(0).clientAddress, callTimeoutMs);
  return members.filter(({ role }) => role === MemberRole.VOTER).length;
}

/** Requests a leader transfer through node 0, which forwards it. A rejection is acceptable. */
async function transferTo(cluster: ClusterProcess, id: string): Promise<string> {
  const startMs = performance.now();
  const response = await transferLeadership(
    cluster.node(0).clientAddress,
    id,
    transferTimeoutMs,
  ).then(
    () => 'done',
    (error: unknown) => String(error),
  );
  return `leadership to ${id}: ${response} (${Math.round(performance.now() - startMs)} ms)`;
}

/** The follower with the lowest applied index: the worst target for a leader transfer. */
async function lagging(cluster: ClusterProcess): Promise<string> {
  const leader = await cluster.leader();
  const followers = cluster.nodes.filter((node) => node !== leader);
  const applied = await Promise.all(
    followers.map(async ({ id, clientAddress }) => {
      const status = await nodeStatus(clientAddress, callTimeoutMs).catch(() => undefined);
      return { id, index: status?.groups[0]?.appliedIndex ?? 0 };
    }),
  );
  return applied.toSorted((a, b) => a.index - b.index)[0]?.id ?? leader.id;
}
