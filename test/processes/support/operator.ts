/** Runs nodes under a supervisor, records acknowledged writes, and follows printed advice. */
import { execFileSync } from 'node:child_process';
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { freePorts, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { expect } from '@jest/globals';
import { cashe } from '../../../packages/cli/test/support/command.js';
import { TestCa, TestPairFiles } from '../../../packages/server/test/support/certificates.js';
import { RespClient } from '../../../packages/server/test/support/resp-client.js';
import { ByHand } from './by-hand.js';
import type { ServerProcess } from './server-process.js';

const WAIT_MS = 100_000;
const RESTART_MS = 1_000;
/** Enough keys to reach every shard. */
const KEYS_PER_WRITE = 8;

export const THREE = ['n0', 'n1', 'n2'];
const PLACES = [...THREE, 'spare'];

export const flagIn = (text: string, name: string): string =>
  new RegExp(`--${name}=[\\w:.]*\\w`).exec(text)![0];

export class Operator {
  hand: ByHand;
  /** The acknowledged writes. */
  readonly written = new Map<string, string>();
  readonly #units = new Map<string, { runs: ServerProcess[]; timer?: NodeJS.Timeout }>();
  #redisPorts: readonly number[] = [];
  #tls: { ca: string; cert: string; key: string } | undefined;
  #adminFlags: string[] = [];
  #count = 0;

  static async plan({ hasTls = false, groups = 1 } = {}): Promise<Operator> {
    const site = new Operator();
    site.hand = await ByHand.plan(...PLACES);
    site.#redisPorts = await freePorts(PLACES.length);
    const config = { cluster: { groups }, ...(hasTls && { tls: site.#issue() }) };
    writeFileSync(site.path('cashe.json'), JSON.stringify(config));
    return site;
  }

  #issue() {
    const ca = new TestCa();
    const { directory } = this.hand;
    for (const id of [...PLACES, 'typo']) new TestPairFiles(directory, id, ca.cert, ca.node(id));
    const admin = ca.admin('root');
    const { caFile, certFile, keyFile } = new TestPairFiles(directory, 'admin', ca.cert, admin);
    this.#tls = { ca: ca.cert, ...admin };
    this.#adminFlags = [`--tls-ca=${caFile}`, `--tls-cert=${certFile}`, `--tls-key=${keyFile}`];
    return { ca: caFile, cert: this.path('<id>.crt'), key: this.path('<id>.key') };
  }

  get hasTls(): boolean {
    return this.#tls !== undefined;
  }

  path = (...names: string[]): string => resolve(this.hand.directory, ...names);
  seed = (id: string): string => `--leaderaddr=${this.hand.place(id).client}`;
  /** The first node has no seed, as in the manual. */
  usualFlags = (id: string): string[] => (id === 'n0' ? [] : [this.seed('n0')]);
  #redisAddress = (id: string): string => `127.0.0.1:${this.#redisPorts[PLACES.indexOf(id)]}`;

  /** Starts the node, and starts it again whenever it exits. Returns its first process. */
  start(id: string, flags = this.usualFlags(id)): ServerProcess {
    const unit = { runs: [], timer: undefined };
    const own = [`--config=${this.path('cashe.json')}`, `--redisaddr=${this.#redisAddress(id)}`];
    const run = () => {
      const node = this.hand.start(id, ...own, ...flags);
      unit.runs.push(node);
      void node.exited.then(() => {
        if (this.#units.get(id) === unit) unit.timer = setTimeout(run, RESTART_MS);
      });
      return node;
    };
    expect(this.#units.has(id)).toBe(false);
    this.#units.set(id, unit);
    return run();
  }

  async stop(ids: string | string[], signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const stopping = [ids].flat().map((id) => {
      const unit = this.#units.get(id);
      this.#units.delete(id);
      clearTimeout(unit?.timer);
      const node = unit?.runs.at(-1);
      if (node?.isRunning) node.signal(signal);
      return node?.exited;
    });
    await Promise.all(stopping);
  }

  async restart(id: string, flags?: string[]): Promise<ServerProcess> {
    await this.stop(id);
    return this.start(id, flags);
  }

  async startThree(): Promise<void> {
    for (const id of THREE) this.start(id);
    await this.healthy();
    await this.write('n0');
  }

  /** Waits for the node's restart to fail too, checks that it did not serve, and returns why. */
  async refusal(id: string): Promise<string> {
    const { runs } = this.#units.get(id)!;
    const again = await waitUntil(`${id} is restarted`, WAIT_MS, async () => runs[1]);
    const served = again.serves().then(
      () => true,
      () => false,
    );
    expect(await served).toBe(false);
    return (await again.fails()).line;
  }

  async loseDisk(id: string): Promise<void> {
    await this.stop(id);
    rmSync(this.path(id), { recursive: true });
  }

  async moveAside(id: string): Promise<string> {
    await this.stop(id);
    const aside = this.path(`${id}.aside${++this.#count}`);
    renameSync(this.path(id), aside);
    return aside;
  }

  command(id: string, ...args: string[]) {
    return cashe([...args, `--endpoint=${this.hand.place(id).client}`, ...this.#adminFlags]);
  }

  async succeed(id: string, ...args: string[]): Promise<void> {
    expect(await this.command(id, ...args)).toEqual({ code: 0, text: expect.any(String) });
  }

  recover(id: string, ...args: string[]) {
    const node = [
      `--config=${this.path('cashe.json')}`,
      `--id=${id}`,
      `--data-dir=${this.path(id)}`,
    ];
    return cashe(['recover', ...node, `--audit-file=${this.path('audit.log')}`, '--yes', ...args]);
  }

  /** Runs the commands that stand in backquotes, in their order. */
  async runCommands(text: string, only = /./): Promise<void> {
    const commands = [...text.matchAll(/`([^`]+)`/g)].map(([, command]) => command);
    expect(commands).toContainEqual(expect.stringMatching(only));
    for (const command of commands.filter((one) => only.test(one))) {
      const [program, ...words] = command.split(' ');
      if (program !== 'cashe') {
        execFileSync('sh', ['-c', command]);
        continue;
      }
      const args = words.map((word) => (word.endsWith('.backup') ? this.path(word) : word));
      const ran = await cashe([...args, ...this.#adminFlags]);
      expect(ran).toEqual({ code: 0, text: expect.any(String) });
    }
  }

  /** Waits for `cashe status` to fail with a line that matches, and returns that line. */
  reported(id: string, pattern: RegExp): Promise<string> {
    return waitUntil(`${id} reports ${pattern}`, WAIT_MS, async () => {
      const { code, text } = await this.command(id, 'status');
      const line = text.split('\n').find((one) => pattern.test(one));
      if (code === 1 && line !== undefined) return line;
      throw new Error(text);
    });
  }

  /** Waits until exactly these nodes are one cluster, which reports nothing and is replicated. */
  async healthy(ids = THREE): Promise<void> {
    await waitUntil(`${ids} are one healthy cluster`, WAIT_MS, async () => {
      const { code, text } = await this.command(ids[0], 'status');
      const isRedundant = ids.length < 3 || text.includes('survives 1 node failure');
      if (code === 0 && text.includes(`, ${ids.length} node`) && isRedundant) return true;
      throw new Error(text);
    });
  }

  #connect(...ids: string[]) {
    const times = { timeoutMs: WAIT_MS, connectTimeoutMs: WAIT_MS };
    return connect({ endpoints: this.hand.endpoints(...ids), tls: this.#tls, ...times });
  }

  /** Writes through a new SDK client with these endpoints, and through each node's Redis port. */
  async write(...ids: string[]): Promise<void> {
    const value = `${++this.#count}`;
    const keys = Array.from({ length: KEYS_PER_WRITE }, (_, n) => `sdk:${value}:${n}`);
    await using client = await this.#connect(...ids);
    await client.setMany(keys.map((key) => ({ key, value })));
    for (const key of keys) this.written.set(key, value);
    for (const id of ids) {
      const key = `redis:${value}:${id}`;
      const redis = new RespClient(this.#redisAddress(id), this.#tls);
      // A node that refuses to serve acknowledges nothing.
      const reply = await redis.call('SET', key, value).catch(String);
      if (/^\+?OK$/.test(`${reply}`)) this.written.set(key, value);
      redis.close();
    }
  }

  /** Waits until these nodes have every acknowledged write in their own logs. */
  async replicated(ids = THREE): Promise<void> {
    await waitUntil('equal replicas', WAIT_MS, async () => {
      const nodes = JSON.parse((await this.command(ids[0], 'status', '--json')).text);
      const states = ids.map((id) => {
        const { groups } = nodes.find(({ nodeId }) => nodeId === id);
        return groups
          .map((one) => `${one.group}:${one.appliedIndex}`)
          .sort()
          .join();
      });
      return new Set(states).size === 1 || undefined;
    });
  }

  async findsEveryWrite(ids = THREE): Promise<void> {
    await this.healthy(ids);
    const keys = [...this.written.keys()];
    expect(keys).toContainEqual(expect.stringMatching(/^redis:/));
    for (const id of ids) {
      await using client = await this.#connect(id);
      const values = await client.getMany(keys);
      expect(keys.filter((key, n) => values[n] !== this.written.get(key))).toEqual([]);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop([...this.#units.keys()]);
    await this.hand.end();
  }
}
