/**
 * Launches a cluster of real server processes on loopback, for benchmarks, chaos runs and tests
 * that kill, pause and restart nodes. Data lives in a temporary directory by default.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type GroupStatus, Role, type StatusResponse } from '@cashe/proto';
import type { runtimeForNode } from '@cashe/server/runtime';
import type { ChannelCredentials } from '@grpc/grpc-js';
import { listMembers, nodeStatus } from './cluster-calls.js';
import { freePorts } from './free-ports.js';
import { NodeProcess } from './node-process.js';
import { waitUntil } from './wait-until.js';

export interface ClusterProcessOptions {
  /** Number of initial members. Default 3. */
  readonly size?: number;
  /** Extra `cashe` arguments for every initial member, such as `--capacity=100`. */
  readonly args?: readonly string[];
  /** Extra configuration file keys for every initial member. */
  readonly config?: Readonly<Record<string, object>>;
  /** Path to another build's `cashe` command, such as `old/packages/cli/bin/cashe.mjs`. */
  readonly command?: string | undefined;
  /** Chooses the V8 flags and malloc settings. With `command`, pass that build's function. */
  readonly runtime?: typeof runtimeForNode | undefined;
  /** Node.js arguments for the node with this index, such as `--cpu-prof`. */
  readonly execArgs?: (index: number) => readonly string[];
  /** A command that the node with this index is started through. It must `exec` its arguments. */
  readonly launcher?: (index: number) => readonly string[];
  /** Where to create the temporary directory. Defaults to the system's temporary directory. */
  readonly parentDir?: string;
  /** An existing directory to use instead of a temporary one. `stop` does not delete it. */
  readonly dir?: string;
  /** Credentials for calling the nodes if they use TLS. */
  readonly credentials?: ChannelCredentials;
  /** Customizes the initial members' addresses and flags, for example to route through proxies. */
  readonly routes?: MemberRoutes;
  /** Default `warn`. */
  readonly logLevel?: 'error' | 'warn' | 'info' | 'debug';
  /** How long to wait for all nodes to be ready for requests. Default 120,000 ms. */
  readonly serveTimeoutMs?: number;
}

const sizeDefault = 3;
const serveTimeoutMsDefault = 120_000;
const callTimeoutMs = 1_000;
/** On a busy machine, a starting node can take seconds to accept a connection. */
const serveCallTimeoutMs = 5_000;
const leaderTimeoutMsDefault = 10_000;
/** Longer than the nodes' 10 s drain time, so that they can exit gracefully. */
const stopTimeoutMs = 15_000;

/** The addresses on which a node itself listens. */
export interface NodePlace {
  readonly id: string;
  readonly client: string;
  readonly raft: string;
}

/** Gives each node two of the loopback `ports`: one for clients and one for peers. */
export function nodePlaces(ids: readonly string[], ports: readonly number[]): NodePlace[] {
  return ids.map((id, index) => ({
    id,
    client: `127.0.0.1:${ports[2 * index]}`,
    raft: `127.0.0.1:${ports[2 * index + 1]}`,
  }));
}

export interface MemberRoutes {
  /** Number of free ports needed in addition to the nodes' own. */
  readonly portCount: (initialNodes: number) => number;
  /**
   * Called before startup with the `portCount` extra ports. Returns the client address that each
   * initial member advertises, and its extra flags.
   */
  readonly plan: (
    places: readonly NodePlace[],
    ports: readonly number[],
  ) => Promise<readonly MemberRoute[]>;
}

export interface MemberRoute {
  readonly client: string;
  readonly args: readonly string[];
}

export class ClusterProcess {
  /** Every node ever started, in order. Killed and removed nodes keep their index. */
  readonly nodes: readonly NodeProcess[];
  /**
   * Holds each node's data (`<id>/`) and log (`<id>.log`). `stop` deletes it if it is temporary.
   */
  readonly dir: string;
  readonly #nodes: NodeProcess[];
  readonly #options: ClusterProcessOptions;

  private constructor(options: ClusterProcessOptions, dir: string) {
    this.#options = options;
    this.dir = dir;
    this.#nodes = [];
    this.nodes = this.#nodes;
  }

  /** Bootstraps the cluster and resolves when all nodes are serving. Cleans up if that fails. */
  static async start(options: ClusterProcessOptions = {}): Promise<ClusterProcess> {
    const dir = options.dir ?? mkdtempSync(join(options.parentDir ?? tmpdir(), 'cashe-cluster-'));
    const cluster = new ClusterProcess(options, dir);
    try {
      await cluster.#bootstrap(options.size ?? sizeDefault);
      await cluster.waitUntilServing();
      return cluster;
    } catch (error) {
      const logs = cluster.#nodes.map((node) => `--- ${node.id}\n${node.logTail()}`).join('\n');
      await cluster.stop('kill');
      throw new Error(`the cluster did not start\n${logs}`, { cause: error });
    }
  }

  /** Client addresses of the nodes that are running and not paused. */
  get endpoints(): string[] {
    return this.#reachable().map((node) => node.clientAddress);
  }

  node(index: number): NodeProcess {
    const node = this.#nodes[index];
    if (node === undefined) throw new RangeError(`there is no node ${index}`);
    return node;
  }

  /**
   * Requests the status of the node with this index. Rejects if it does not respond within a
   * second.
   */
  status(index: number): Promise<StatusResponse> {
    return this.#statusOf(this.node(index));
  }

  /** The leader of group 0. Waits if an election is in progress. */
  leader(timeoutMs: number = leaderTimeoutMsDefault): Promise<NodeProcess> {
    return waitUntil('a leader', timeoutMs, async () => {
      const groups = await Promise.all(
        this.#reachable().map(async (node) => ({
          node,
          group: await this.#groupIfReachable(node),
        })),
      );
      // A deposed leader may still claim the role, so pick the one with the highest term.
      const leading = groups
        .filter(({ group }) => group?.role === Role.LEADER)
        .toSorted((a, b) => (b.group?.term ?? 0) - (a.group?.term ?? 0))[0];
      return leading?.node;
    });
  }

  /** Waits until every running, unpaused node is serving and a linearizable call succeeds. */
  async waitUntilServing(timeoutMs?: number): Promise<void> {
    const boundMs = timeoutMs ?? this.#options.serveTimeoutMs ?? serveTimeoutMsDefault;
    await waitUntil('all nodes serve', boundMs, async () => {
      const nodes = this.#reachable();
      if (nodes.length === 0) throw new Error('no node is running');
      const { credentials } = this.#options;
      const states = await Promise.all(
        nodes.map(({ clientAddress }) =>
          nodeStatus(clientAddress, serveCallTimeoutMs, credentials),
        ),
      );
      const waiting = states.find(({ waitingFor }) => waitingFor !== '');
      if (waiting !== undefined) {
        throw new Error(`${waiting.nodeId} waits for ${waiting.waitingFor}`);
      }
      const leader = await this.leader(serveCallTimeoutMs);
      return listMembers(leader.clientAddress, serveCallTimeoutMs, credentials);
    });
  }

  /**
   * Waits until all running replicas of each group have the same applied index and state digest.
   * Returns each node's status of group 0.
   */
  waitUntilEqual(timeoutMs: number = leaderTimeoutMsDefault): Promise<readonly GroupStatus[]> {
    return waitUntil('equal digests at the same index', timeoutMs, async () => {
      const nodes = await Promise.all(this.#reachable().map((node) => this.#statusOf(node)));
      const groups = nodes.flatMap((node) => node.groups);
      const positions = groups.map((one) => `${one.group}: ${one.appliedIndex} ${one.digest}`);
      const first = groups.filter(({ group }) => group === 0);
      const count = new Set(groups.map(({ group }) => group)).size;
      if (first.length === nodes.length && new Set(positions).size === count) return first;
      throw new Error(positions.join(', '));
    });
  }

  /** Starts a node that joins the cluster, and resolves when it is serving. */
  async addNode(args: readonly string[] = []): Promise<NodeProcess> {
    const [node] = await this.startJoiners(1, args);
    await this.waitUntilServing();
    return node as NodeProcess;
  }

  /** Starts several joining nodes at once, without waiting for them. Each takes two `ports`. */
  async startJoiners(
    count: number,
    args: readonly string[] | ((index: number) => readonly string[]) = [],
    ports: readonly number[] | undefined = undefined,
  ): Promise<NodeProcess[]> {
    const member = this.#reachable()[0];
    if (member === undefined) throw new Error('no running node to join through');
    const places = this.#placesAt(ports ?? (await freePorts(2 * count)), count);
    return places.map((place, index) => {
      const node = this.#add(place, [
        `--listenaddr=${place.client}`,
        `--raftaddr=${place.raft}`,
        `--leaderaddr=${member.clientAddress}`,
        ...(typeof args === 'function' ? args(index) : args),
      ]);
      node.start();
      return node;
    });
  }

  /** Stops every node and deletes the temporary directory. `kill` skips the graceful drain. */
  async stop(how: 'graceful' | 'kill' = 'graceful'): Promise<void> {
    try {
      await Promise.all(
        this.#nodes.map((node) => (how === 'kill' ? node.kill() : node.stop(stopTimeoutMs))),
      );
    } finally {
      if (this.#options.dir === undefined) rmSync(this.dir, { recursive: true, force: true });
    }
  }

  async #bootstrap(size: number): Promise<void> {
    const { routes, args = [], config } = this.#options;
    const ports = await freePorts(2 * size + (routes?.portCount(size) ?? 0));
    const places = this.#placesAt(ports, size);
    const routed = await routes?.plan(places, ports.slice(2 * size));
    const file = join(this.dir, 'founders.json');
    const genesis = places.map((place, i) => ({
      ...place,
      client: routed?.[i]?.client ?? place.client,
    }));
    writeFileSync(
      file,
      JSON.stringify({ ...config, cluster: { ...config?.['cluster'], genesis } }),
    );
    for (const [i, place] of places.entries()) {
      const own = routed === undefined ? [] : [`--listenaddr=${place.client}`];
      this.#add(place, [`--config=${file}`, ...own, ...(routed?.[i]?.args ?? []), ...args]).start();
    }
  }

  #placesAt(ports: readonly number[], count: number): NodePlace[] {
    const ids = Array.from({ length: count }, (_, index) => `n${this.#nodes.length + index}`);
    return nodePlaces(ids, ports);
  }

  #add({ id, client, raft }: NodePlace, args: readonly string[]): NodeProcess {
    const dataDir = join(this.dir, id);
    mkdirSync(dataDir);
    const { execArgs, launcher, logLevel, command, runtime } = this.#options;
    const node = new NodeProcess({
      id,
      clientAddress: client,
      raftAddress: raft,
      dataDir,
      logFile: join(this.dir, `${id}.log`),
      args: [`--id=${id}`, `--data-dir=${dataDir}`, `--log-level=${logLevel ?? 'warn'}`, ...args],
      execArgs: execArgs?.(this.#nodes.length) ?? [],
      launcher: launcher?.(this.#nodes.length) ?? [],
      command,
      runtime,
    });
    this.#nodes.push(node);
    return node;
  }

  #reachable(): NodeProcess[] {
    return this.#nodes.filter((node) => node.isRunning && !node.isPaused);
  }

  #statusOf(node: NodeProcess): Promise<StatusResponse> {
    return nodeStatus(node.clientAddress, callTimeoutMs, this.#options.credentials);
  }

  async #groupOf(node: NodeProcess): Promise<GroupStatus | undefined> {
    const { groups } = await this.#statusOf(node);
    return groups.find(({ group }) => group === 0);
  }

  /**
   * The node's status of group 0, or undefined if the request fails, as it does while the node
   * starts or stops.
   */
  #groupIfReachable(node: NodeProcess): Promise<GroupStatus | undefined> {
    return this.#groupOf(node).catch(() => undefined);
  }
}
