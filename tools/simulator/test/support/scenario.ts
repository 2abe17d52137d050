// A simulated cluster for scripted tests. It has no faults except those that the test injects.
import type { WriteResponse } from '@cashe/codec';
import type { CallKind, CallRecord, CallSpec } from '../../src/clients/call-record.js';
import { SimClient } from '../../src/clients/client.js';
import { UnaryClient, UnaryFronts } from '../../src/clients/unary-client.js';
import { watchService } from '../../src/invariants/service-check.js';
import { currentLeader } from '../../src/node/members.js';
import type { SimNode } from '../../src/node/sim-node.js';
import { planOf } from '../../src/run/run-plan.js';
import { Simulation } from '../../src/run/simulation.js';
import type { Swarm } from '../../src/run/swarm.js';
import { RawSession } from './raw-session.js';

const WAIT_MS = 5_000;

export class Scenario {
  readonly simulation: Simulation;
  readonly #records: CallRecord[][] = [];
  readonly #fronts: UnaryFronts;
  #clients = 0;

  private constructor(simulation: Simulation) {
    this.simulation = simulation;
    this.#fronts = new UnaryFronts(simulation);
  }

  /**
   * Starts three nodes on a reliable network and waits for a leader. `fixed` overrides the
   * defaults.
   */
  static async start(fixed: Partial<Swarm> = {}, seed = 1): Promise<Scenario> {
    const calm = { nodeCount: 3, replicationFactor: 3, valueBytes: 12 };
    const plan = { ...planOf(seed), steady: true, fixed: { ...calm, ...fixed } };
    const scenario = new Scenario(new Simulation(plan, undefined));
    for (const node of scenario.nodes) node.start();
    watchService(scenario.simulation);
    await scenario.leader();
    return scenario;
  }

  get nodes(): readonly SimNode[] {
    return this.simulation.nodes;
  }

  async leader(): Promise<SimNode> {
    const find = (): SimNode | undefined => {
      return currentLeader(this.nodes.filter(({ isUp }) => isUp)) as SimNode | undefined;
    };
    await this.simulation.until(() => find() !== undefined, WAIT_MS, 'a leader');
    return find() as SimNode;
  }

  async follower(): Promise<SimNode> {
    const leader = await this.leader();
    return this.nodes.find((node) => node !== leader) as SimNode;
  }

  /** An SDK client that connects to these nodes (default: all). */
  client(nodes: readonly SimNode[] = this.nodes): SimClient {
    const endpoints = nodes.map(({ clientAddress }) => clientAddress);
    const client = new SimClient(
      this.simulation,
      this.#name(),
      endpoints,
      endpoints.length,
      'leader',
    );
    this.#records.push(client.records as CallRecord[]);
    return client;
  }

  unary(node: () => SimNode): UnaryClient {
    const client = new UnaryClient(this.simulation, this.#name(), this.#fronts, node);
    this.#records.push(client.records as CallRecord[]);
    return client;
  }

  async session(node: SimNode): Promise<RawSession> {
    const session = new RawSession(this.simulation, this.#name());
    await this.response<void>((done) => session.open(node, done));
    return session;
  }

  write(
    session: RawSession,
    node: SimNode,
    batch: Parameters<RawSession['write']>[1],
  ): Promise<WriteResponse> {
    return this.response((done) => session.write(node, batch, done));
  }

  /** Makes a single-key call and runs the simulation until it settles. */
  async call(
    client: Pick<SimClient, 'call'>,
    kind: CallKind,
    key: string,
    options: Partial<CallSpec> = {},
  ): Promise<CallRecord> {
    const spec = { kind, key, ttlMs: 0, keepTtl: false, isStale: false, ...options };
    const [record] = await this.response<readonly CallRecord[]>((done) => {
      client.call([spec], WAIT_MS, done);
    });
    return record as CallRecord;
  }

  /** Runs the simulation until the request that `query` sends has a response. */
  async response<Reply>(query: (done: (response: Reply) => void) => void): Promise<Reply> {
    const responses: Reply[] = [];
    query((response) => responses.push(response));
    await this.simulation.until(() => responses.length > 0, 2 * WAIT_MS, 'a response');
    return responses[0] as Reply;
  }

  /** Crashes the node as a power loss would. */
  crash(node: SimNode): void {
    node.crash(() => false);
  }

  separate(one: SimNode, others: readonly SimNode[]): void {
    for (const other of others) {
      this.simulation.network.cut(one.nodeId, other.nodeId);
      this.simulation.network.cut(other.nodeId, one.nodeId);
    }
  }

  /** Restarts all nodes, waits for convergence and verifies every response so far. */
  async finish(): Promise<void> {
    this.simulation.network.heal();
    for (const node of this.nodes) node.start();
    await this.leader();
    await this.simulation.until(() => this.nodes.every(({ isUp }) => isUp), WAIT_MS, 'all nodes');
    await this.simulation.verify(this.#records.flat());
  }

  #name(): string {
    this.#clients += 1;
    return `s${this.#clients}`;
  }
}
