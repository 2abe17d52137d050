/**
 * Faults aimed at narrow protocol windows that random faults rarely hit: between a response and its
 * fsync, between two followers receiving an append, or between a ReadIndex round and its responses.
 */

import { decodeEntry } from '@cashe/store';
import type { SimulatedNode } from '../node/simulated-node.js';
import { crash, type Fault, type FaultContext, shuffled, startAgain } from './context.js';
import { crashAtHandOff } from './hand-off-fault.js';
import type { MomentFaultKind } from './kinds.js';
import { faultInSpan } from './span-fault.js';
import { strandLeader } from './stranded-leader.js';
import type { TrapEvent } from './traps.js';

const SOON_MS = 60;
const CUT_MS_MAX = 1_500;
const PAUSE_MS_MAX = 1_500;
/** A pause long enough for the other nodes to elect a new leader. */
const DEPOSED_MS_MIN = 400;
const DEPOSED_MS_MAX = 900;
const LATE_ACKS_MS_MAX = 30;
const CHUNKS_MAX = 4;
const INSTALL_POLL_MS = 0.05;
const INSTALL_POLLS_MAX = 10_000;
/** Time for one heartbeat round trip. */
const ROUND_MS = 40;

type When = (event: TrapEvent) => boolean;
type Spring = (event: TrapEvent) => void;

/**
 * Runs `strike` once, on the first message event that matches. It runs after the node's current
 * loop iteration, so it may crash the node.
 */
function trap(context: FaultContext, matches: When, strike: Spring): boolean {
  const { world } = context;
  const spring = (event: TrapEvent): void => {
    world.trace(() => `trap: ${event.from.nodeId} ${event.message.kind} ${event.to.nodeId}`);
    context.soon(() => strike(event));
  };
  arm(context, matches, spring);
  return true;
}

/** Calls `spring` synchronously on the first matching message event in the fault's Raft group. */
function arm({ world, group }: FaultContext, matches: When, spring: Spring): void {
  world.traps.arm({ matches: (event) => event.group === group && matches(event), spring });
}

function termMax({ world, group }: FaultContext): number {
  return Math.max(0, ...world.nodes.map((node) => node.replicaOf(group)?.term ?? 0));
}

/**
 * Crashes a node right after it grants a vote, then redelivers old messages. If the vote was not
 * durable, the node may vote twice.
 */
function crashAfterVote(context: FaultContext): boolean {
  const { world, later } = context;
  const isVote: When = ({ kind, message }) =>
    kind === 'sent' &&
    message.kind === 'requestVoteResponse' &&
    message.voteGranted &&
    !message.preVote;
  return trap(context, isVote, ({ from }) => {
    crash(context, from, 0, SOON_MS);
    later(2 * SOON_MS, () => world.network.replayStale());
  });
}

/** Matches the first append that a new leader sends. */
function winning(context: FaultContext): When {
  const before = termMax(context);
  return ({ kind, message }) =>
    kind === 'sent' && message.kind === 'appendEntriesRequest' && message.term > before;
}

function crashNewLeader(context: FaultContext): boolean {
  const survivors = context.random.pick([0, 0.5, 1]);
  return trap(context, winning(context), ({ from }) => {
    crash(context, from, survivors, context.random.pick([SOON_MS, CUT_MS_MAX]));
  });
}

/**
 * Cuts a new leader off from all peers but at most one, so that its entries reach only a few nodes
 * (Raft paper, figure 8).
 */
function isolateNewLeader(context: FaultContext): boolean {
  const { world, random, later } = context;
  const spring = ({ from, to }: TrapEvent): void => {
    const keeps = random.chance(0.5);
    for (const node of world.nodes) {
      if (node === from || (keeps && node === to)) continue;
      world.network.cut(from.nodeId, node.nodeId);
      world.network.cut(node.nodeId, from.nodeId);
    }
    later(CUT_MS_MAX, () => world.network.heal());
  };
  arm(context, winning(context), spring);
  return true;
}

/** Crashes the leader when an entry has reached only one follower (Raft paper, figure 8a). */
function crashAfterAppend(context: FaultContext): boolean {
  const { world, random, later } = context;
  const survivors = random.pick([0, 1]);
  const matches: When = ({ kind, message }) =>
    kind === 'sent' && message.kind === 'appendEntriesRequest' && message.entries.length > 0;
  const spring = ({ from, to }: TrapEvent): void => {
    for (const node of world.nodes) {
      if (node !== to && node !== from) world.network.cut(from.nodeId, node.nodeId);
    }
    const reached: When = (event) => event.kind === 'delivered' && event.from === from;
    trap(context, reached, () => crash(context, from, survivors, SOON_MS));
    later(CUT_MS_MAX, () => world.network.heal());
  };
  arm(context, matches, spring);
  return true;
}

/** Crashes the leader, or all nodes, when a follower has only the first parts of a large entry. */
function crashBetweenParts(context: FaultContext): boolean {
  const { world, random, after, group } = context;
  const isLaterPart: When = ({ kind, message }) => {
    if (kind !== 'sent' || message.kind !== 'appendEntriesRequest') return false;
    const [first] = message.entries;
    return first?.kind === 'normal' && (decodeEntry(first.data).part?.offset ?? 0) > 0;
  };
  arm(context, isLaterPart, ({ from }) => {
    // A cut would also drop the parts that are already on their way.
    world.network.muted.add(group);
    const [victims, survivors] = [random.chance(0.3) ? world.nodes : [from], random.pick([0, 1])];
    after(random.between(0, ROUND_MS), () => {
      for (const node of victims) crash(context, node, survivors, CUT_MS_MAX);
      world.network.muted.delete(group);
    });
  });
  return true;
}

/** A majority loses power right after one of its nodes acknowledged an append. */
function crashAfterAck(context: FaultContext): boolean {
  const { world, random } = context;
  const isAck: When = ({ kind, message }) =>
    kind === 'sent' && message.kind === 'appendEntriesResponse' && message.success;
  return trap(context, isAck, ({ from }) => {
    const others = shuffled(
      world.nodes.filter((node) => node !== from),
      random,
    );
    const majority = [from, ...others.slice(0, Math.floor(world.nodes.length / 2))];
    for (const node of majority) crash(context, node, 0, 2 * SOON_MS);
  });
}

const isReadAck: When = ({ kind, message }) =>
  kind === 'delivered' && message.kind === 'heartbeatResponse' && message.readRound > 0;

/**
 * Pauses the leader after a ReadIndex round is acknowledged but before it responds to the client.
 */
function pauseAfterReadAck(context: FaultContext): boolean {
  const { random, later } = context;
  const pause = ({ to }: TrapEvent): void => {
    to.pause();
    later(PAUSE_MS_MAX, () => to.resume());
  };
  if (random.chance(0.5)) return trap(context, isReadAck, pause);
  arm(context, isReadAck, pause);
  return true;
}

/**
 * Delays the acknowledgements of a ReadIndex round until the leader has unknowingly been deposed
 * and has received new reads. The old acknowledgements must not confirm the new reads.
 */
function lateReadAcks(context: FaultContext): boolean {
  const { world, random, after } = context;
  const isRound: When = ({ kind, message }) =>
    kind === 'sent' && message.kind === 'heartbeatRequest' && message.readRound > 0;
  return trap(context, isRound, ({ from: leader }) => {
    const others = world.nodes.filter((node) => node !== leader);
    leaveWith(context, leader, others);
    leader.pause();
    // By now the acknowledgements are buffered on the stalled links to the leader. Drop all later
    // messages to it, because they would reveal the new term.
    after(ROUND_MS, () => {
      for (const { nodeId } of others) world.network.cut(nodeId, leader.nodeId);
    });
    after(random.between(DEPOSED_MS_MIN, DEPOSED_MS_MAX), () => {
      leader.resume();
      after(random.between(0, LATE_ACKS_MS_MAX), () => letGo(context, leader, others));
    });
  });
}

/**
 * Isolates the leader: drops its outgoing messages and buffers its incoming ones. Some clients can
 * then reach only the leader.
 */
function leaveWith(
  { world, random, clients }: FaultContext,
  leader: SimulatedNode,
  others: readonly SimulatedNode[],
): void {
  const { network } = world;
  const staying = clients.filter(() => random.chance(0.5));
  for (const { nodeId } of others) {
    network.cut(leader.nodeId, nodeId);
    network.clog(nodeId, leader.nodeId);
    for (const client of staying) {
      network.cut(client, nodeId);
      network.cut(nodeId, client);
    }
  }
}

function letGo(
  { world, later }: FaultContext,
  leader: SimulatedNode,
  others: readonly SimulatedNode[],
): void {
  for (const { nodeId } of others) world.network.unclog(nodeId, leader.nodeId);
  later(CUT_MS_MAX, () => world.network.heal());
}

/** Matches a randomly chosen early chunk of a snapshot transfer. */
function transferring({ random }: FaultContext): When {
  let left = random.below(CHUNKS_MAX);
  return ({ kind, message }) => {
    if (kind !== 'delivered' || message.kind !== 'installSnapshotRequest') return false;
    left -= 1;
    return left < 0;
  };
}

function crashSnapshotEnd(context: FaultContext, end: 'from' | 'to'): boolean {
  const survivors = context.random.pick([0, 0.5, 1]);
  return trap(context, transferring(context), (event) => crash(context, event[end], survivors));
}

/** Once a follower has dropped its keys for a snapshot, crashes it or fails one of its reads. */
function disturbInstall(context: FaultContext): boolean {
  const { random, after, later, group } = context;
  const whenDropped = (node: SimulatedNode, pollsLeft: number): void => {
    if (node.replicaOf(group)?.hasKeys !== false) {
      if (pollsLeft > 0) after(INSTALL_POLL_MS, () => whenDropped(node, pollsLeft - 1));
    } else if (random.chance(0.5)) {
      const survivors = random.pick([0, 0.5, 1]);
      later(random.pick([0, 1, SOON_MS]), () => crash(context, node, survivors));
    } else {
      node.diskFaults.onReport = () => later(CUT_MS_MAX, () => startAgain(node));
      node.diskFaults.arm('read', random.below(CHUNKS_MAX));
    }
  };
  return trap(context, transferring(context), ({ to }) => whenDropped(to, INSTALL_POLLS_MAX));
}

export const momentFaults: Readonly<Record<MomentFaultKind, Fault>> = {
  crashAfterVote,
  crashNewLeader,
  isolateNewLeader,
  crashAfterAppend,
  crashAfterAck,
  pauseAfterReadAck,
  lateReadAcks,
  crashAtHandOff,
  crashBetweenParts,
  faultInSpan,
  strandLeader,
  crashSnapshotSender: (context) => crashSnapshotEnd(context, 'from'),
  crashSnapshotReceiver: (context) =>
    context.random.chance(1 / 3) ? crashSnapshotEnd(context, 'to') : disturbInstall(context),
  cutSnapshot: (context) => {
    const { world, later } = context;
    return trap(context, transferring(context), ({ from, to }) => {
      world.network.cut(from.nodeId, to.nodeId);
      world.network.cut(to.nodeId, from.nodeId);
      later(CUT_MS_MAX, () => world.network.heal());
    });
  },
};
