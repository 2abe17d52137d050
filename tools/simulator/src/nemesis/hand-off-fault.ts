/**
 * Aborts a slot migration at its worst moment: the source has released the slots and rejects writes
 * to them, but the target never opens them. The clients learn of those rejections only when the
 * source has taken the slots back, and serves their later writes.
 */
import { PIPELINING } from '../clients/principals.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { crash, type FaultContext } from './context.js';
import type { TrapEvent } from './traps.js';

/** Time for some writes to reach the source's log, and then for it to commit and reject them. */
const ARRIVING_MS = 8;
const REJECTING_MS = 120;
const DOWN_MS = 60;
/** How long the next attempt is held up, so that the clients reconnect before it. */
const HELD_UP_MS = 1_000;
const CUT_MS_MAX = 2_000;

export function crashAtHandOff(context: FaultContext): boolean {
  const { swarm, network, traps } = context.world;
  if (swarm.splitGapMs + swarm.regroupGapMs === 0) return false;
  traps.arm({
    matches: ({ kind, from }) => {
      const isBusy = network.muted.size > 0 || network.isCut(from.nodeId, PIPELINING);
      return kind === 'sent' && !isBusy && handOffAt(from) !== undefined;
    },
    spring: ({ from }) => abort(context, from),
  });
  return true;
}

/** Ignores the first hand-off to a shard, which comes before the clients have noticed the split. */
function handOffAt({ cluster }: SimulatedNode): { source: number; target: number } | undefined {
  for (const { group, leads, store } of cluster?.host.replicas.values() ?? []) {
    const { giving, map } = store.slots.state;
    if (!leads || giving === undefined) continue;
    if (giving.first < map.length && map[giving.first - 1] !== giving.group) continue;
    return { source: group, target: giving.group };
  }
  return undefined;
}

function abort(context: FaultContext, node: SimulatedNode): void {
  const { world, clients, after } = context;
  const { network } = world;
  const { source = 0, target = 0 } = handOffAt(node) ?? {};
  world.trace(() => `trap: ${node.nodeId} has handed off slots to group ${target}`);
  network.muted.add(source).add(target);
  after(ARRIVING_MS, () => {
    for (const { nodeId } of world.nodes) for (const client of clients) network.cut(nodeId, client);
    network.muted.delete(source);
  });
  const isTakenBack = ({ kind, from }: TrapEvent): boolean => {
    const replica = kind === 'sent' ? from.replicaOf(source) : undefined;
    return replica?.isSettled === true && replica.store.slots.state.giving === undefined;
  };
  const holdUp = (): void => {
    network.heal();
    network.muted.add(target);
    after(HELD_UP_MS, () => network.muted.clear());
  };
  after(REJECTING_MS, () => {
    crash(context, node, 1, DOWN_MS);
    network.muted.clear();
    world.traps.arm({ matches: isTakenBack, spring: holdUp });
  });
  after(CUT_MS_MAX, () => network.heal());
}
