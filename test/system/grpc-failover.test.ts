// Runs the Go and Python programs of examples/grpc together, on the same keys, against three nodes
// with mutual TLS that are killed, hung and cut off in turn. Needs Debian's Go, Python and gRPC
// packages.
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createConnection, createServer, type Server } from 'node:net';
import { createInterface } from 'node:readline';
import { ClusterProcess } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { TestCa } from '../../packages/server/test/support/certificates.js';
import { until } from '../../packages/server/test/support/until.js';
import { buildExamples, languages, startExample } from './support/languages.js';
import { Project } from './support/projects.js';

const TIMEOUT_MS = 600_000;
const KILLS = 3;
const FAULTS = KILLS + 2;
/** The inputs that each example gets for one fault. */
const BURST = 18;

const project = new Project();
const running: ChildProcessWithoutNullStreams[] = [];
let cluster: ClusterProcess;
let cashe: Cashe<'string'>;
const proxies: Server[] = [];
/** The address of the node whose responses do not reach the examples. */
let muted: string | undefined;
/** The id of the node that reaches no peer. */
let isolated: string | undefined;

async function proxyTo(address: string, isCut = () => false): Promise<string> {
  const proxy = createServer({ noDelay: true }, (client) => {
    const node = createConnection(Number(address.split(':')[1]), '127.0.0.1').setNoDelay();
    let isMuted = false;
    client.on('error', () => undefined).on('close', () => node.end());
    client.on('data', (chunk) => isCut() || node.write(chunk));
    node.on('error', () => undefined).on('close', () => client.destroy());
    node.on('data', (chunk) => {
      isMuted ||= muted === address || isCut();
      if (!isMuted) client.write(chunk);
    });
  });
  proxies.push(proxy);
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

/** Gives each link between two nodes a proxy. */
async function routeOf({ id, client }, _at, places) {
  const args = [];
  for (const peer of places.filter((place) => place.id !== id)) {
    const proxy = await proxyTo(peer.raft, () => isolated === id || isolated === peer.id);
    args.push(`--peer-route=${peer.id}=${proxy}`);
  }
  return { client, args };
}

/** One example in both languages. */
class Example {
  /** What both programs have printed. */
  readonly lines: string[] = [];
  readonly exited: Promise<unknown>;
  readonly #programs: ChildProcessWithoutNullStreams[];
  #onLine = (): void => undefined;

  constructor(name: string) {
    this.#programs = languages.map((language) => startExample(project, language, name));
    running.push(...this.#programs);
    this.exited = Promise.all(this.#programs.map((program) => this.#follow(program)));
    this.exited.catch(() => undefined);
  }

  feed(line: string, count: number): void {
    for (const { stdin } of this.#programs) stdin.write(`${line}\n`.repeat(count / 2));
  }

  /** Rejects if a program fails first. */
  printed(count: number): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#onLine = () => void (this.lines.length >= count && resolve(undefined));
      this.#onLine();
      this.exited.catch(reject);
    });
  }

  async #follow(program: ChildProcessWithoutNullStreams): Promise<void> {
    const errors = program.stderr.toArray();
    createInterface(program.stdout).on('line', (line) => {
      this.lines.push(line);
      this.#onLine();
    });
    const [code] = await once(program, 'close');
    if (code !== 0) throw new Error(`${program.spawnargs.join(' ')}: ${(await errors).join('')}`);
  }
}

beforeAll(async () => {
  await buildExamples(project);
  const ca = new TestCa();
  const client = ca.client('example');
  const pairs = { client, n0: ca.node('n0'), n1: ca.node('n1'), n2: ca.node('n2') };
  project.write('certs/ca.crt', ca.cert);
  for (const [name, { cert, key }] of Object.entries(pairs)) {
    project.write(`certs/${name}.crt`, cert);
    project.write(`certs/${name}.key`, key);
  }
  const file = (name: string) => project.path(`certs/${name}`);
  const tls = { ca: file('ca.crt'), cert: file('<id>.crt'), key: file('<id>.key') };
  const [root, key, cert] = [ca.cert, client.key, client.cert].map((pem) => Buffer.from(pem));
  cluster = await ClusterProcess.start({
    config: { tls: { ...tls, client_auth: 'require' } },
    credentials: credentials.createSsl(root, key, cert),
    routes: { portCount: () => 0, plan: (places) => Promise.all(places.map(routeOf)) },
  });
  const { endpoints } = cluster;
  Object.assign(project.env, {
    CASHE_URL: `cashes://${await Promise.all(endpoints.map((one) => proxyTo(one)))}`,
    CASHE_TLS_CA: 'certs/ca.crt',
    CASHE_TLS_CERT: 'certs/client.crt',
    CASHE_TLS_KEY: 'certs/client.key',
  });
  cashe = await connect({
    endpoints,
    tls: { ca: ca.cert, ...client },
    timeoutMs: 120_000,
    connectTimeoutMs: 120_000,
  });
}, TIMEOUT_MS);

afterAll(async () => {
  const alive = running.filter((program) => program.kill('SIGKILL'));
  await Promise.all(alive.map((program) => once(program, 'exit')));
  await cashe?.close();
  await cluster?.stop('kill');
  for (const proxy of proxies) proxy.close();
  project.remove();
});

const ascending = (numbers: number[]) => numbers.toSorted((a, b) => a - b);
const upTo = (count: number) => Array.from({ length: count }, (_, at) => at + 1);

it(
  'the cache example stores a price only if its key was not invalidated',
  async () => {
    async function run(price, duringQuery) {
      const example = new Example('cache');
      await example.printed(2);
      await duringQuery?.();
      if (price !== undefined) example.feed(price, 2);
      await example.exited;
      return example.lines;
    }
    const lines = await run('12', () => cashe.delete('price:9'));
    expect(lines).toEqual(['miss', 'miss', '12', '12']);
    expect(await run('15')).toEqual(['miss', 'miss', '15', '15']);
    expect(await run()).toEqual(['15', '15']);
  },
  TIMEOUT_MS,
);

it(
  'the examples count exactly and keep their leader while nodes are killed, hung and cut off',
  async () => {
    // Both workers then have to recognize the error for an existing group.
    await cashe.commands.execute(['XGROUP', 'CREATE', 'jobs', 'workers', '0', 'MKSTREAM']);
    const examples = ['counter', 'leaderboard', 'worker', 'lock'].map((name) => new Example(name));
    const [counter, leaderboard, worker, lock] = examples;
    const election = new Example('election');
    const addJob = (job: string | number) =>
      cashe.commands.execute(['XADD', 'jobs', '*', 'job', job]);
    let total = 0;
    const burst = async (player: string, meanwhile?: () => Promise<unknown>) => {
      const jobs = upTo(BURST).map((job) => addJob(total + job));
      counter.feed('home', BURST);
      leaderboard.feed(player, BURST);
      lock.feed('1', BURST);
      await meanwhile?.();
      total += BURST;
      await Promise.all([...jobs, ...examples.map((example) => example.printed(total))]);
    };

    await Promise.all([burst('ada'), election.printed(1)]);
    const hung = await cluster.leader(TIMEOUT_MS);
    hung.pause();
    await burst('bob');
    hung.resume();
    await cluster.waitUntilServing();
    for (let kill = 0; kill < KILLS; kill++) {
      const leader = await cluster.leader(TIMEOUT_MS);
      const victim = kill % 2 === 0 ? leader : cluster.nodes.find((node) => node !== leader);
      // A kill alone rarely falls between a commit and its response.
      muted = victim.clientAddress;
      await burst('bob', async () => {
        // The lost response may be an error, so the wait has a limit, below the TTL of the lock.
        const limit = AbortSignal.timeout(5_000);
        await until(async () => {
          const unanswered = Number(await cashe.get('visits:home')) - counter.lines.length;
          // A program that calls another node finishes its half.
          return unanswered >= 2 || counter.lines.length >= total + BURST / 2 || limit.aborted;
        });
        await victim.kill();
        muted = undefined;
      });
      victim.start();
      await cluster.waitUntilServing();
    }
    isolated = (await cluster.leader(TIMEOUT_MS)).id;
    await burst('bob');

    // The first leader has outlasted its TTL and all faults, but notices the loss of its lock.
    expect(election.lines).toHaveLength(1);
    await cashe.delete('scheduler');
    await election.printed(3);
    expect(election.lines).toContain(election.lines[0].replace('elected', 'deposed'));
    await Promise.all([addJob('stop'), addJob('stop')]);
    for (const { stdin } of running) stdin.end();
    await Promise.all([...examples, election].map(({ exited }) => exited));

    // The second leader resigned, and so the other program was elected too.
    expect(new Set(election.lines.filter((line) => line.startsWith('elected'))).size).toBe(3);
    expect(ascending(counter.lines.map(Number))).toEqual(upTo(total));
    expect(await cashe.get('visits:home')).toBe(String(total));
    expect(leaderboard.lines).toContain(`bob=${10 * FAULTS * BURST} ada=${10 * BURST}`);
    expect(await cashe.commands.zscore('scores', 'bob')).toBe(10 * FAULTS * BURST);
    expect(ascending(worker.lines.slice(0, -2).map(Number))).toEqual(upTo(total));
    expect(await cashe.commands.execute(['XPENDING', 'jobs', 'workers', '-', '+', 1])).toEqual([]);
    const holds = lock.lines.map((line) => line.split(' ').map(Number));
    const inTokenOrder = holds.toSorted(([, a], [, b]) => a - b);
    expect(inTokenOrder.map(([balance]) => balance)).toEqual(upTo(total));
    expect(await cashe.get('balance')).toBe(String(total));
  },
  TIMEOUT_MS,
);
