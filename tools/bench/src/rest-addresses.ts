/** Gives every founder of a cluster a REST port, and knows whose it is. */
import type { FounderRoute, FounderRoutes, NodePlace } from './cluster-process.js';

export class RestAddresses implements FounderRoutes {
  readonly #byClient = new Map<string, string>();

  portCount(founders: number): number {
    return founders;
  }

  async plan(places: readonly NodePlace[], ports: readonly number[]): Promise<FounderRoute[]> {
    return places.map(({ client }, index) => {
      const address = `127.0.0.1:${ports[index]}`;
      this.#byClient.set(client, address);
      return { client, args: [`--restaddr=${address}`] };
    });
  }

  /** By the address for gRPC. */
  of(clientAddress: string): string {
    const address = this.#byClient.get(clientAddress);
    if (address === undefined) throw new RangeError(`${clientAddress} is no founder's address`);
    return address;
  }
}
