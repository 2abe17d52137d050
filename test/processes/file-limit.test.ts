// Clients leak connections on every port of nodes that may have only 512 open files.
import { readFileSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { join } from 'node:path';
import { ClusterProcess } from '@cashe/bench';
import { KVClient } from '@cashe/proto';
import { status } from '@grpc/grpc-js';
import { afterEach, expect, it } from '@jest/globals';
import { RespClient } from '../../packages/server/test/support/resp-client.js';
import { until } from '../../packages/server/test/support/until.js';
import { failure, openClient } from './support/calls.js';
import { ServerProcess } from './support/server-process.js';

const FILES_MAX = 512;
let cluster: ClusterProcess;
const cleanups: (() => unknown)[] = [];

afterEach(async () => {
  for (const cleanUp of cleanups.splice(0)) await cleanUp();
  await cluster?.stop('kill');
});

function logged(index: number, text: string) {
  const lines = readFileSync(join(cluster.dir, `${cluster.node(index).id}.log`), 'utf8').split(
    '\n',
  );
  return lines.filter((line) => line.includes(text)).map((line) => JSON.parse(line));
}

/** Resolves to whether the node has responded. The connection then stays open. */
function leakTcp(address: string, request: string): Promise<boolean> {
  const socket = connectTcp(Number(address.split(':')[1]), '127.0.0.1').on('error', () => {});
  cleanups.push(() => socket.destroy());
  socket.write(request);
  return new Promise((resolve) => {
    socket.once('data', (reply) => resolve(!String(reply).startsWith('-ERR')));
    socket.once('close', () => resolve(false));
  });
}

function leakGrpc(address: string): Promise<boolean> {
  const session = connectHttp2(`http://${address}`).on('error', () => {});
  cleanups.push(() => session.destroy());
  const headers = { ':method': 'POST', 'content-type': 'application/grpc' };
  const call = session.request({ ...headers, ':path': '/cashe.v1.KV/Get' }).on('error', () => {});
  return new Promise((resolve) => {
    call.once('response', () => resolve(true)).once('close', () => resolve(false));
    call.end(Buffer.from('\0\0\0\0\x03\x0a\x01k'));
  });
}

const HTTP2_PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0';
const HTTP_REQUEST = 'GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n';

it.each([0, 2])('with %i I/O threads, snapshots, failovers and admins work', async (threads) => {
  cluster = await ClusterProcess.start({
    args: [
      `--io-threads=${threads}`,
      ...['redis', 'rest', 'metrics'].map((port) => `--${port}addr=127.0.0.1:0`),
    ],
    config: { raft: { snapshot_bytes: '1MiB', segment_bytes: '6MiB' } },
    launcher: () => ['sh', '-c', `ulimit -n ${FILES_MAX} && exec "$@"`, 'sh'],
    logLevel: 'info',
  });
  const leader = await cluster.leader();
  const followers = [0, 1, 2].filter((index) => cluster.node(index) !== leader);
  const apps: RespClient[] = [];
  for (const index of followers) {
    const node = cluster.node(index);
    const [redis, rest, metrics] = ['Redis', 'REST', 'metrics'].map(
      (port) => logged(index, `"${port} listening"`)[0].address,
    );
    const app = new RespClient(redis);
    apps.push(app);
    cleanups.push(() => app.close());
    const [{ connectionsMax }] = logged(index, 'the limit on open files');
    expect(await app.call('CONFIG', 'GET', 'maxclients')).toEqual([
      'maxclients',
      `${connectionsMax}`,
    ]);
    let accepted = 0;
    const leaks = [
      () => leakTcp(redis, 'PING\r\n'),
      () => leakTcp(rest, HTTP_REQUEST),
      () => leakTcp(metrics, HTTP_REQUEST),
      () => leakGrpc(node.clientAddress),
    ];
    for (let round = 0; round < 5; round++) {
      const attempts = Array.from({ length: FILES_MAX / 4 }, (_, at) => leaks[at % 4]());
      accepted += (await Promise.all(attempts)).filter(Boolean).length;
    }
    expect(accepted).toBeGreaterThan(connectionsMax / 2);
    expect(accepted).toBeLessThan(FILES_MAX - 128);
    // The node closes idle HTTP connections after a while, but it never closes these.
    while (await leakTcp(redis, 'PING\r\n'));
    const kv = openClient(KVClient, node.clientAddress);
    cleanups.push(() => kv.close());
    expect((await failure(kv, kv.get, { key: 'k', consistency: 0 })).code).toBe(status.UNAVAILABLE);
    kv.close();
  }
  for (let count = 0; count < 8; count++) await apps[0].call('SET', 'page', 'x'.repeat(900_000));
  await until(() => followers.every((index) => logged(index, 'snapshot written').length > 0));
  await leader.kill();
  await until(async () => (await apps[1].call('SET', 'k', 1)) === '+OK', 'a write');
  // The former leader needs new connections to its peers.
  leader.start();
  await cluster.waitUntilServing();
  await cluster.waitUntilEqual(60_000);
  // Connections that never call fill the admins' reserve, and keep coming.
  const leakIdle = () => leakTcp(cluster.node(followers[0]).clientAddress, HTTP2_PREFACE);
  for (let count = 0; count < 32; count++) expect(await leakIdle()).toBe(true);
  const leaking = setInterval(leakIdle, 100);
  cleanups.push(() => clearInterval(leaking));
  const command = new ServerProcess([
    'status',
    `--endpoint=${cluster.node(followers[0]).clientAddress}`,
  ]);
  await command.exited;
  expect(command.stdout + command.log()).toContain('3 of 3 voters ready');
  for (const index of followers) expect(logged(index, '"level":"error"')).toEqual([]);
});
