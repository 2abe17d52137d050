/**
 * The `steady` scenario: a soak test without faults, with reads, writes, TTLs, evictions and
 * short-lived clients. Every call must succeed, even while the greedy client exhausts its quotas,
 * and no node may leak resources.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeStatus, waitUntil } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import type { GroupStatus } from '@cashe/proto';
import { SeededRandom } from '@cashe/simulator';
import type { ChaosCluster } from '../faults/chaos-cluster.js';
import { OwnKeys } from './own-keys.js';
import { ResourceCheck, type ResourceGrowth } from './resources.js';

export interface SteadyResult {
  readonly seconds: number;
  readonly ops: number;
  readonly newClients: number;
  readonly slowestMs: number;
  /** Elections during the load. None are expected. */
  readonly elections: number;
  readonly evictions: number;
  readonly expiries: number;
  readonly growth: readonly ResourceGrowth[];
  readonly problems: readonly string[];
}

interface SteadyOptions {
  readonly seed: number;
  readonly steadyMs: number;
  readonly onHoldings: (holdings: ResourceCheck['holdings']) => void;
}

const sdkClients = 4;
const callersPerClient = 16;
/**
 * Interval between one caller's requests. All callers together send 2,000 ops/s, which does not
 * saturate the CPU.
 */
const callEveryMs = 32;
/** A caller that falls further behind than this skips the missed calls. */
const behindMsMax = 2_000;
const newClientEveryMs = 2_000;
/** Infrequent, because each measurement forces a GC pause in every node. */
const measureEveryMs = 10_000;
const measurementsMin = 3;
const statusMsMax = 30_000;
/** Generous, because calls only have to succeed. The slowest latency is reported separately. */
const timeoutMs = 10_000;
const errorsMax = 50;

export class SteadyLoad {
  readonly #cluster: ChaosCluster;
  readonly #problems: string[] = [];
  #ops = 0;
  #newClients = 0;
  #slowestMs = 0;
  #isStopping = false;

  constructor(cluster: ChaosCluster) {
    this.#cluster = cluster;
  }

  async run({ seed, steadyMs, onHoldings }: SteadyOptions): Promise<SteadyResult> {
    const startMs = performance.now();
    const before = await this.#group();
    const { endpoints, processes } = this.#cluster;
    const clients = await Promise.all(
      Array.from({ length: sdkClients }, () => connect({ endpoints, timeoutMs })),
    );
    const random = new SeededRandom(seed);
    const workers = clients.flatMap((cashe, client) =>
      Array.from({ length: callersPerClient }, (_, caller) =>
        this.#callAgain(
          new OwnKeys(cashe, random.fork(), `steady-${client}-${caller}`),
          random.between(0, callEveryMs),
        ),
      ),
    );
    workers.push(this.#connectNewClients());
    const check = new ResourceCheck(processes);
    const measurements = Math.max(measurementsMin, Math.floor(steadyMs / measureEveryMs));
    try {
      for (let measured = 1; measured <= measurements; measured += 1) {
        await sleep(startMs + (measured * steadyMs) / measurements - performance.now());
        await check.measure();
      }
    } finally {
      // Clean up even if measuring fails because a node has exited.
      this.#isStopping = true;
      await Promise.all(workers);
      await Promise.all(clients.map((cashe) => cashe.close()));
      onHoldings(check.holdings);
    }
    const after = await this.#group();
    return {
      seconds: (performance.now() - startMs) / 1_000,
      ops: this.#ops,
      newClients: this.#newClients,
      slowestMs: Math.round(this.#slowestMs),
      elections: after.term - before.term,
      evictions: after.evictions - before.evictions,
      expiries: after.expiries - before.expiries,
      growth: check.growth(),
      problems: this.#problems,
    };
  }

  async #group(): Promise<GroupStatus> {
    const { nodes } = this.#cluster.processes;
    return waitUntil('a status', statusMsMax, async () => {
      const statuses = nodes.map(({ clientAddress }) => nodeStatus(clientAddress, timeoutMs));
      return (await Promise.any(statuses)).groups[0];
    });
  }

  /** Calls at a fixed average rate, catching up immediately after a slow call. */
  async #callAgain(keys: OwnKeys, afterMs: number): Promise<void> {
    let nextMs = performance.now() + afterMs;
    while (!this.#isStopping) {
      await sleep(Math.max(0, nextMs - performance.now()));
      nextMs = Math.max(nextMs + callEveryMs, performance.now() - behindMsMax);
      await this.#timed(() => keys.next());
      this.#ops += 1;
    }
  }

  /**
   * Repeatedly connects a new client to each node in turn, to check that new clients are served.
   */
  async #connectNewClients(): Promise<void> {
    const { endpoints } = this.#cluster;
    for (let count = 0; !this.#isStopping; count += 1) {
      const endpoint = endpoints[count % endpoints.length] ?? '';
      await this.#timed(() => visit(endpoint, count));
      this.#newClients += 1;
      await sleep(newClientEveryMs);
    }
  }

  async #timed(call: () => Promise<string | undefined>): Promise<void> {
    const startMs = performance.now();
    const error = await call();
    this.#slowestMs = Math.max(this.#slowestMs, performance.now() - startMs);
    if (error !== undefined && this.#problems.length < errorsMax) this.#problems.push(error);
  }
}

async function visit(endpoint: string, count: number): Promise<string | undefined> {
  let cashe: Cashe<'string'> | undefined;
  try {
    cashe = await connect({ endpoints: [endpoint], timeoutMs, connectTimeoutMs: timeoutMs });
    await cashe.set('newcomer', String(count));
    const found = await cashe.get('newcomer');
    return found === String(count) ? undefined : `a new client set ${count} and read ${found}`;
  } catch (error) {
    return `new client at ${endpoint}: ${error instanceof Error ? error.message : String(error)}`;
  } finally {
    await cashe?.close();
  }
}

export function steadyErrors({ problems, growth }: SteadyResult): string[] {
  const grown = growth.filter(({ grew }) => grew);
  return [
    ...problems.map((text) => `steady load: ${text}`),
    ...grown.map(({ node, resource, first, last }) => {
      const results = `${first.toFixed(1)} → ${last.toFixed(1)}`;
      return `${node} grew under steady load: ${resource} ${results}`;
    }),
  ];
}
