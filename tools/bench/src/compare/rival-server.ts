/** Runs Redis, Valkey, etcd or the bare server on loopback, with data in a temporary directory. */

import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runtimeForNode, type Subprocess } from '@cashe/server/runtime';
import type { Redis } from 'ioredis';
import { EtcdClient } from '../clients/etcd-client.js';
import { hostAndPort, openRedis } from '../clients/redis-client.js';
import { freePorts } from '../cluster/free-ports.js';
import { waitUntil } from '../cluster/wait-until.js';
import { allThreadsMicros, type HasPid } from '../common/thread-time.js';
import { Delays } from '../delays/delays.js';
import type { ServerCpu } from '../rounds/trial.js';
import { type ForeignProgram, startForeign } from './foreign-process.js';

type Rival = 'redis' | 'redis-replicated' | 'etcd' | 'bare' | 'valkey';

const redis: ForeignProgram = { command: 'redis-server', debianPackage: 'redis-server' };
const valkey: ForeignProgram = { command: 'valkey-server', debianPackage: 'valkey-server' };
const etcd: ForeignProgram = { command: 'etcd', debianPackage: 'etcd-server' };
const node: ForeignProgram = { command: process.execPath, debianPackage: 'nodejs' };
const bareFile = fileURLToPath(new URL('../../dist/bare/bare-server.js', import.meta.url));
const etcdNodes = 3;
const redisReplicas = 2;
const startTimeoutMs = 30_000;
const stopTimeoutMs = 5_000;
const logTailBytes = 2_000;

export class RivalServer {
  /** The address to send the load to. */
  endpoint = '';
  readonly #dir: string;
  readonly #delays: Delays;
  readonly #processes: Subprocess[] = [];
  /** A connection to each Redis process, the primary first. */
  readonly #monitors: Redis[] = [];
  /** The processes of etcd, the leader first. */
  #etcdNodes: readonly HasPid[] = [];

  private constructor(parentDir: string, delays: Delays) {
    this.#delays = delays;
    this.#dir = mkdtempSync(join(parentDir, 'cashe-rival-'));
  }

  /** Resolves when the server is ready. Cleans up if startup fails. */
  static async start(
    rival: Rival,
    parentDir: string = tmpdir(),
    delays: Delays = new Delays(),
    ioThreads = 0,
  ): Promise<RivalServer> {
    const server = new RivalServer(parentDir, delays);
    try {
      server.endpoint = await server.#start(rival, ioThreads);
      return server;
    } catch (error) {
      const log = server.#logTail();
      await server.stop();
      throw new Error(`${rival} did not start${log}`, { cause: error });
    }
  }

  /** Stops the processes and deletes the data. */
  async stop(): Promise<void> {
    for (const monitor of this.#monitors) monitor.disconnect();
    try {
      await Promise.all(this.#processes.map((one) => one.stop(stopTimeoutMs)));
    } finally {
      rmSync(this.#dir, { recursive: true, force: true });
    }
  }

  /** Undefined if the server has several processes. */
  get pid(): number | undefined {
    return this.#processes.length === 1 ? this.#processes[0]?.child.pid : undefined;
  }

  get processes(): HasPid[] {
    return this.#processes.map(({ child }) => child);
  }

  async cpuMicros(): Promise<ServerCpu | undefined> {
    const ofEtcd = process.platform === 'linux' ? this.#etcdNodes.map(allThreadsMicros) : [];
    const ofRedis = await Promise.all(this.#monitors.map(cpuMicrosOf));
    const [leader, ...followers] = [...ofEtcd, ...ofRedis];
    return leader === undefined ? undefined : { leader, followers };
  }

  #start(rival: Rival, ioThreads: number): Promise<string> {
    // Valkey counts its main thread as an I/O thread.
    if (rival === 'valkey') return this.#startRedis(rival, { 'io-threads': `${ioThreads + 1}` });
    if (rival === 'bare') return this.#startBare('leader', ['first', 'second']);
    if (rival === 'etcd') return this.#startEtcd();
    return rival === 'redis-replicated'
      ? this.#startReplicatedRedis()
      : this.#startRedis('redis', {});
  }

  /** Starts a Redis that syncs its AOF before acknowledging a write. RDB snapshots are off. */
  async #startRedis(name: string, extra: Readonly<Record<string, string>>): Promise<string> {
    const [port] = await freePorts(1);
    const dir = join(this.#dir, name);
    mkdirSync(dir);
    const options = { bind: '127.0.0.1', port, dir, save: '' };
    const durable = { appendonly: 'yes', appendfsync: 'always' };
    const args = Object.entries({ ...options, ...durable, ...extra }).flatMap(([key, value]) => [
      `--${key}`,
      String(value),
    ]);
    await this.#spawn(name === 'valkey' ? valkey : redis, args, name);
    const endpoint = `127.0.0.1:${port}`;
    this.#monitors.push(await this.#waitUntil('Redis responds', () => openRedis(endpoint)));
    return endpoint;
  }

  /** Starts a primary and two replicas, and returns the primary's endpoint. */
  async #startReplicatedRedis(): Promise<string> {
    const endpoint = await this.#startRedis('primary', {
      'repl-diskless-sync-delay': '0',
      'client-output-buffer-limit': 'replica 0 0 0',
    });
    const { host, port } = hostAndPort(await this.#delays.linkTo(endpoint));
    for (let replica = 0; replica < redisReplicas; replica += 1) {
      await this.#startRedis(`replica${replica}`, {});
      await this.#monitors.at(-1)?.replicaof(host, port);
    }
    const primary = this.#monitors[0] as Redis;
    await this.#waitUntil('both replicas sync writes', async () => {
      await primary.set('bench:replicated', '');
      const [, synced] = (await primary.call('WAITAOF', 1, redisReplicas, 200)) as number[];
      return synced === redisReplicas ? true : undefined;
    });
    return endpoint;
  }

  async #startBare(name: string, followers: readonly string[]): Promise<string> {
    const links: string[] = [];
    for (const one of followers)
      links.push(await this.#delays.linkTo(await this.#startBare(one, [])));
    const [port] = await freePorts(1);
    const args = [bareFile, String(port), join(this.#dir, name), ...links];
    await this.#spawn(node, [...runtimeForNode().execArgv, ...args], name);
    const endpoint = `127.0.0.1:${port}`;
    this.#monitors.unshift(await this.#waitUntil('the server responds', () => openRedis(endpoint)));
    return endpoint;
  }

  /** Starts a three-node etcd cluster and returns the leader's endpoint. */
  async #startEtcd(): Promise<string> {
    if (this.#delays.roundTripMs + this.#delays.syncMs > 0)
      throw new Error('etcd cannot be delayed');
    const ports = await freePorts(2 * etcdNodes);
    const nodes = Array.from({ length: etcdNodes }, (_, index) => ({
      name: `e${index}`,
      client: `127.0.0.1:${ports[2 * index]}`,
      peer: `http://127.0.0.1:${ports[2 * index + 1]}`,
    }));
    const all = nodes.map(({ name, peer }) => `${name}=${peer}`).join(',');
    for (const { name, client, peer } of nodes) {
      const dataDir = join(this.#dir, name);
      mkdirSync(dataDir, { mode: 0o700 });
      const args = [
        ...[`--name=${name}`, `--data-dir=${dataDir}`, '--logger=zap', '--log-level=warn'],
        // etcd keeps every revision, so large values would soon fill the default 2 GiB.
        `--quota-backend-bytes=${8 * 2 ** 30}`,
        `--listen-client-urls=http://${client}`,
        `--advertise-client-urls=http://${client}`,
        `--listen-peer-urls=${peer}`,
        `--initial-advertise-peer-urls=${peer}`,
        ...[`--initial-cluster=${all}`, '--initial-cluster-state=new'],
      ];
      await this.#spawn(etcd, args, name);
    }
    const clients = nodes.map(({ client }) => ({ address: client, calls: new EtcdClient(client) }));
    try {
      return await this.#waitUntil('etcd has a leader', async () => {
        const states = await Promise.all(clients.map(({ calls }) => calls.status()));
        const leader = states.findIndex(({ memberId, leaderId }) => memberId === leaderId);
        const children = this.#processes.map(({ child }) => child);
        this.#etcdNodes = [...children.splice(leader, 1), ...children];
        return clients[leader]?.address;
      });
    } finally {
      for (const { calls } of clients) calls.close();
    }
  }

  async #spawn(program: ForeignProgram, args: readonly string[], name: string): Promise<void> {
    const logFile = join(this.#dir, `${name}.log`);
    this.#processes.push(await startForeign(program, args, logFile, this.#delays.env()));
  }

  #waitUntil<T>(what: string, poll: () => Promise<T | undefined>): Promise<T> {
    return waitUntil(what, startTimeoutMs, poll);
  }

  #logTail(): string {
    const logs = readdirSync(this.#dir).filter((name) => name.endsWith('.log'));
    const texts = logs.map((name) => readFileSync(join(this.#dir, name), 'utf8').trimEnd());
    const written = texts.filter((text) => text !== '');
    return written.map((text) => `\n${text.slice(-logTailBytes)}`).join('');
  }
}

/** The version of the `redis-server` on the PATH, or undefined if there is none. */
export function redisVersion(): string | undefined {
  const { stdout } = spawnSync(redis.command, ['--version'], { encoding: 'utf8' });
  return /\bv=([0-9.]+)/.exec(stdout ?? '')?.[1];
}

/** Includes the finished children, which rewrite the AOF. */
async function cpuMicrosOf(server: Redis): Promise<number> {
  const times = (await server.info('cpu')).matchAll(/^used_cpu_(?:user|sys)(?:_children)?:(.+)/gm);
  return [...times].reduce((sum, [, seconds]) => sum + Number(seconds) * 1e6, 0);
}
