/** Hits the coordinator, a participant or all nodes during a step of a span. */
import { binaryOf } from '@cashe/codec';
import type { Transport } from '@cashe/host';
import { decodeEntry } from '@cashe/store';
import type { SimulatedNode } from '../node/simulated-node.js';
import { crash, type FaultContext } from './context.js';
import type { TrapEvent } from './traps.js';

/** Longer than a freeze lasts without a call. */
const FAULT_MS_MAX = 1_500;
const FETCH_HEAD = '*4\r\n$5\r\nfetch\r\n';

export function faultInSpan(context: FaultContext): boolean {
  const { fetchTraps, nodes, swarm, traps } = context.world;
  if (swarm.spanClients === 0) return false;
  const step = context.random.pick(['freeze', 'fetch', 'prepare', 'commit', 'finish']);
  if (step === 'freeze' || step === 'fetch') {
    fetchTraps.arm({
      matches: (event) => event.step === step,
      spring: ({ coordinator, shardLeader }) => hit(context, step, shardLeader, coordinator),
    });
    return true;
  }
  traps.arm({
    matches: (event) => stepsIn(event).includes(step),
    spring: ({ from }) => {
      hit(context, step, from, nodes.find((node) => node.replicaOf(0)?.leads) ?? from);
    },
  });
  return true;
}

function hit(
  context: FaultContext,
  step: string,
  leader: SimulatedNode,
  coordinator: SimulatedNode,
): void {
  const { world, random, after, later } = context;
  const { network, nodes } = world;
  const victim = random.pick([leader, leader, coordinator]);
  const fault = random.pick(['crash', 'cut', 'cut', 'cut of one link', 'pause', 'crash of all']);
  const cut = (one: SimulatedNode, others: readonly SimulatedNode[]): void => {
    for (const other of others) {
      network.cut(one.nodeId, other.nodeId);
      network.cut(other.nodeId, one.nodeId);
    }
    later(FAULT_MS_MAX, () => network.heal());
  };
  world.trace(() => `trap: ${fault} at ${victim.nodeId} during a ${step}`);
  after(random.pick([0, 0, 1, 5]), () => {
    if (fault === 'cut') cut(victim, nodes);
    else if (fault === 'cut of one link') cut(leader, [coordinator]);
    else if (fault === 'pause') {
      victim.pause();
      later(FAULT_MS_MAX, () => victim.resume());
    } else {
      for (const node of fault === 'crash' ? [victim] : nodes) {
        crash(context, node, random.pick([0, 1]), 500);
      }
    }
  });
}

export function isFetch(call: Parameters<Transport['forward']>[1]): boolean {
  if (call.kind !== 'read' || call.batch.ops.length < FETCH_HEAD.length) return false;
  return binaryOf(call.batch.ops, 0, FETCH_HEAD.length) === FETCH_HEAD;
}

export function stepsIn({ kind, group, message }: TrapEvent): string[] {
  if (kind !== 'sent' || message.kind !== 'appendEntriesRequest') return [];
  return message.entries.flatMap((entry) => {
    const span = entry.kind === 'normal' ? decodeEntry(entry.data).header.span : undefined;
    if (span?.kind !== 'decision') return span?.kind ?? [];
    return group === 0 ? 'commit' : 'finish';
  });
}
