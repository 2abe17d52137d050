/** The soak test's nodes, which it sets up and operates as the manual advises. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { get } from 'node:https';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import {
  buildSyncHook,
  clientCredentialsOf,
  freePorts,
  issueCertificates,
  listMembers,
  NodeProcess,
  ownCommand,
  serverOf,
  tlsFilesOf,
  waitUntil,
} from '@cashe/bench';
import { ExitWatcher } from '../check/exit-watcher.js';
import { Network } from '../proxy/network.js';
import { writeJson } from '../run/run-files.js';
import { deadlineMs } from './application/grpc-client.js';
import { cacheBytes, type Target } from './application/messages.js';

export const initialNodes: readonly number[] = [0, 1, 2];
export const joiningNodes: readonly number[] = [3, 4];
/** Only this node's links pass through proxies, because those cost CPU time. */
export const proxiedNode = 2;

const allNodes = [...initialNodes, ...joiningNodes];
const portKinds = ['client', 'raft', 'redis', 'cluster', 'metrics'] as const;
type PortKind = (typeof portKinds)[number];
const stepMsMax = 300_000;
const callMsMax = 10_000;
/** Each poll costs a node a TLS handshake. */
const pollMs = 1_000;
const stopMsMax = 20_000;

export interface Build {
  /** A built checkout, or undefined for this one. */
  readonly checkout: string | undefined;
  /** Replaces the default of an hour, which a run would not reach. */
  readonly connectionAgeMs?: number;
  /** Opens the Redis Cluster port, and places keys by Redis's slots. */
  readonly hasClusterPort?: boolean;
}

export interface Setup {
  /** False for the default setup, which has one shard and the default pipeline order. */
  readonly isSharded: boolean;
  /** Short events and long deadlines, and no limit on the time to recover. */
  readonly isCi: boolean;
}

const idOf = (node: number): string => `n${node}`;

export class SoakCluster {
  readonly dir: string;
  readonly network: Network;
  readonly #ports: readonly number[];
  readonly #certs: string;
  readonly #nodes: Map<number, NodeProcess> = new Map();
  readonly #exits = new ExitWatcher();
  readonly #syncHook: string = buildSyncHook(
    'while (access(getenv("DISK_STALL_FILE"), F_OK) == 0) usleep(10000);',
  );

  private constructor(dir: string, ports: readonly number[]) {
    this.dir = dir;
    this.#certs = join(dir, 'certs');
    this.#ports = ports;
    const places = initialNodes.map((node) => ({
      client: this.#port(node, 'client'),
      raft: this.#port(node, 'raft'),
    }));
    this.network = new Network(places, ports.slice(allNodes.length * portKinds.length));
  }

  /** Bootstraps three nodes, runs `work`, and then kills all nodes. Only their logs are kept. */
  static async run<T>(
    dir: string,
    build: Build,
    setup: Setup,
    work: (cluster: SoakCluster) => Promise<T>,
  ): Promise<T> {
    mkdirSync(dir, { recursive: true });
    const portCount = allNodes.length * portKinds.length + Network.portCount(initialNodes.length);
    const cluster = new SoakCluster(dir, await freePorts(portCount));
    try {
      await cluster.renewCertificates();
      writeJson(dir, 'cashe.json', cluster.#config(setup));
      await cluster.network.open();
      await Promise.all(initialNodes.map((node) => cluster.start(node, build)));
      if (setup.isSharded) await cluster.waitUntilBalanced(initialNodes.length);
      return await work(cluster);
    } finally {
      await Promise.all([...cluster.#nodes.keys()].map((node) => cluster.#destroy(node)));
      await cluster.network.close();
    }
  }

  get target(): Target {
    return {
      endpoints: initialNodes.map((node) => this.#address(node, 'client')),
      redisPorts: initialNodes.map((node) => this.#port(node, 'redis')),
      clusterPorts: initialNodes.map((node) => this.#port(node, 'cluster')),
      certs: this.#certs,
    };
  }

  get unexpectedExits(): readonly string[] {
    return this.#exits.unexpected;
  }

  process(node: number): NodeProcess {
    const found = this.#nodes.get(node);
    if (found === undefined) throw new RangeError(`${idOf(node)} has not been started`);
    return found;
  }

  /** Starts a node, and waits until `/readyz` passes. */
  async start(node: number, build: Build): Promise<void> {
    await this.spawn(node, build);
    await this.waitUntilReady(node);
  }

  async spawn(node: number, { checkout, connectionAgeMs, hasClusterPort }: Build): Promise<void> {
    const id = idOf(node);
    const dataDir = join(this.dir, id);
    const { command, runtime } = await serverOf(checkout);
    const started = new NodeProcess({
      id,
      clientAddress: this.#address(node, 'client'),
      raftAddress: this.#address(node, 'raft'),
      dataDir,
      logFile: join(this.dir, `${id}.log`),
      args: [
        `--config=${join(this.dir, 'cashe.json')}`,
        `--id=${id}`,
        `--data-dir=${dataDir}`,
        `--listenaddr=${this.#address(node, 'client')}`,
        `--raftaddr=${this.#address(node, 'raft')}`,
        `--redisaddr=${this.#address(node, 'redis')}`,
        `--metricsaddr=${this.#address(node, 'metrics')}`,
        ...(hasClusterPort
          ? ['--slot-hash=redis', `--redis-cluster-addr=${this.#address(node, 'cluster')}`]
          : []),
        ...this.#peerRoutes(node),
      ],
      // A forced GC before each measurement keeps garbage from looking like a leak.
      execArgs: ['--expose-gc'],
      launcher: [
        'env',
        `LD_PRELOAD=${this.#syncHook}`,
        `DISK_STALL_FILE=${this.#stallFile(node)}`,
        `CASHE_LIMITS_CONNECTION_AGE_MS=${connectionAgeMs ?? ''}`,
      ],
      command,
      runtime,
    });
    this.#nodes.set(node, started);
    started.start();
    this.#exits.watch(started);
    await this.network.setDown(node, false);
  }

  async stop(node: number, how: 'graceful' | 'kill'): Promise<void> {
    const stopping = this.process(node);
    this.#exits.expectExit(stopping);
    await (how === 'kill' ? stopping.kill() : stopping.stop(stopMsMax));
    await this.network.setDown(node, true);
  }

  /** Adds the nodes one at a time, because here a starting node takes CPU time from the others. */
  async grow(build: Build): Promise<void> {
    for (const node of joiningNodes) await this.start(node, build);
    await this.waitUntilBalanced(allNodes.length);
  }

  /** Removes a node from the cluster, waits for its exit, and deletes its data. */
  async remove(node: number): Promise<void> {
    const leaving = this.process(node);
    this.#exits.expectExit(leaving);
    await this.cashe('leave', leaving.id, '--replace');
    await waitUntil(`${leaving.id} exits`, stepMsMax, async () => !leaving.isRunning || undefined);
    await this.#destroy(node);
  }

  /** While a disk is stalled, no sync of its log returns. */
  setDiskStalled(node: number, isStalled: boolean): void {
    if (isStalled) writeFileSync(this.#stallFile(node), '');
    else rmSync(this.#stallFile(node));
  }

  renewCertificates(): Promise<void> {
    return issueCertificates(this.dir, allNodes.map(idOf));
  }

  /** Runs the `cashe` command as the administrator. */
  async cashe(...args: readonly string[]): Promise<void> {
    const { ca, cert, key } = tlsFilesOf(this.#certs, 'admin');
    const env = { ...process.env, CASHE_TLS_CA: ca, CASHE_TLS_CERT: cert, CASHE_TLS_KEY: key };
    const words = [ownCommand, ...args, `--endpoint=${this.#address(0, 'client')}`];
    await promisify(execFile)(process.execPath, words, { env, timeout: stepMsMax });
  }

  /** Makes this node the meta group's leader, and so the coordinator of transactions. */
  async makeLeader(node: number): Promise<void> {
    await waitUntil(`${idOf(node)} leads`, stepMsMax, () =>
      this.cashe('transfer', idOf(node), '--group=0').then(() => true),
    );
  }

  async waitUntilReady(node: number): Promise<void> {
    const url = `https://${this.#address(node, 'metrics')}/readyz`;
    const ca = readFileSync(tlsFilesOf(this.#certs, 'client').ca);
    await waitUntil(`${idOf(node)} is ready`, stepMsMax, async () => {
      const request = get(url, { ca, agent: false, signal: AbortSignal.timeout(callMsMax) });
      const [response] = await once(request, 'response');
      response.resume();
      return response.statusCode === 200 || undefined;
    });
  }

  /** Waits until there are `size` members and as many shards, and nothing is left to move. */
  async waitUntilBalanced(size: number): Promise<void> {
    const credentials = clientCredentialsOf(this.#certs);
    const address = this.#address(0, 'client');
    await waitUntil(`a balanced cluster of ${size}`, stepMsMax, async () => {
      await sleep(pollMs);
      const { members, replicas, waitsFor } = await listMembers(address, callMsMax, credentials);
      const shards = new Set(replicas.map(({ group }) => group).filter((group) => group > 0)).size;
      if (members.length === size && shards === size && waitsFor.length === 0) return true;
      throw new Error([`${members.length} members, ${shards} shards`, ...waitsFor].join('; '));
    });
  }

  #config({ isSharded, isCi }: Setup): object {
    const genesis = initialNodes.map((node) => ({
      id: idOf(node),
      client: this.#address(node, 'client'),
      raft: this.#address(node, 'raft'),
    }));
    const grants = ['read', 'write'].map((verb) => ({ verb, prefix: '' }));
    const sharding = { groups: initialNodes.length, key_groups: 'bull:*', pipeline_order: 'key' };
    return {
      node: { memory_bytes: '4GiB' },
      cluster: { genesis, ...(isSharded && sharding) },
      cache: { max_bytes: cacheBytes },
      // A node gives this deadline to Redis commands.
      ...(isCi && { limits: { call_deadline_ms: deadlineMs } }),
      tls: tlsFilesOf(this.#certs, '<id>'),
      access: {
        roles: [{ name: 'app', grants }],
        bindings: [{ principal: 'client/*', role: 'app' }],
      },
    };
  }

  #peerRoutes(from: number): string[] {
    if (!initialNodes.includes(from)) return [];
    return initialNodes
      .filter((to) => to !== from && (from === proxiedNode || to === proxiedNode))
      .map((to) => `--peer-route=${idOf(to)}=${this.network.address(from, to)}`);
  }

  async #destroy(node: number): Promise<void> {
    const found = this.process(node);
    this.#exits.expectExit(found);
    await found.kill();
    await rm(found.dataDir, { recursive: true, force: true });
  }

  #stallFile(node: number): string {
    return join(this.dir, `${idOf(node)}.stalled`);
  }

  #port(node: number, kind: PortKind): number {
    return this.#ports[node * portKinds.length + portKinds.indexOf(kind)] as number;
  }

  #address(node: number, kind: PortKind): string {
    return `127.0.0.1:${this.#port(node, kind)}`;
  }
}
