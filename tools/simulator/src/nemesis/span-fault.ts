/** Hits the coordinator, a participant or all nodes during a step of two-phase commit. */
import { decodeEntry } from '@cashe/store';
import { crash, type FaultContext } from './context.js';
import type { TrapEvent } from './traps.js';

const CUT_MS_MAX = 1_500;

export function faultInSpan(context: FaultContext): boolean {
  const { world, random, after, later } = context;
  const { network, nodes, swarm, traps } = world;
  if (swarm.spanClients === 0) return false;
  const step = random.pick(['prepare', 'commit', 'finish']);
  traps.arm({
    matches: (event) => stepsIn(event).includes(step),
    spring: ({ from }) => {
      const coordinator = nodes.find((node) => node.replicaOf(0)?.leads) ?? from;
      const victim = random.pick([from, from, coordinator]);
      const fault = random.pick(['crash', 'cut', 'cut', 'crash of all']);
      world.trace(() => `trap: ${fault} at ${victim.nodeId} during a ${step}`);
      after(random.pick([0, 0, 1, 5]), () => {
        for (const node of nodes) {
          if (fault === 'cut') {
            network.cut(victim.nodeId, node.nodeId);
            network.cut(node.nodeId, victim.nodeId);
          } else if (node === victim || fault !== 'crash') {
            crash(context, node, random.pick([0, 1]), 500);
          }
        }
        if (fault === 'cut') later(CUT_MS_MAX, () => network.heal());
      });
    },
  });
  return true;
}

export function stepsIn({ kind, group, message }: TrapEvent): string[] {
  if (kind !== 'sent' || message.kind !== 'appendEntriesRequest') return [];
  return message.entries.flatMap((entry) => {
    const span = entry.kind === 'normal' ? decodeEntry(entry.data).header.span : undefined;
    if (span?.kind !== 'decision') return span?.kind ?? [];
    return group === 0 ? 'commit' : 'finish';
  });
}
