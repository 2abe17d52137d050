/**
 * Routes all client and peer traffic of a cluster's initial members through fault-injecting
 * proxies.
 */
import type { MemberRoute, MemberRoutes, NodePlace } from '@cashe/bench';
import { Network } from './network.js';

export class ProxiedMembers implements MemberRoutes {
  readonly #hasRedis: boolean;
  #network: Network | undefined;

  constructor({ hasRedis }: { readonly hasRedis: boolean } = { hasRedis: false }) {
    this.#hasRedis = hasRedis;
  }

  /** A Redis port needs one port for the node and one for its proxy. */
  portCount(initialNodes: number): number {
    return Network.portCount(initialNodes) + (this.#hasRedis ? 2 * initialNodes : 0);
  }

  async plan(
    places: readonly NodePlace[],
    ports: readonly number[],
  ): Promise<readonly MemberRoute[]> {
    const left = [...ports];
    const nodes = places.map(({ client, raft }) => ({
      client: portOf(client),
      raft: portOf(raft),
      redis: this.#hasRedis ? left.pop() : undefined,
    }));
    const network = new Network(nodes, left);
    this.#network = network;
    await network.open();
    return nodes.map(({ redis }, to) => {
      const { client, args } = routeOf(network, places, to);
      const redisArgs = redis === undefined ? [] : [`--redisaddr=127.0.0.1:${redis}`];
      return { client, args: [...args, ...redisArgs] };
    });
  }

  /** Available after `plan` has been called. */
  get network(): Network {
    if (this.#network === undefined)
      throw new Error('the network does not exist until plan() is called');
    return this.#network;
  }

  async close(): Promise<void> {
    await this.#network?.close();
  }
}

function portOf(address: string): number {
  return Number(new URL(`http://${address}`).port);
}

function routeOf(network: Network, places: readonly NodePlace[], self: number): MemberRoute {
  const args = places.flatMap(({ id }, to) =>
    to === self ? [] : [`--peer-route=${id}=${network.address(self, to)}`],
  );
  return { client: network.address('clients', self), args };
}
