/**
 * Injects faults into real processes and their network. Each injection returns an `undo` function.
 */
import { transferLeadership } from '@cashe/bench';
import type { ChaosCluster } from './chaos-cluster.js';
import type { Fault } from './schedule.js';

export interface Begun {
  /** Describes the fault and the affected nodes. */
  readonly text: string;
  /** Cluster behaviour that the fault does not explain. */
  readonly problem?: string | undefined;
  undo(): Promise<void>;
}

const leaderWaitMs = 1_000;
/**
 * How long a resumed leader stays isolated. A longer time would test nothing more, because it steps
 * down after an election timeout.
 */
const awakeMs = 400;
const transferTimeoutMs = 5_000;
const serveTimeoutMs = 60_000;
/**
 * Request deadline for a leader transfer to a dead node. It is long on purpose: the cluster must
 * give up by itself well before it.
 */
const deadTransferMs = 40_000;
/**
 * Longest time that a leader transfer to a dead node may take to fail: a few seconds, plus slack
 * for a busy machine.
 */
export const deadTransferMsMax = 10_000;

const nothing = (): Promise<void> => Promise.resolve();

export class Nemesis {
  readonly #cluster: ChaosCluster;

  constructor(cluster: ChaosCluster) {
    this.#cluster = cluster;
  }

  begin(fault: Fault): Promise<Begun> {
    switch (fault.kind) {
      case 'killAny':
        return this.#kill([fault.node]);
      case 'killLeader':
        return this.#leading(fault, (leader) => this.#kill([leader]));
      case 'killMajority':
        return this.#kill(this.#majority(fault));
      case 'killAll':
        return this.#kill(this.#all());
      case 'pauseAny':
        return this.#pause([fault.node]);
      case 'pauseLeader':
        return this.#leading(fault, (leader) => this.#pause([leader]));
      case 'pauseMajority':
        return this.#pause(this.#majority(fault));
      case 'halves':
        return this.#separate(fault, fault.node, this.#others(fault.node));
      case 'isolateLeader':
        return this.#leading(fault, (leader) =>
          this.#separate(fault, leader, this.#others(leader)),
        );
      case 'wakeIsolatedLeader':
        return this.#leading(fault, (leader) => this.#wakeIsolated(leader));
      case 'bridge':
        return this.#leading(fault, (leader) =>
          this.#separate(
            fault,
            leader,
            this.#others(leader)
              .slice(fault.node % 2)
              .slice(0, 1),
          ),
        );
      case 'oneWay':
        return this.#leading(fault, (leader) => this.#oneWay(fault, leader));
      case 'slowLinks':
        return this.#slow(fault);
      case 'cutClients':
        return this.#leading(fault, (leader) => this.#cutClients(fault, leader));
      case 'rollingRestart':
        return this.#rollingRestart(fault);
      case 'transfer':
        return this.#transfer(fault);
      case 'transferToKilled':
        return this.#transferToDead(fault, (node) => this.#kill([node]));
      case 'transferToPaused':
        return this.#transferToDead(fault, (node) => this.#pause([node]));
      case 'transferToCutOff':
        return this.#transferToDead(fault, (node) =>
          this.#separate(fault, node, this.#others(node)),
        );
    }
  }

  #all(): number[] {
    return [...this.#cluster.processes.nodes.keys()];
  }

  #others(node: number): number[] {
    return this.#all().filter((other) => other !== node);
  }

  #majority({ node }: Fault): number[] {
    const { size } = this.#cluster;
    return this.#all().filter((other) => (other - node + size) % size <= Math.floor(size / 2));
  }

  async #leading(fault: Fault, begin: (leader: number) => Promise<Begun>): Promise<Begun> {
    return begin(await this.#cluster.leader(fault.node, leaderWaitMs));
  }

  async #kill(nodes: readonly number[]): Promise<Begun> {
    await Promise.all(nodes.map((node) => this.#cluster.kill(node)));
    return {
      text: `kill -9 of ${namesOf(nodes)}`,
      undo: async () => {
        await Promise.all(nodes.map((node) => this.#cluster.start(node)));
      },
    };
  }

  async #pause(nodes: readonly number[]): Promise<Begun> {
    for (const node of nodes) this.#cluster.pause(node);
    return {
      text: `SIGSTOP of ${namesOf(nodes)}`,
      undo: async () => {
        for (const node of nodes) this.#cluster.resume(node);
      },
    };
  }

  async #separate({ style }: Fault, node: number, others: readonly number[]): Promise<Begun> {
    const { network } = this.#cluster;
    for (const other of others) {
      if (style === 'refuse') await network.cut(node, other);
      else for (const wire of bothWays(network, node, other)) wire.hold();
    }
    const how = style === 'refuse' ? 'connections refused' : 'traffic held';
    return { text: `n${node} cut from ${namesOf(others)}, ${how}`, undo: () => network.heal() };
  }

  /**
   * Pauses the leader until it is replaced, then resumes it while it is still isolated. Any read
   * that it serves without confirming its leadership would be stale.
   */
  async #wakeIsolated(leader: number): Promise<Begun> {
    const { network } = this.#cluster;
    for (const other of this.#others(leader)) {
      for (const wire of bothWays(network, leader, other)) wire.hold();
    }
    this.#cluster.pause(leader);
    return {
      text: `SIGSTOP of n${leader}, which wakes up isolated`,
      undo: async () => {
        this.#cluster.resume(leader);
        await new Promise((resolve) => setTimeout(resolve, awakeMs));
        await network.heal();
      },
    };
  }

  async #oneWay({ isOutward }: Fault, node: number): Promise<Begun> {
    const { network } = this.#cluster;
    for (const other of this.#others(node)) {
      (isOutward ? network.wire(node, other) : network.wire(other, node)).hold();
    }
    const way = isOutward ? 'from' : 'to';
    return { text: `nothing ${way} n${node} arrives`, undo: () => network.heal() };
  }

  async #slow({ delayMs }: Fault): Promise<Begun> {
    const { network } = this.#cluster;
    for (const node of this.#all()) {
      for (const other of this.#others(node)) network.wire(node, other).delay(delayMs);
    }
    return { text: `${delayMs} ms on every peer link`, undo: () => network.heal() };
  }

  /**
   * Blocks the leader's responses to clients. Healing either delivers them late or drops the
   * connections.
   */
  async #cutClients({ style }: Fault, leader: number): Promise<Begun> {
    const { network } = this.#cluster;
    network.wire(leader, 'clients').hold();
    if (style === 'hold') {
      return { text: `responses of n${leader} are held`, undo: () => network.heal() };
    }
    return {
      text: `responses of n${leader} are held, then lost`,
      undo: async () => {
        network.dropClients(leader);
        await network.heal();
      },
    };
  }

  async #rollingRestart({ node }: Fault): Promise<Begun> {
    const { size } = this.#cluster;
    for (let at = 0; at < size; at += 1) {
      const next = (node + at) % size;
      await this.#cluster.kill(next);
      await this.#cluster.start(next);
      await this.#cluster.processes.waitUntilServing(serveTimeoutMs);
    }
    return { text: `kill -9 and restart, one after another from n${node}`, undo: nothing };
  }

  /**
   * Transfers leadership to another node. A failed transfer is noted in the description but is not
   * a violation.
   */
  async #transfer({ node }: Fault): Promise<Begun> {
    const leader = await this.#cluster.leader(node, leaderWaitMs);
    const next = this.#others(leader)[node % 2] ?? node;
    const address = this.#cluster.processes.node(leader).clientAddress;
    const text = `leadership from n${leader} to n${next}`;
    try {
      await transferLeadership(address, `n${next}`, transferTimeoutMs);
    } catch (error) {
      return { text: `${text} failed: ${(error as Error).message}`, undo: nothing };
    }
    return { text, undo: nothing };
  }

  /**
   * Transfers leadership to an unreachable node. The request must return quickly, whatever its
   * deadline.
   */
  async #transferToDead({ node }: Fault, end: (target: number) => Promise<Begun>): Promise<Begun> {
    const leader = await this.#cluster.leader(node, leaderWaitMs);
    const target = this.#others(leader)[node % 2] ?? node;
    const address = this.#cluster.processes.node(leader).clientAddress;
    const { text, undo } = await end(target);
    const startMs = performance.now();
    const response = await transferLeadership(address, `n${target}`, deadTransferMs).then(
      () => 'done',
      (error: unknown) => String(error),
    );
    const tookMs = Math.round(performance.now() - startMs);
    const reported = `${text}; leadership to it: ${response} (${tookMs} ms)`;
    const isLate = tookMs > deadTransferMsMax;
    return {
      text: reported,
      problem: isLate ? `slow transfer response: ${reported}` : undefined,
      undo,
    };
  }
}

function bothWays(
  network: ChaosCluster['network'],
  one: number,
  other: number,
): { hold(): void }[] {
  return [network.wire(one, other), network.wire(other, one)];
}

function namesOf(nodes: readonly number[]): string {
  return nodes.map((node) => `n${node}`).join(', ');
}
