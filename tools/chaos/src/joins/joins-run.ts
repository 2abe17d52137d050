/**
 * Two nodes join a cluster of one that has much data, and leadership is handed to whoever lags as
 * soon as they vote. Nobody may be thrown out or end, writes go on, and none is lost.
 */
import { mkdirSync } from 'node:fs';
import {
  ClusterProcess,
  listMembers,
  type NodeProcess,
  nodeStatus,
  transferLeadership,
  waitUntil,
} from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { MemberRole } from '@cashe/proto';
import { Availability } from '../availability.js';
import { readEverything } from '../final-reads.js';
import type { ChaosOptions } from '../options.js';
import { Recorder } from '../recorder.js';
import { judge, type Verdict } from '../verdict.js';
import { Workload } from '../workload.js';
import { countDamaged, fillKeys } from './filled-keys.js';

type JoinsOptions = Pick<
  ChaosOptions,
  'seed' | 'keys' | 'noWriteMsMax' | 'calmPauses' | 'command' | 'say'
> & {
  /** For data and logs; is made. */
  readonly dir: string;
};

export interface JoinsFigures {
  readonly keys: number;
  readonly joinedMs: number;
  readonly ops: number;
  /** Without an acknowledged write, by what went on. */
  readonly longestMs: ReadonlyMap<string, number>;
  readonly verdict: Verdict;
}

const joiners = 2;
const handOvers = 8;
const handOverMs = 30_000;
/** A joiner restores and applies everything, on processors that others want too. */
const joinMsMax = 600_000;
const serveMsMax = 120_000;
const callTimeoutMs = 5_000;
const fillTimeoutMs = 60_000;
const opsMax = 300_000;
/** Logical bytes: key, value, and what an entry counts beside them. */
const bytesPerKey = 512;
const bytesMin = 256 * 2 ** 20;

export async function runJoins(options: JoinsOptions): Promise<JoinsFigures> {
  const { keys, dir, command } = options;
  mkdirSync(dir, { recursive: true });
  const bytes = bytesMin + keys * bytesPerKey;
  const args = [`--max-bytes=${bytes}`];
  const cluster = await ClusterProcess.start({ size: 1, dir, logLevel: 'info', args, command });
  const ends: string[] = [];
  let isOver = false;
  const watch = (node: NodeProcess): void => {
    void node.exited.then(({ exitCode, signal }) => {
      if (!isOver) ends.push(`${node.id} ended by itself (${signal ?? exitCode})`);
    });
  };
  let filler: Cashe<'string'> | undefined;
  try {
    watch(cluster.node(0));
    filler = await connect({ endpoints: cluster.endpoints, timeoutMs: fillTimeoutMs });
    await fillKeys(filler, keys);
    options.say(`${keys} keys are set; ${joiners} nodes join`);
    return await joinAndHandOver(options, { cluster, filler, watch, ends });
  } finally {
    isOver = true;
    await filler?.close();
    await cluster.stop('kill');
  }
}

interface FilledCluster {
  readonly cluster: ClusterProcess;
  readonly filler: Cashe<'string'>;
  readonly watch: (node: NodeProcess) => void;
  /** Nodes that ended by themselves. */
  readonly ends: readonly string[];
}

async function joinAndHandOver(
  options: JoinsOptions,
  { cluster, filler, watch, ends }: FilledCluster,
): Promise<JoinsFigures> {
  const { keys, noWriteMsMax, say } = options;
  const availability = new Availability('joins', performance.now());
  const recorder = new Recorder(availability, opsMax);
  const workload = await Workload.connect(cluster.endpoints, recorder, options);
  const startMs = performance.now();
  let joinedMs = 0;
  workload.start();
  const problems: string[] = [];
  try {
    for (const node of await cluster.startJoiners(joiners)) watch(node);
    await waitUntil('all nodes to vote', joinMsMax, () => allVote(cluster, ends));
    joinedMs = performance.now() - startMs;
    say(`all vote after ${Math.round(joinedMs)} ms; leadership goes to whoever lags`);
    availability.enter('hand-overs');
    // The joiners lag by nature; to ask how far they are would give them time.
    for (const { id } of cluster.nodes.slice(1)) say(await handOver(cluster, id));
    for (let count = joiners; count < handOvers; count += 1) {
      say(await handOver(cluster, await lagging(cluster)));
    }
    await cluster.waitUntilServing(serveMsMax);
    await workload.stop();
    problems.push(...(await readEverything(cluster, recorder)));
    const damaged = await countDamaged(filler, keys);
    if (damaged > 0) problems.push(`${damaged} of ${keys} keys lost what was set before`);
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
  const verdict = judge(ops, [...problems, ...ends, ...recorder.surprises]);
  return { keys, joinedMs, ops: ops.length, longestMs: availability.longestMs, verdict };
}

async function allVote(
  cluster: ClusterProcess,
  ends: readonly string[],
): Promise<true | undefined> {
  if (ends.length > 0) return true; // Which is a violation; there is nothing to wait for.
  return (await votersOf(cluster)) === joiners + 1 ? true : undefined;
}

async function votersOf(cluster: ClusterProcess): Promise<number> {
  const { members } = await listMembers(cluster.node(0).clientAddress, callTimeoutMs);
  return members.filter(({ role }) => role === MemberRole.VOTER).length;
}

/** Any node passes the call on to the leader. A refusal is an answer too. */
async function handOver(cluster: ClusterProcess, id: string): Promise<string> {
  const startMs = performance.now();
  const answer = await transferLeadership(cluster.node(0).clientAddress, id, handOverMs).then(
    () => 'done',
    (error: unknown) => String(error),
  );
  return `leadership to ${id}: ${answer} (${Math.round(performance.now() - startMs)} ms)`;
}

/** Who has applied least of those that do not lead, as the worst operator would choose. */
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
