/** Makes the links between servers, and their disk syncs, as slow as they are in a cloud. */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { hostAndPort } from '../clients/redis-client.js';
import type { ClusterProcessOptions, MemberRoutes } from '../cluster/cluster-process.js';
import { buildSyncHook } from './sync-hook.js';

const workerUrl = new URL('../../dist/delays/link-worker.js', import.meta.url);

export class Delays {
  readonly roundTripMs: number;
  readonly syncMs: number;
  #links: Worker | undefined;
  #library: string | undefined;

  constructor(roundTripMs = 0, syncMs = 0) {
    this.roundTripMs = roundTripMs;
    this.syncMs = syncMs;
  }

  /** Returns the address at which other servers reach this one. Await it before the next call. */
  async linkTo(address: string): Promise<string> {
    if (this.roundTripMs === 0) return address;
    this.#links ??= new Worker(workerUrl, { workerData: this.roundTripMs / 2, execArgv: [] });
    this.#links.ref();
    this.#links.postMessage(hostAndPort(address).port);
    const [port] = await once(this.#links, 'message');
    this.#links.unref();
    return `127.0.0.1:${port}`;
  }

  /** The environment variables that a server needs. */
  env(): Record<string, string> {
    if (this.syncMs === 0) return {};
    this.#library ??= buildSyncHook(`usleep(${Math.round(this.syncMs * 1000)});`);
    return { LD_PRELOAD: this.#library };
  }

  /** The options of a cluster with these delays, which also has the `other` routes. */
  ofCluster(other?: MemberRoutes): Pick<ClusterProcessOptions, 'launcher' | 'routes'> {
    const plan: MemberRoutes['plan'] = async (places, ports) => {
      const flags: string[] = [];
      for (const { id, raft } of this.roundTripMs === 0 ? [] : places) {
        flags.push(`--peer-route=${id}=${await this.linkTo(raft)}`);
      }
      const routes = await other?.plan(places, ports);
      return places.map(({ client }, at) => ({
        client: routes?.[at]?.client ?? client,
        args: [...(routes?.[at]?.args ?? []), ...flags.toSpliced(at, 1)],
      }));
    };
    return {
      launcher: () => ['env', ...Object.entries(this.env()).map((pair) => pair.join('='))],
      routes: { portCount: (nodes) => other?.portCount(nodes) ?? 0, plan },
    };
  }
}
