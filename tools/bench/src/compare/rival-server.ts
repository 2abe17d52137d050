/** Runs Redis or etcd on loopback for comparison, with data in a temporary directory. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EtcdClient } from '../clients/etcd-client.js';
import { connectRedis } from '../clients/redis-client.js';
import { freePorts } from '../cluster/free-ports.js';
import { waitUntil } from '../cluster/wait-until.js';
import { ForeignProcess, type ForeignProgram } from './foreign-process.js';
import type { Rival } from './subjects.js';

const redis: ForeignProgram = { command: 'redis-server', debianPackage: 'redis-server' };
const etcd: ForeignProgram = { command: 'etcd', debianPackage: 'etcd-server' };
const etcdNodes = 3;
const startTimeoutMs = 30_000;
const logTailBytes = 2_000;

export class RivalServer {
  /** The address to send the load to. */
  endpoint = '';
  readonly #dir: string;
  readonly #processes: ForeignProcess[] = [];

  private constructor(parentDir: string) {
    this.#dir = mkdtempSync(join(parentDir, 'cashe-rival-'));
  }

  /** Resolves when the server is ready. Cleans up if startup fails. */
  static async start(rival: Rival, parentDir: string = tmpdir()): Promise<RivalServer> {
    const server = new RivalServer(parentDir);
    try {
      server.endpoint = await (rival === 'redis' ? server.#startRedis() : server.#startEtcd());
      return server;
    } catch (error) {
      const log = server.#logTail();
      await server.stop();
      throw new Error(`${rival} did not start${log}`, { cause: error });
    }
  }

  /** Stops the processes and deletes the data. */
  async stop(): Promise<void> {
    try {
      await Promise.all(this.#processes.map((one) => one.stop()));
    } finally {
      rmSync(this.#dir, { recursive: true, force: true });
    }
  }

  /**
   * Starts a single Redis instance that syncs its AOF before acknowledging a write. RDB snapshots
   * are off.
   */
  async #startRedis(): Promise<string> {
    const [port] = await freePorts(1);
    const options = { bind: '127.0.0.1', port, dir: this.#dir, save: '' };
    const durable = { appendonly: 'yes', appendfsync: 'always' };
    const args = Object.entries({ ...options, ...durable }).flatMap(([name, value]) => [
      `--${name}`,
      String(value),
    ]);
    await this.#spawn(redis, args, 'redis');
    const endpoint = `127.0.0.1:${port}`;
    await this.#waitUntil('Redis responds', async () => {
      const client = await connectRedis(endpoint);
      await client.close();
      return true;
    });
    return endpoint;
  }

  /** Starts a three-node etcd cluster and returns the leader's endpoint. */
  async #startEtcd(): Promise<string> {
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
        return clients.find((_, index) => states[index]?.memberId === states[index]?.leaderId)
          ?.address;
      });
    } finally {
      for (const { calls } of clients) calls.close();
    }
  }

  async #spawn(program: ForeignProgram, args: readonly string[], name: string): Promise<void> {
    const logFile = join(this.#dir, `${name}.log`);
    this.#processes.push(await ForeignProcess.start(program, args, logFile));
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
