// A leader that is cut off and whose clocks have stopped never learns that it was replaced.
import { join } from 'node:path';
import { freePorts, waitUntil } from '@cashe/bench';
import { TcpProxy, Wire } from '@cashe/chaos';
import { connect } from '@cashe/client';
import { afterAll, expect, it } from '@jest/globals';
import { ByHand } from './support/by-hand.js';
import { casheCommand, ServerProcess } from './support/server-process.js';

const WAIT_MS = 100_000;
const IDS = ['a', 'b', 'c'];
const proxies: TcpProxy[] = [];
let hand: ByHand;

afterAll(async () => {
  await Promise.all(proxies.map((proxy) => proxy.refuse()));
  await hand?.end();
});

async function proxyFor(address: string, port: number) {
  const wire = new Wire();
  const targetPort = Number(address.split(':')[1]);
  const proxy = new TcpProxy({ port, targetPort, there: wire, back: wire });
  proxies.push(proxy);
  await proxy.open();
  return { address: `127.0.0.1:${port}`, cut: () => wire.hold() };
}

async function startNode(id: string, joins: readonly string[]) {
  const { client, raft, dataDir } = hand.place(id);
  const [clientPort, metricsPort, ...peerPorts] = await freePorts(4);
  const clients = await proxyFor(client, clientPort);
  const routes = new Map();
  for (const peer of IDS.filter((other) => other !== id)) {
    routes.set(peer, await proxyFor(hand.place(peer).raft, peerPorts.pop()));
  }
  const flags = [
    ...[`--id=${id}`, `--data-dir=${dataDir}`, `--listenaddr=${client}`, `--raftaddr=${raft}`],
    `--advertise-addr=${clients.address}`,
    ...[...routes].map(([peer, { address }]) => `--peer-route=${peer}=${address}`),
    ...[`--metricsaddr=127.0.0.1:${metricsPort}`, ...joins],
  ];
  const preload = `--require=${join(__dirname, 'support/stopped-clocks.cjs')}`;
  const process = hand.keep(new ServerProcess([casheCommand, ...flags], preload));
  await process.serves();
  const unconfirmedReads = async () => {
    const text = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text();
    return Number(/^cashe_read_batches_confirmed_total.*"client".* (\d+)$/m.exec(text)?.[1] ?? 0);
  };
  return { id, process, clients, routes, unconfirmedReads };
}

it('never returns the old value to a client that reaches only that leader', async () => {
  hand = await ByHand.plan(...IDS);
  const nodes = [await startNode('a', [])];
  for (const id of ['b', 'c']) {
    nodes.push(await startNode(id, [`--leaderaddr=${hand.place('a').client}`]));
  }
  await hand.voters('a', ...IDS);
  const endpoints = nodes.map(({ clients }) => clients.address);
  await using reader = await connect({ endpoints, timeoutMs: WAIT_MS, connectTimeoutMs: WAIT_MS });
  await reader.set('key', 'old');
  const leader = await waitUntil('a read that the client confirms', WAIT_MS, async () => {
    const leaderId = await hand.leader('a');
    const node = nodes.find(({ id }) => id === leaderId);
    expect(await reader.get('key')).toBe('old');
    return (await node.unconfirmedReads()) > 0 ? node : undefined;
  });
  const others = nodes.filter((node) => node !== leader);

  // Without a pause in between, in which the others could elect a leader and say so.
  leader.process.signal('SIGUSR2');
  for (const { id, clients, routes } of others) {
    for (const link of [clients, routes.get(leader.id), leader.routes.get(id)]) link.cut();
  }
  await leader.process.printed('the clocks have stopped');
  const direct = hand.endpoints(...others.map(({ id }) => id));
  await using writer = await connect({
    endpoints: direct,
    timeoutMs: WAIT_MS,
    connectTimeoutMs: WAIT_MS,
  });
  await writer.set('key', 'new');

  expect(await hand.leader(leader.id)).toBe(leader.id);
  for (let count = 0; count < 3; count++) {
    const read = reader.get('key', { timeoutMs: 500 });
    await expect(read).rejects.toMatchObject({ code: 'DEADLINE_EXCEEDED' });
  }
});
