/** Assigns a REST or Redis port to each initial member of a cluster. */
import type { MemberRoute, MemberRoutes, NodePlace } from './cluster-process.js';

export class ExtraPorts implements MemberRoutes {
  readonly #byClient = new Map<string, string>();
  readonly #flag: string;

  constructor(flag: 'restaddr' | 'redisaddr') {
    this.#flag = flag;
  }

  portCount(initialNodes: number): number {
    return initialNodes;
  }

  async plan(places: readonly NodePlace[], ports: readonly number[]): Promise<MemberRoute[]> {
    return places.map(({ client }, index) => {
      const address = `127.0.0.1:${ports[index]}`;
      this.#byClient.set(client, address);
      return { client, args: [`--${this.#flag}=${address}`] };
    });
  }

  /** The extra address of the node with this gRPC client address. */
  of(clientAddress: string): string {
    const address = this.#byClient.get(clientAddress);
    if (address === undefined) throw new RangeError(`${clientAddress} is not an initial member`);
    return address;
  }
}
