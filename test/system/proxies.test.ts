// Runs HAProxy and nginx with the blocks of docs/operating/proxies.md as printed, except for the
// ports. Copies that lack one directive each show why that is needed. Needs both programs.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2';
import { freePorts } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { until } from '../../packages/server/test/support/until.js';
import { codeBlocks, readPage } from '../docs/markdown.js';
import { ExampleCluster } from './support/example-cluster.js';
import { startNginx } from './support/nginx.js';
import { Project } from './support/projects.js';

const [haproxyBlock, nginxBlock] = codeBlocks(readPage('docs/operating/proxies.md'));
/** The directive that each copy lacks. */
const omissions = {
  haproxy: ['nothing', 'mode', 'timeout client', 'timeout server', 'option redispatch'],
  nginx: ['nothing', 'client_max_body_size', 'grpc_read_timeout'],
};
type ProxyName = keyof typeof omissions;
/** Debian's path, which is only on root's PATH. */
const HAPROXY = '/usr/sbin/haproxy';
const project = new Project();
const nodes = [0, 1, 2].map(() => new ExampleCluster(project.directory));
const clients: Cashe[] = [];
const sessions: ClientHttp2Session[] = [];
const proxies: ChildProcess[] = [];
let nodePorts: number[];
let proxyPorts: Record<ProxyName, number[]>;
let starts = 0;

const addressOf = (proxy: ProxyName, omitted = 'nothing'): string =>
  `127.0.0.1:${proxyPorts[proxy][omissions[proxy].indexOf(omitted)]}`;

async function clientOf(proxy: ProxyName, omitted?: string): Promise<Cashe> {
  const endpoints = [addressOf(proxy, omitted)];
  const limits = { timeoutMs: 100_000, connectTimeoutMs: 100_000, closeTimeoutMs: 100 };
  const cashe = await connect({ endpoints, ...limits });
  clients.push(cashe);
  return cashe;
}

const logOf = (name: string): string => readFileSync(project.path(`${name}.log`), 'utf8');

function sessionOf(proxy: ProxyName, omitted?: string): ClientHttp2Session {
  const session = connectHttp2(`http://${addressOf(proxy, omitted)}`).on('error', () => undefined);
  sessions.push(session);
  return session;
}

/** Resolves to the status of a call that stays open and silent, or to 0 if it gets no response. */
function openStream(session: ClientHttp2Session): Promise<number> {
  const path = '/grpc.health.v1.Health/Watch';
  const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
  return new Promise((resolve) => {
    const stream = session.request(headers).on('error', () => undefined);
    stream.on('response', (response) => resolve(response[':status'])).on('close', () => resolve(0));
    stream.end(Buffer.alloc(5)).resume();
  });
}

const withNodePorts = (text: string): string =>
  text.replace(/:300(\d)/g, (_, node) => `:${nodePorts[node]}`);

const copyOf = (text: string, proxy: ProxyName, omitted: string): string =>
  text
    .replace('127.0.0.1:3100', addressOf(proxy, omitted))
    .replace(new RegExp(`${omitted} .*`), '');

function haproxyConfig(): string {
  const copies = omissions.haproxy.map((omitted, index) =>
    copyOf(withNodePorts(haproxyBlock.code), 'haproxy', omitted).replace('cashe', `cashe${index}`),
  );
  // These are the defaults of Debian's file, but with 2 s in place of 50 s.
  return `global\n maxconn 200\n nbthread 1
    defaults\n mode http\n timeout client 2s\n timeout server 2s\n${copies.join('')}`;
}

function nginxConfig(): string {
  const [upstream, server] = withNodePorts(nginxBlock.code).split(/^server {/m);
  const servers = omissions.nginx.map(
    (omitted) => `server { error_log ${omitted}.log info; ${copyOf(server, 'nginx', omitted)}`,
  );
  // The timeout stands in for the default of a minute.
  return `grpc_read_timeout 2s; ${upstream} ${servers.join('')}`;
}

async function startNodes(): Promise<void> {
  for (const [index, node] of nodes.entries()) {
    const advertised = `--advertise-addr=127.0.0.1:${nodePorts[3 + index]}`;
    const listen = `--listenaddr=:${nodePorts[index]}`;
    node.start(['--config=cluster.json', `--id=n${index}`, listen, advertised]);
  }
  starts += nodes.length;
  await until(() => logOf('nodes').match(/"message":"serving"/g)?.length >= starts, 'the nodes');
}

beforeAll(async () => {
  nodePorts = await freePorts(9);
  proxyPorts = {
    haproxy: await freePorts(omissions.haproxy.length),
    nginx: await freePorts(omissions.nginx.length),
  };
  // Nothing listens at the advertised addresses, so the SDK cannot bypass the proxy.
  const genesis = nodes.map((_, index) => ({
    id: `n${index}`,
    client: `127.0.0.1:${nodePorts[3 + index]}`,
    raft: `127.0.0.1:${nodePorts[6 + index]}`,
  }));
  project.write('cluster.json', JSON.stringify({ cluster: { genesis } }));
  await startNodes();
  proxies.push(await startNginx(project, nginxConfig()));
  project.write('haproxy.cfg', haproxyConfig());
  await project.run(HAPROXY, '-c', '-f', 'haproxy.cfg');
  proxies.push(spawn(HAPROXY, ['-db', '-f', project.path('haproxy.cfg')], { stdio: 'ignore' }));
  // Unlike a session, a client waits until its proxy listens.
  await Promise.all([clientOf('haproxy'), clientOf('nginx')]);
});

afterEach(async () => {
  for (const session of sessions.splice(0)) session.destroy();
  await Promise.all(clients.splice(0).map((cashe) => cashe.close()));
});

afterAll(async () => {
  await Promise.all(proxies.filter((proxy) => proxy.kill()).map((proxy) => once(proxy, 'exit')));
  await Promise.all(nodes.map((node) => node.stop()));
  project.remove();
});

it.each(['haproxy', 'nginx'] as const)('%s passes a large value', async (proxy) => {
  const value = proxy.repeat(500_000);
  const cashe = await clientOf(proxy);
  await cashe.set('large', value);
  expect((await cashe.get('large'))?.length).toBe(value.length);
});

describe('HAProxy', () => {
  it('passes a stream that HTTP mode does not', async () => {
    expect(await openStream(sessionOf('haproxy'))).toBe(200);
    expect(await openStream(sessionOf('haproxy', 'mode'))).not.toBe(200);
  });

  it('keeps an idle connection that each default timeout ends', async () => {
    const kept = sessionOf('haproxy');
    await openStream(kept);
    const ended = ['timeout client', 'timeout server'].map((name) => sessionOf('haproxy', name));
    await Promise.all(ended.map(openStream));
    await until(() => ended.every(({ destroyed }) => destroyed), 'the timeouts');
    expect(await openStream(kept)).toBe(200);
  });
});

describe('nginx', () => {
  it('cuts a large value with the default body limit', async () => {
    const cashe = await clientOf('nginx', 'client_max_body_size');
    cashe.set('cut', 'x'.repeat(3_000_000)).catch(() => undefined);
    await until(() => logOf('client_max_body_size').includes('too large'), 'the cut');
    expect(await (await clientOf('nginx')).has('cut')).toBe(false);
  });

  it('keeps a silent stream that the default read timeout ends', async () => {
    await openStream(sessionOf('nginx'));
    await openStream(sessionOf('nginx', 'grpc_read_timeout'));
    await until(() => logOf('grpc_read_timeout').includes('timed out'), 'the timeout');
    expect(logOf('nothing')).not.toContain('timed out');
  });
});

it('both pass every new stream as soon as all nodes have restarted', async () => {
  const session = sessionOf('nginx');
  await Promise.all(nodes.map((node) => node.stop()));
  expect(await Promise.all([session, sessionOf('haproxy')].map(openStream))).toEqual([502, 0]);
  await startNodes();
  const used = Array.from({ length: 12 }, () => [session, sessionOf('haproxy')]).flat();
  expect(new Set(await Promise.all(used.map(openStream)))).toEqual(new Set([200]));
});

it('both fail over when the node behind a connection stops', async () => {
  const nodeOf = (cashe: Cashe): string =>
    cashe.status().nodes.find(({ state }) => state === 'ready').nodeId;
  const viaNginx = await clientOf('nginx');
  await viaNginx.commands.incr('count');
  let viaHaproxy: Cashe;
  await until(async () => {
    viaHaproxy = await clientOf('haproxy');
    await viaHaproxy.get('count');
    return nodeOf(viaHaproxy) === nodeOf(viaNginx);
  }, 'a connection to the same node');
  await nodes[Number(nodeOf(viaNginx).slice(1))].stop();
  expect(await viaNginx.commands.incr('count')).toBe(2);
  expect(await viaHaproxy.commands.incr('count')).toBe(3);
  // One of three new connections goes to the stopped node first.
  const statuses = (omitted: string): Promise<number[]> =>
    Promise.all(nodes.map(() => openStream(sessionOf('haproxy', omitted))));
  expect(await statuses('nothing')).toEqual([200, 200, 200]);
  expect(await statuses('option redispatch')).toContain(0);
});
