/** Assigns REST or Redis ports to each initial member of a cluster. */
import type { MemberRoute, MemberRoutes, NodePlace } from './cluster-process.js';

type Flag = 'restaddr' | 'redisaddr' | 'redis-cluster-addr';

export class ExtraPorts implements MemberRoutes {
  /** The addresses of each node, in the order of the flags. */
  readonly #byClient = new Map<string, readonly string[]>();
  readonly #flags: readonly Flag[];

  constructor(...flags: Flag[]) {
    this.#flags = flags;
  }

  portCount(initialNodes: number): number {
    return initialNodes * this.#flags.length;
  }

  async plan(places: readonly NodePlace[], ports: readonly number[]): Promise<MemberRoute[]> {
    const flags = this.#flags;
    return places.map(({ client }, index) => {
      const addresses = flags.map((_, at) => `127.0.0.1:${ports[index * flags.length + at]}`);
      this.#byClient.set(client, addresses);
      return { client, args: flags.map((flag, at) => `--${flag}=${addresses[at]}`) };
    });
  }

  /** An extra address of the node with this gRPC client address. By default, the first. */
  of(clientAddress: string, flag?: Flag): string {
    const address = this.#byClient.get(clientAddress)?.[flag ? this.#flags.indexOf(flag) : 0];
    if (address === undefined) throw new RangeError(`${clientAddress} is not an initial member`);
    return address;
  }
}
