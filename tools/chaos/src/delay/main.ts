/** `npm run chaos -- delay`: measures how network latency affects throughput and response time. */

import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { loadavg, tmpdir } from 'node:os';
import {
  ClusterProcess,
  describeMachine,
  freePorts,
  grouped,
  LoadProcess,
  type LoadResult,
  machineText,
  medianRun,
  runCommand,
  say,
  table,
} from '@cashe/bench';
import type { Network } from '../proxy/network.js';
import { ProxiedMembers } from '../proxy/proxied-members.js';
import { TcpProxy } from '../proxy/tcp-proxy.js';
import { Wire } from '../proxy/wire.js';
import { type DelayOptions, delayUsage, parseDelayOptions } from './options.js';

const head = ['op', 'callers', 'ops/s', 'delayed', 'ratio', 'p50 ms', 'delayed', 'round trips'];

const trips = 51;

type Run = LoadResult & { readonly opsPerSecond: number };

async function run(args: readonly string[]): Promise<number> {
  const options = parseDelayOptions(args);
  if (options === undefined) {
    say(delayUsage);
    return 0;
  }
  say(machineText(describeMachine(tmpdir())));
  const routes = new ProxiedMembers();
  const cluster = await ClusterProcess.start({ routes });
  const { network } = routes;
  const endpoints = cluster.nodes.map((_, node) => network.address('clients', node));
  const caller = new LoadProcess();
  try {
    await caller.connect(endpoints);
    await caller.fill(options.valueBytes);
    const tripMs = (await roundTripMs(options.delayMs)) - (await roundTripMs(0));
    say(`${options.delayMs} ms each way; a bare round trip takes ${tripMs.toFixed(1)} ms more`);
    say(table([head, ...(await measure(caller, network, options, tripMs))]));
    say(
      `load average after ${loadavg()
        .map((value) => value.toFixed(1))
        .join(' ')}`,
    );
  } finally {
    await caller.stop();
    await cluster.stop('kill');
    await routes.close();
  }
  return 0;
}

async function measure(
  caller: LoadProcess,
  network: Network,
  options: DelayOptions,
  tripMs: number,
): Promise<string[][]> {
  const rows: string[][] = [];
  for (const op of ['set', 'get'] as const) {
    for (const callers of options.callers) {
      const calls = { ...options, op, callers };
      await caller.run({ ...calls, seconds: 1 });
      const near: Run[] = [];
      const far: Run[] = [];
      // Alternate runs with and without the delay, so that background load affects both equally.
      for (let round = 0; round < options.rounds; round += 1) {
        network.delay(0);
        near.push(rated(await caller.run(calls)));
        network.delay(options.delayMs);
        far.push(rated(await caller.run(calls)));
      }
      rows.push(rowOf(op, callers, medianRun(near), medianRun(far), tripMs));
    }
  }
  return rows;
}

function rated(result: LoadResult): Run {
  return { ...result, opsPerSecond: result.ops / result.seconds };
}

function rowOf(op: string, callers: number, near: Run, far: Run, tripMs: number): string[] {
  return [
    op,
    String(callers),
    grouped(near.opsPerSecond),
    grouped(far.opsPerSecond),
    (far.opsPerSecond / near.opsPerSecond).toFixed(2),
    near.p50Ms.toFixed(2),
    far.p50Ms.toFixed(2),
    ((far.p50Ms - near.p50Ms) / tripMs).toFixed(2),
  ];
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('delay', delayUsage, () => run(args));
}

/**
 * Measures the median round-trip time to an echo server through a proxy with this one-way delay.
 */
async function roundTripMs(delayMs: number): Promise<number> {
  const [port = 0, targetPort = 0] = await freePorts(2);
  const [there, back] = [new Wire(), new Wire()];
  there.delay(delayMs);
  back.delay(delayMs);
  const proxy = new TcpProxy({ port, targetPort, there, back });
  const echo = createServer((socket) => socket.setNoDelay(true).pipe(socket));
  echo.listen(targetPort, '127.0.0.1');
  await once(echo, 'listening');
  await proxy.open();
  const socket = connect(port, '127.0.0.1').setNoDelay(true);
  try {
    return await medianTripMs(socket);
  } finally {
    socket.destroy();
    await proxy.refuse();
    echo.close();
  }
}

async function medianTripMs(socket: Socket): Promise<number> {
  const times: number[] = [];
  for (let trip = 0; trip < trips; trip += 1) {
    const startMs = performance.now();
    socket.write('x');
    await once(socket, 'data');
    times.push(performance.now() - startMs);
  }
  return times.toSorted((a, b) => a - b)[(trips - 1) / 2] ?? 0;
}
