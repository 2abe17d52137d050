// Graceful shutdown of real processes: clients see no errors, and the local cluster launcher stops
// its nodes in order.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterProcess, freePorts, nodeStatus, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { HealthClient, KVClient, HealthCheckResponse_ServingStatus as Serving } from '@cashe/proto';
import { status } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { ByHand } from './support/by-hand.js';
import { call, failure, openClient } from './support/calls.js';
import { report } from './support/report.js';
import { launcherCommand, ServerProcess } from './support/server-process.js';
import { Writer } from './support/writer.js';

/**
 * Repeats the signal until the process exits, because it ignores repeats within the first 500 ms.
 */
async function insist(signal: () => void, exited: Promise<unknown>): Promise<void> {
  const timer = setInterval(signal, 100);
  await exited;
  clearInterval(timer);
}

/** Whether the node's log shows that it was the leader when it received the signal. */
function ledWhenSignalled(log: string): boolean {
  const lines = log.slice(0, log.indexOf('"message":"stopping"')).split('\n');
  const last = lines.findLast((line) => line.includes('"message":"leadership"'));
  return last?.includes('"role":"leader"') === true;
}

describe('SIGTERM', () => {
  let cluster: ClusterProcess;
  beforeAll(async () => {
    cluster = await ClusterProcess.start({ logLevel: 'info' });
  });
  afterAll(() => cluster?.stop('kill'));

  it('to a busy leader transfers leadership, drains requests and exits 0', async () => {
    const writer = await Writer.connect(cluster.endpoints);
    writer.run();
    await writer.acknowledges(1_000);
    // Looked up after the load started, because the load may have caused an election.
    const leader = await cluster.leader();
    const health = openClient(HealthClient, leader.clientAddress);
    const seen: Serving[] = [];
    const watch = health.watch({ service: 'cashe.v1.KV' });
    watch.on('data', (response: { status: Serving }) => seen.push(response.status));
    const ended = new Promise<{ code: number }>((resolve) => watch.on('error', resolve));
    const kv = openClient(KVClient, leader.clientAddress);
    const value = Buffer.from('in flight');
    const entries = Array.from({ length: 200 }, (_, i) => ({
      key: `unary-${i}`,
      value,
      keepTtl: false,
    }));
    const inFlight = entries.map((entry) => call(kv, kv.set, entry));
    // Make sure that the requests have been sent before the signal is.
    await Promise.race(inFlight);
    const exit = await leader.kill('SIGTERM');
    expect(exit).toEqual({ exitCode: 0, signal: null });
    const outcomes = await Promise.allSettled(inFlight);
    expect(outcomes.filter(({ status: how }) => how === 'rejected')).toEqual([]);
    await writer.acknowledges(1_000);
    report(
      'longest gap between acknowledgements, SIGTERM of the leader',
      `${await writer.halt()} ms`,
    );
    expect(writer.errors).toEqual([]);
    expect(await writer.differences()).toEqual([]);
    // A slow machine may have had no leader for part of the time.
    expect(seen).toContain(Serving.SERVING);
    expect(seen.at(-1)).toBe(Serving.NOT_SERVING);
    expect((await ended).code).toBe(status.UNAVAILABLE);
    const log = leader.logTail();
    // On a slow machine it may have lost leadership just before the signal.
    if (ledWhenSignalled(log))
      expect(log).toContain('"message":"leadership transferred","complete":true');
    for (const client of [health, kv]) client.close();
    await writer.close();
  });

  it('repeated after 500 ms exits immediately', async () => {
    const [first, other] = cluster.nodes.filter((node) => node.isRunning);
    if (first === undefined || other === undefined) throw new Error('two are to be left');
    other.pause();
    const kv = openClient(KVClient, first.clientAddress);
    const value = Buffer.from('never');
    const stuck = failure(kv, kv.set, { key: 'stuck', value, keepTtl: false });
    const beganMs = performance.now();
    const { exited } = first;
    await insist(() => void first.kill('SIGTERM'), exited);
    expect(await exited).toEqual({ exitCode: 130, signal: null });
    expect(performance.now() - beganMs).toBeGreaterThan(500);
    expect(status[(await stuck).code]).toBe('UNAVAILABLE');
    kv.close();
    other.resume();
  });
});

describe('the launcher of the local cluster', () => {
  const ids = ['raft0', 'raft1', 'raft2'];
  let hand: ByHand;
  let port = 0;

  beforeAll(async () => {
    hand = await ByHand.plan();
    [port = 0] = await freePorts(1);
  });
  afterAll(() => hand?.end());

  const endpoints = (): string[] => ids.map((_, i) => `127.0.0.1:${port + i}`);
  const dataDir = (nodes: number): string => join(hand.directory, `local-${nodes}`);

  /** The name of each directory lock contains the node's pid. */
  const nodePids = (nodes = ids.length): number[] =>
    ids.slice(0, nodes).flatMap((id) =>
      readdirSync(join(dataDir(nodes), id)).flatMap((name) => {
        const pid = Number(/^lock-([0-9]+)-/.exec(name)?.[1] ?? 0);
        return isAlive(pid) ? [pid] : [];
      }),
    );

  async function launch(nodes = ids.length): Promise<ServerProcess> {
    const places = [`--nodes=${nodes}`, `--base-port=${port}`, `--data-dir=${dataDir(nodes)}`];
    const args = [...places, '--verbose'];
    const launcher = hand.keep(new ServerProcess(args, launcherCommand));
    await launcher.printed('Ctrl-C stops it');
    return launcher;
  }

  const nodesAreGone = (nodes?: number): Promise<boolean> =>
    waitUntil('the nodes have ended', 100_000, async () => {
      return nodePids(nodes).length === 0 || undefined;
    });

  it('prints addresses, leader and examples, and stops the leader last', async () => {
    const launcher = await launch();
    expect(launcher.stdout).toContain('Cashe serves: 3 nodes');
    expect(launcher.stdout).toMatch(/raft[012] .*leads/);
    expect(launcher.stdout).toContain(`npx cashe get greeting --endpoint=localhost:${port}`);
    await using cashe = await connect({ endpoints: endpoints(), timeoutMs: 100_000 });
    await cashe.set('greeting', 'hello');
    const { groups } = await nodeStatus(`127.0.0.1:${port}`, 60_000);
    launcher.signal('SIGINT');
    expect(await launcher.exited).toEqual({ code: 0, signal: null });
    const stops = launcher.stdout.split('\n').flatMap((line) => {
      const node = /^(raft[012]) \| .*\bstopped\b/.exec(line)?.[1];
      return node === undefined ? [] : [node];
    });
    expect([...stops].sort()).toEqual(ids);
    expect(stops.at(-1)).toBe(groups[0]?.leader?.nodeId);
    expect(nodePids()).toEqual([]);
  });

  it('keeps its data across restarts, and its nodes exit when it is killed', async () => {
    const launcher = await launch();
    {
      await using cashe = await connect({ endpoints: endpoints(), timeoutMs: 100_000 });
      expect(await cashe.get('greeting')).toBe('hello');
    }
    expect(nodePids()).toHaveLength(3);
    await launcher.kill();
    await nodesAreGone();
  });

  it('kills the nodes at the second Ctrl-C', async () => {
    const launcher = await launch(1);
    const [still = 0] = nodePids(1);
    process.kill(still, 'SIGSTOP');
    await insist(() => launcher.signal('SIGINT'), launcher.exited);
    // A late signal may kill the process after it has removed its handler. A shell reports 130
    // either way.
    const { code, signal } = await launcher.exited;
    expect([130, 'SIGINT']).toContain(code ?? signal);
    await nodesAreGone(1);
  });
});

function isAlive(pid: number): boolean {
  if (pid === 0) return false;
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false; // The process is gone; it was killed and left its lock behind.
  }
}
