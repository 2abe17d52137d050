/**
 * Routes all client and peer traffic of a cluster's initial members through fault-injecting
 * proxies.
 */
import type { MemberRoute, MemberRoutes, NodePlace } from '@cashe/bench';
import { Network } from './network.js';

export class ProxiedMembers implements MemberRoutes {
  #network: Network | undefined;

  portCount(initialNodes: number): number {
    return Network.portCount(initialNodes);
  }

  async plan(
    places: readonly NodePlace[],
    ports: readonly number[],
  ): Promise<readonly MemberRoute[]> {
    const nodes = places.map(({ client, raft }) => ({
      client: portOf(client),
      raft: portOf(raft),
    }));
    const network = new Network(nodes, ports);
    this.#network = network;
    await network.open();
    return places.map((_, to) => routeOf(network, places, to));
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
