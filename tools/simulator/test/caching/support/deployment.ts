// A simulated cluster with instances of an application, whose code awaits its calls as usual.
import type { AdminCall } from '@cashe/host';
import { OPERATOR } from '../../../src/clients/principals.js';
import { currentLeader } from '../../../src/node/members.js';
import type { SimNode } from '../../../src/node/sim-node.js';
import type { Simulation } from '../../../src/run/simulation.js';
import type { Swarm } from '../../../src/run/swarm.js';
import { Scenario } from '../../support/scenario.js';
import { links } from '../../support/sdk-scenario.js';
import { Instance } from './instance.js';

const RUN_MS_MAX = 120_000;

export class Deployment {
  readonly scenario: Scenario;
  readonly simulation: Simulation;
  readonly instances: Instance[] = [];
  #hasRun = false;

  private constructor(scenario: Scenario) {
    this.scenario = scenario;
    this.simulation = scenario.simulation;
  }

  /** Advances the simulation until `script` ends. Promises settle between its events. */
  static async run(
    fixed: Partial<Swarm>,
    seed: number,
    script: (deployment: Deployment) => Promise<void>,
  ): Promise<void> {
    const deployment = new Deployment(await Scenario.start(fixed, seed));
    const { simulation } = deployment;
    simulation.groups.diversion.listener = () => undefined;
    await simulation.pass(500);
    try {
      await deployment.#drive(script(deployment));
    } finally {
      for (const { cashe } of deployment.instances) void cashe.close();
    }
  }

  async #drive(script: Promise<void>): Promise<void> {
    const { simulation } = this;
    let isOver = false;
    const end = (): void => {
      isOver = true;
    };
    script.then(end, end);
    for (;;) {
      await new Promise(setImmediate);
      if (isOver) return script;
      this.#hasRun = false;
      const leftMs = RUN_MS_MAX - simulation.time.nowMs;
      await simulation.until(() => this.#hasRun, leftMs, 'the end of the script');
    }
  }

  async connect(
    readFrom: 'any' | 'leader' = 'leader',
    nodes: readonly SimNode[] = this.scenario.nodes,
    breakAfterMs: number = Number.POSITIVE_INFINITY,
  ): Promise<Instance> {
    const endpoints = nodes.map(({ clientAddress }) => clientAddress);
    const name = `c${this.instances.length}`;
    const instance = new Instance(
      this.simulation,
      name,
      { endpoints, readFrom, breakAfterMs },
      () => {
        this.#hasRun = true;
      },
    );
    this.instances.push(instance);
    await instance.cashe.invalidateTag('opens the sessions');
    return instance;
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.simulation.time.after(ms, () => {
        this.#hasRun = true;
        resolve();
      });
    });
  }

  async until(holds: () => boolean): Promise<void> {
    while (!holds()) await this.sleep(10);
  }

  leaderOf(group: number): SimNode | undefined {
    return currentLeader(this.scenario.nodes, group) as SimNode | undefined;
  }

  /** The first keys with this prefix that the shard had at the start. */
  keysIn(group: number, prefix: string): string[] {
    const keys = Array.from({ length: 32 }, (_, at) => `${prefix}${at}`);
    return keys.filter((key) => this.simulation.groups.ledgerOf(key).group === group);
  }

  get shardCount(): number {
    return this.simulation.groups.all.filter(({ ledger }) => ledger.hasSlots).length;
  }

  /** Leaders go on serving reads, but commit nothing until `run` has ended. */
  async withoutCommits<T>(run: () => Promise<T>): Promise<T> {
    const { dropped } = this.simulation.network;
    dropped.set('appends', 1);
    return run().finally(() => dropped.clear());
  }

  async changeLeader(): Promise<void> {
    const next = this.scenario.nodes.find((node) => node !== this.leaderOf(0))!;
    this.admin({ kind: 'transferLeadership', group: 0, nodeId: next.nodeId });
    await this.until(() => this.leaderOf(0) === next);
  }

  /** Resolves when the split or merge has ended. */
  async reshard(call: AdminCall): Promise<void> {
    const before = this.shardCount;
    this.admin(call);
    await this.until(() => this.shardCount !== before);
    await this.until(() => this.leaderOf(0)?.replica?.store.groups().split === undefined);
  }

  admin(call: AdminCall): void {
    this.leaderOf(0)?.calls?.admin(call, OPERATOR, 30_000, () => undefined);
  }
}

/** Returns the body of a test with two instances. */
export function scripted(
  fixed: Partial<Swarm>,
  script: (reader: Instance, writer: Instance, deployment: Deployment) => Promise<void>,
): () => Promise<void> {
  return () =>
    Deployment.run({ network: links(1), ...fixed }, 1, async (deployment) => {
      await script(await deployment.connect(), await deployment.connect(), deployment);
    });
}
