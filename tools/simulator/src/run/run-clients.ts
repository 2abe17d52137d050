/** Creates, starts and stops all clients of a run, and probes every node after the faults. */

import { groupOfKey } from '@cashe/codec';
import { BlockingClient } from '../clients/blocking-client.js';
import type { CallRecord, CallSpec } from '../clients/call-record.js';
import { type RunClient, SimClient } from '../clients/client.js';
import { CommandClient } from '../clients/command-client.js';
import { Counter } from '../clients/counter.js';
import { DirectReader } from '../clients/direct-reader.js';
import { PipeliningClient } from '../clients/pipelining-client.js';
import { OPERATOR, PIPELINING, RANGES } from '../clients/principals.js';
import { RangeClient } from '../clients/range-client.js';
import { RogueClient } from '../clients/rogue-client.js';
import { SpanClient } from '../clients/span-client.js';
import { Transactor } from '../clients/transactor.js';
import { UnaryClient, UnaryFronts } from '../clients/unary-client.js';
import { Watcher } from '../clients/watcher.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import type { World } from './world.js';

const plain = { ttlMs: 0, keepTtl: false, isStale: false } as const;
/**
 * A full cache under `noeviction` rejects every new key with this code, so it does not count as a
 * liveness failure.
 */
const FULL = 'RESOURCE_EXHAUSTED';

export class RunClients {
  readonly blocking: readonly BlockingClient[];
  readonly #world: World;
  readonly #clients: readonly RunClient[];
  readonly #probes: SimClient[] = [];
  readonly #watchers: readonly Watcher[];
  readonly #transactors: readonly (Transactor | Counter)[];
  readonly #commandClients: readonly (CommandClient | SpanClient)[];
  readonly #spanClients: readonly SpanClient[];
  readonly #readers: readonly DirectReader[];

  constructor(world: World) {
    this.#world = world;
    const { clientCount, unaryCount } = world.swarm;
    const endpoints = world.nodes.map(({ nodeId }) => `${nodeId}:3000`);
    const fronts = new UnaryFronts(world);
    const random = world.random.fork();
    this.#clients = namesOf(world).map((name, index) => {
      if (name === RANGES) return new RangeClient(world, name, endpoints);
      if (name === PIPELINING) return new PipeliningClient(world, name, endpoints);
      if (index < clientCount) return new SimClient(world, name, endpoints, endpoints.length);
      if (index >= clientCount + unaryCount) return new RogueClient(world, name);
      return new UnaryClient(world, name, fronts, () => random.pick(world.nodes));
    });
    const watchers = Array.from({ length: world.swarm.watcherCount }, (_, index) => `w${index}`);
    const watchFronts = new UnaryFronts(world, OPERATOR.principal);
    this.#watchers = watchers.map((name, index) => {
      const key = index < world.swarm.keyWatcherCount ? `k${index}` : undefined;
      return new Watcher(world, name, key, index % 2 === 1 ? watchFronts : undefined);
    });
    const transactors = Array.from({ length: world.swarm.transactorCount }, (_, index) => {
      const client = new SimClient(world, `t${index}`, endpoints, endpoints.length);
      return [new Transactor(world, `t${index}`, client), new Counter(world, index, client)];
    });
    this.#transactors = transactors.flat();
    const sdks = this.#clients.slice(0, clientCount);
    const length = sdks.length === 0 ? 0 : world.swarm.commandClients;
    this.#commandClients = Array.from({ length }, (_, index) => {
      return new CommandClient(world, `e${index}`, (sdks[index % sdks.length] as SimClient).core);
    });
    const spanCount = sdks.length === 0 ? 0 : world.swarm.spanClients;
    this.#spanClients = Array.from({ length: spanCount }, (_, index) => {
      return new SpanClient(world, `x${index}`, (sdks[index % sdks.length] as SimClient).core);
    });
    this.#commandClients = [...this.#commandClients, ...this.#spanClients];
    this.#readers = length === 0 ? [] : [new DirectReader(world, 'c0')];
    this.blocking = Array.from({ length: world.swarm.blockingClients }, (_, index) => {
      return new BlockingClient(world, `b${index}`);
    });
  }

  get records(): readonly CallRecord[] {
    return [...this.#clients, ...this.#probes].flatMap(({ records }) => records);
  }

  get openCalls(): number {
    const clients = [...this.#clients, ...this.#commandClients];
    return clients.reduce((sum, { openCalls }) => sum + openCalls, 0);
  }

  /** Whether a client has promises that can continue. */
  takeSettled(): boolean {
    let hasSettled = false;
    for (const client of this.#spanClients) hasSettled = client.takeSettled() || hasSettled;
    return hasSettled;
  }

  start(): void {
    for (const client of this.#clients) client.startWorkload();
    for (const watcher of this.#watchers) watcher.start();
    for (const transactor of this.#transactors) transactor.start();
    for (const client of [...this.#commandClients, ...this.#readers, ...this.blocking])
      client.start();
  }

  stop(): void {
    for (const client of this.#clients) client.stopWorkload();
    for (const transactor of this.#transactors) transactor.stop();
    for (const client of [...this.#commandClients, ...this.#readers, ...this.blocking])
      client.stop();
  }

  /** Starts the transactions across shards again. Returns false if the run has none. */
  resumeSpans(): boolean {
    for (const client of this.#spanClients) client.resume();
    return this.#spanClients.length > 0;
  }

  /** Returns a function that reports whether all watchers have reached the current revisions. */
  watchersCaughtUp(): () => boolean {
    const revisions = new Map(
      this.#world.groups.withKeys.map(({ group, ledger }) => [group, ledger.counts().revision]),
    );
    return () => this.#watchers.every((watcher) => watcher.isPast(revisions));
  }

  stopWatching(): void {
    for (const watcher of this.#watchers) watcher.stop();
  }

  /**
   * Sets and gets a key in every shard through each node, using a new client that knows only that
   * node, so requests must be forwarded. Nodes are probed one at a time, because with a low session
   * limit one probe could evict another's session.
   */
  probe(
    nodes: readonly SimulatedNode[],
    waitMs: number,
  ): { isDone(): boolean; rejected(): CallRecord | undefined } {
    const { groups } = this.#world;
    const probed = groups.withKeys.map(({ group }) => group);
    const results: Probed[] = [];
    const probeFrom = (index: number): void => {
      const node = nodes[index];
      if (node === undefined) return;
      const { nodeId, replicaId } = node;
      const probe = new SimClient(
        this.#world,
        `p${this.#probes.length}${nodeId}`,
        [`${nodeId}:3000`],
        1,
      );
      this.#probes.push(probe);
      const keys = probed.map((group) =>
        groups.isSplit ? `probe-${nodeId}-${group}` : keyIn(group, groups.count, `probe-${nodeId}`),
      );
      const call = (kind: CallSpec['kind'], then: () => void): void => {
        const specs = keys.map((key) => ({ kind, key, ...plain }));
        probe.call(specs, waitMs, (records) => {
          for (const record of records) results.push({ node, replicaId, record });
          then();
        });
      };
      call('set', () => call('get', () => probeFrom(index + 1)));
    };
    probeFrom(0);
    return {
      isDone: () => results.length === 2 * nodes.length * probed.length,
      rejected: () => results.find(wasRejected)?.record,
    };
  }
}

/** Finds a key with this prefix that belongs to the group. */
function keyIn(group: number, groupCount: number, prefix: string): string {
  let key = prefix;
  for (let number = 1; groupOfKey(key, groupCount) !== group; number += 1) {
    key = `${prefix}-${number}`;
  }
  return key;
}

interface Probed {
  readonly node: SimulatedNode;
  /** The node's replica id when the probe started. */
  readonly replicaId: number;
  readonly record: CallRecord;
}

/**
 * Whether a call of the final liveness check failed. It does not count if the node left the cluster
 * meanwhile.
 */
function wasRejected({ node, replicaId, record }: Probed): boolean {
  const isStill = node.isUp && node.replicaId === replicaId;
  return isStill && record.outcome !== 'committed' && record.code !== FULL;
}

/** The clients' network names, for use in partitions. */
export function namesOf({ swarm }: Pick<World, 'swarm'>): readonly string[] {
  const names = (letter: string, count: number): string[] =>
    Array.from({ length: count }, (_, index) => `${letter}${index}`);
  return [
    ...names('c', swarm.clientCount),
    ...names('u', swarm.unaryCount),
    ...names('r', swarm.rogueCount),
    ...(swarm.ranges ? [RANGES] : []),
    ...(swarm.splitGapMs + swarm.regroupGapMs > 0 ? [PIPELINING] : []),
  ];
}
