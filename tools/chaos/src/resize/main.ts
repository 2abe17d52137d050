/** `npm run chaos -- resize`: measures write latency while a loaded cluster doubles and shrinks. */

import { mkdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  balanced,
  balanceMsMax,
  ClusterProcess,
  describeMachine,
  grouped,
  Latencies,
  machineText,
  moveReplica,
  parseCommand,
  removeMember,
  runCommand,
  say,
  table,
  waitForMembers,
  wholeNumber,
} from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { countDamaged, fillKeys } from '../joins/filled-keys.js';
import { percentile } from '../moves/phases.js';

const usage = `usage: npm run chaos -- resize [options]

Three nodes with default settings grow to six, split automatically, and shrink to three again. At
five nodes, where replica counts are uneven, single replicas are also moved manually.

  --keys N      keys to load, with 300-byte values (default 1000000)
  --writers N   concurrent writers, each with one request in flight (default 64)
  --dir DIR     an empty directory in which to keep data and logs`;

const initialNodes = 3;
const calmMs = 10_000;
const singleMoves = 3;
const callTimeoutMs = 30_000;
const MIB = 2 ** 20;

const keyCount = 10_000;
const writtenValue = 'x'.repeat(64);

async function run(args: readonly string[]): Promise<number> {
  const { values } = parseCommand({
    args: [...args],
    options: {
      keys: { type: 'string', default: '1000000' },
      writers: { type: 'string', default: '64' },
      dir: { type: 'string' },
      help: { type: 'boolean', default: false },
    },
  });
  const { dir, help } = values;
  const keys = wholeNumber('keys', values.keys, 1, 10_000_000);
  const writers = wholeNumber('writers', values.writers, 1, 10_000);
  say(help ? usage : machineText(describeMachine(tmpdir())));
  if (help) return 0;
  if (dir !== undefined) mkdirSync(dir, { recursive: true });
  const cluster = await ClusterProcess.start({ logLevel: 'info', ...(dir && { dir }) });
  try {
    return (await measure(cluster, keys, writers)) ? 0 : 1;
  } finally {
    await cluster.stop('kill');
  }
}

/** Returns true if no call failed and no key was lost. */
async function measure(cluster: ClusterProcess, keys: number, callers: number): Promise<boolean> {
  const cashe = await connect({ endpoints: cluster.endpoints, timeoutMs: callTimeoutMs });
  try {
    await fillKeys(cashe, keys);
    const writers = new Writers(cashe, callers);
    say(await resize(cluster, writers).finally(() => writers.stop()));
    const held = outOfServiceMs(cluster);
    say(`slots out of service: ${percentile(held, 50)} ms, ${percentile(held, 100)} at most`);
    const damaged = await countDamaged(cashe, keys);
    say(`${writers.failed} sets failed, ${damaged} of ${keys} keys are missing or damaged`);
    return writers.failed + damaged === 0;
  } finally {
    await cashe.close();
  }
}

async function resize(cluster: ClusterProcess, writers: Writers): Promise<string> {
  const rows = [['phase', 's', 'sets/s', 'p50 ms', 'p99 ms', 'longest ms', 'MiB in new replicas']];
  const seen = new Set<string>();
  const phase = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    const startMs = performance.now();
    await work();
    const seconds = (performance.now() - startMs) / 1_000;
    const felt = writers.take();
    const times = [50, 99, 100].map((percent) => felt.percentileMs(percent).toFixed(1));
    const moved = (await newBytes(cluster, seen)) / MIB;
    rows.push([name, grouped(seconds), grouped(felt.count / seconds), ...times, grouped(moved)]);
  };
  const splitIs = (isOn: boolean): Promise<unknown> =>
    waitForMembers(cluster, 'a split', ({ progress }) => (progress?.slotsToMove ?? 0) > 0 === isOn);
  await phase('warming up', () => sleep(calmMs));
  await phase('three nodes, one group', () => sleep(calmMs));
  await phase('three more start', () =>
    cluster.startJoiners(initialNodes).then(() => splitIs(true)),
  );
  await phase('the group is split', () => splitIs(false));
  await phase('replicas move to them', () => balanced(cluster, 2 * initialNodes));
  await phase('leaders move to them', () => sleep(calmMs));
  await phase('six nodes', () => sleep(calmMs));
  for (const { exited, id } of cluster.nodes.slice(initialNodes)) {
    const { clientAddress } = cluster.node(0);
    await phase(`${id} leaves`, () =>
      removeMember(clientAddress, id, balanceMsMax).then(() => exited),
    );
    if (cluster.endpoints.length !== 2 * initialNodes - 1) continue;
    await phase('leaders move', () => sleep(calmMs));
    await phase('five nodes', () => sleep(calmMs));
    for (let moved = 0; moved < singleMoves; moved++) {
      await phase('one replica moves', () => moveOne(cluster));
    }
  }
  await phase('three nodes, six groups', () => sleep(calmMs));
  return table(rows);
}

/**
 * Moves a replica from the fullest node to the emptiest, a move that the rebalancer will not undo.
 */
async function moveOne(cluster: ClusterProcess): Promise<void> {
  const size = cluster.endpoints.length;
  const { members, replicas } = await balanced(cluster, size);
  const groupsOn = (nodeId: string): number[] =>
    replicas.filter((one) => one.nodeId === nodeId).map(({ group }) => group);
  const ids = members.map(({ nodeId }) => nodeId);
  const byLoad = ids.toSorted((a, b) => groupsOn(a).length - groupsOn(b).length);
  const [to = '', from = ''] = [byLoad[0], byLoad.at(-1)];
  const group = groupsOn(from).find((one) => !groupsOn(to).includes(one)) ?? 0;
  await moveReplica(cluster.node(0).clientAddress, { group, from, to }, callTimeoutMs);
  await balanced(cluster, size);
}

/** Total data size of the replicas that are not in `seen` yet. Adds them to `seen`. */
async function newBytes(cluster: ClusterProcess, seen: Set<string>): Promise<number> {
  let sum = 0;
  for (const [at, { isRunning }] of cluster.nodes.entries()) {
    for (const { bytes, group, replicaId } of isRunning ? (await cluster.status(at)).groups : []) {
      const name = `${group}/${replicaId}`;
      if (bytes === 0 || seen.has(name)) continue;
      seen.add(name);
      sum += bytes;
    }
  }
  return sum;
}

/**
 * For each migration of hash slots between shards, how long the slots were unavailable according to
 * the node logs.
 */
function outOfServiceMs({ dir, nodes }: ClusterProcess): number[] {
  const logs = nodes.map(({ id }) => readFileSync(join(dir, `${id}.log`), 'utf8')).join();
  return [...logs.matchAll(/"outOfServiceMs":(\d+)/g)].map(([, ms]) => Number(ms));
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('resize', usage, () => run(args));
}

/** Closed-loop writers that record the latency of every set. */
class Writers {
  failed = 0;
  readonly #running: readonly Promise<void>[];
  #latencies = new Latencies();
  #sets = 0;
  #isStopped = false;

  constructor(cashe: Cashe<'string'>, count: number) {
    this.#running = Array.from({ length: count }, () => this.#run(cashe));
  }

  /** Returns the latencies recorded since the last call and resets them. */
  take(): Latencies {
    const latencies = this.#latencies;
    this.#latencies = new Latencies();
    return latencies;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
  }

  async #run(cashe: Cashe<'string'>): Promise<void> {
    while (!this.#isStopped) {
      const startMs = performance.now();
      await cashe
        .set(`written:${this.#sets++ % keyCount}`, writtenValue)
        .catch(() => this.failed++);
      this.#latencies.note(performance.now() - startMs);
    }
  }
}
