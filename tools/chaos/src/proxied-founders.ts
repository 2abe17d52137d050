/**
 * Routes all client and peer traffic of a cluster's initial members through fault-injecting
 * proxies.
 */
import type { FounderRoute, FounderRoutes, NodePlace } from '@cashe/bench';
import { Network } from './network.js';

export class ProxiedFounders implements FounderRoutes {
  #network: Network | undefined;

  portCount(founders: number): number {
    return Network.portCount(founders);
  }

  async plan(
    places: readonly NodePlace[],
    ports: readonly number[],
  ): Promise<readonly FounderRoute[]> {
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

function routeOf(network: Network, places: readonly NodePlace[], self: number): FounderRoute {
  const args = places.flatMap(({ id }, to) =>
    to === self ? [] : [`--peer-route=${id}=${network.address(self, to)}`],
  );
  return { client: network.address('clients', self), args };
}
