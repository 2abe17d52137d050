/**
 * A fault-injecting network for real processes: one proxy per directed pair of nodes, plus one in
 * front of each node's client port and Redis port.
 */
import { TcpProxy } from './tcp-proxy.js';
import { Wire } from './wire.js';

/** The ports on which the node itself listens. */
export interface NodePorts {
  readonly client: number;
  readonly raft: number;
  readonly redis?: number | undefined;
}

interface Path {
  readonly from: number | 'clients';
  readonly to: number;
  readonly isRedis: boolean;
  readonly port: number;
  readonly proxy: TcpProxy;
  isCut: boolean;
}

export class Network {
  readonly #paths: readonly Path[];
  /** The fault state of each direction of traffic, keyed by `from>to`. */
  readonly #wires: Map<string, Wire> = new Map();
  readonly #down: Set<number> = new Set();

  /** `ports` must contain `portCount(nodes.length)` free ports, plus one per Redis port. */
  constructor(nodes: readonly NodePorts[], ports: readonly number[]) {
    const left = [...ports];
    this.#paths = nodes.flatMap((target, to) => {
      const dialers = [...nodes.keys()].filter((from) => from !== to);
      const { client, raft, redis } = target;
      const ends = [
        { from: 'clients' as const, targetPort: client },
        ...dialers.map((from) => ({ from, targetPort: raft })),
        ...(redis === undefined ? [] : [{ from: 'clients' as const, targetPort: redis }]),
      ];
      return ends.map(({ from, targetPort }) => {
        const port = left.shift();
        if (port === undefined) throw new RangeError('too few ports for the proxies');
        const proxy = new TcpProxy({
          port,
          targetPort,
          there: this.wire(from, to),
          back: this.wire(to, from),
        });
        return { from, to, isRedis: targetPort === redis, port, proxy, isCut: false };
      });
    });
  }

  static portCount(nodes: number): number {
    return nodes * nodes;
  }

  async open(): Promise<void> {
    await Promise.all(this.#paths.map(({ proxy }) => proxy.open()));
  }

  async close(): Promise<void> {
    await Promise.all(this.#paths.map(({ proxy }) => proxy.refuse()));
  }

  /** The proxy address that `from` uses to reach `to`. */
  address(from: number | 'clients', to: number): string {
    const path = this.#paths.find((one) => one.from === from && one.to === to);
    if (path === undefined) throw new RangeError(`there is no path from ${from} to ${to}`);
    return `127.0.0.1:${path.port}`;
  }

  redisAddress(to: number): string {
    const path = this.#paths.find((one) => one.isRedis && one.to === to);
    if (path === undefined) throw new RangeError(`node ${to} has no Redis port`);
    return `127.0.0.1:${path.port}`;
  }

  /**
   * Returns the `Wire` that blocks or delays all traffic in this direction, regardless of which
   * side opened the connection.
   */
  wire(from: number | 'clients', to: number | 'clients'): Wire {
    const name = `${from}>${to}`;
    const wire = this.#wires.get(name) ?? new Wire();
    this.#wires.set(name, wire);
    return wire;
  }

  /** Sets the one-way delay of all connections, in both directions. */
  delay(ms: number): void {
    for (const wire of this.#wires.values()) wire.delay(ms);
  }

  /** Closes the connections between the two sides and refuses new ones. */
  async cut(one: number | 'clients', other: number): Promise<void> {
    await this.#change(
      ({ from, to }) => (from === one && to === other) || (from === other && to === one),
      (path) => {
        path.isCut = true;
      },
    );
  }

  /**
   * Makes a dead node's proxies refuse connections, as its own ports would. Peers use refused
   * connections to fail over faster.
   */
  async setDown(node: number, isDown: boolean): Promise<void> {
    if (isDown) this.#down.add(node);
    else this.#down.delete(node);
    await this.#change(
      ({ to }) => to === node,
      () => undefined,
    );
  }

  /** Closes all client connections to the node. Clients may reconnect immediately. */
  dropClients(node: number): void {
    for (const { from, to, proxy } of this.#paths) {
      if (from === 'clients' && to === node) proxy.dropAll();
    }
  }

  /** Removes all partitions and delays, and delivers the bytes that were held back. */
  async heal(): Promise<void> {
    for (const wire of this.#wires.values()) wire.restore();
    await this.#change(
      () => true,
      (path) => {
        path.isCut = false;
      },
    );
  }

  async #change(matches: (path: Path) => boolean, change: (path: Path) => void): Promise<void> {
    const paths = this.#paths.filter(matches);
    for (const path of paths) change(path);
    await Promise.all(
      paths.map(({ isCut, to, proxy }) =>
        isCut || this.#down.has(to) ? proxy.refuse() : proxy.open(),
      ),
    );
  }
}
