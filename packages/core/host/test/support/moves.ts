/** Helpers for tests that move replicas between nodes. */
import { Code } from '@cashe/codec';
import { type Configuration, isGone } from '@cashe/raft';
import { originOf } from '../../../../server/test/support/origins.js';
import type { AdminResponse } from '../../src/ports.js';
import type { HostClient } from './host-client.js';
import type { HostCluster } from './host-cluster.js';
import type { SimNode } from './sim-node.js';

export function groupsAt(node: SimNode): readonly number[] {
  const groups = [...(node.cluster?.host.replicas.keys() ?? [])];
  return groups.filter((group) => group > 0).sort((a, b) => a - b);
}

/**
 * Waits until there are three replicas per shard in total, and the nodes' replica counts differ by
 * at most one.
 */
export async function untilBalanced(
  sim: HostCluster,
  nodes: readonly SimNode[],
  groupCount = 2,
): Promise<void> {
  const isSpread = (): boolean => {
    const counts = nodes.map((node) => groupsAt(node).length);
    const total = counts.reduce((sum, count) => sum + count, 0);
    return total === 3 * groupCount && Math.max(...counts) - Math.min(...counts) <= 1;
  };
  await sim.time.until(isSpread, 60_000, 'even replicas');
}

/** Reads a key through a node, retrying during leader changes as a real client does. */
export async function textThrough(
  sim: HostCluster,
  node: SimNode,
  client: HostClient,
  key: string,
): Promise<string | undefined> {
  for (let attempt = 0; attempt < 100; attempt += 1) {
    const { code, results } = await client.read(node, [key]);
    if (code === Code.OK) return Buffer.from(results[0]?.value ?? []).toString();
    await sim.time.run(50);
  }
  throw new Error(`${node.nodeId} finds nobody who leads the group`);
}

type Listed = Extract<AdminResponse, { result: 'members' }>;

/** Lists the members through any node. */
export async function listed(sim: HostCluster, through: SimNode): Promise<Listed> {
  const responses: AdminResponse[] = [];
  const call = { kind: 'listMembers' } as const;
  through.calls?.admin(call, originOf('admin/a'), 5_000, (response) => responses.push(response));
  await sim.time.until(() => responses.length > 0, 6_000, 'the members');
  const reply = responses[0] as AdminResponse;
  if (reply.result !== 'members') throw new Error(`no members: ${JSON.stringify(reply)}`);
  return reply;
}

/**
 * Asks the cluster to remove a node. The response is added to the returned array when it arrives.
 */
export function leave(through: SimNode, { nodeId }: SimNode, waitMs = 60_000): AdminResponse[] {
  const responses: AdminResponse[] = [];
  const call = { kind: 'removeMember', nodeId, replace: false } as const;
  through.calls?.admin(call, originOf('admin/a'), waitMs, (response) => responses.push(response));
  return responses;
}

/**
 * Checks after every event that a replica is deleted only if its group's newest committed
 * configuration has permanently removed it.
 */
export class RemovalWatch {
  readonly #sim: HostCluster;
  readonly #newest: Map<number, { index: number; configuration: Configuration }> = new Map();
  readonly #running: Map<SimNode, Map<number, number>> = new Map();
  removals = 0;

  constructor(sim: HostCluster) {
    this.#sim = sim;
  }

  async until(done: () => boolean, withinMs: number, what: string): Promise<void> {
    const looking = (): boolean => {
      this.#look();
      return done();
    };
    await this.#sim.time.until(looking, withinMs, what);
  }

  async run(ms: number): Promise<void> {
    const endMs = this.#sim.time.nowMs + ms;
    await this.until(() => this.#sim.time.nowMs >= endMs, ms + 1_000, 'the time itself');
  }

  #look(): void {
    for (const { cluster } of this.#sim.nodes) {
      for (const { group, raft } of cluster?.host.replicas.values() ?? []) {
        const { commitIndex: index, configurationCommitted: configuration } = raft.status();
        if (index < (this.#newest.get(group)?.index ?? 0)) continue;
        this.#newest.set(group, { index, configuration });
      }
    }
    for (const node of this.#sim.nodes) {
      const replicas = node.cluster?.host.replicas;
      if (replicas === undefined) continue;
      const running = new Map([...replicas].map(([group, one]) => [group, one.replicaId]));
      for (const [group, replicaId] of this.#running.get(node) ?? []) {
        if (running.get(group) !== replicaId) this.#ended(node, group, replicaId);
      }
      this.#running.set(node, running);
    }
  }

  #ended({ nodeId }: SimNode, group: number, replicaId: number): void {
    this.removals += 1;
    const newest = this.#newest.get(group)?.configuration;
    if (newest !== undefined && isGone(newest, replicaId)) return;
    const text = `${nodeId} deletes replica ${replicaId} of group ${group}`;
    throw new Error(`${text}, a member of ${JSON.stringify(newest)}`);
  }
}
