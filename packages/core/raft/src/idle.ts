/** Tells the driver how long it may sleep. See docs/internals/consensus.md#sleeping. */
import type { RaftState } from './state.js';

/** How many of the next ticks will only advance counters, unless there is other input. */
export function idleTicks(state: RaftState): number {
  const { config, log } = state;
  if (log.appliedIndex !== log.lastIndex || state.leaderId === 0) return 0;
  if (state.role === 'leader') return Math.max(0, idleLeaderTicks(state));
  // A punctual heartbeat comes first, so that the follower needs no timer of its own.
  const punctualTicks = config.heartbeatTicks + 1 - state.leaderSilentTicks;
  return Math.max(0, Math.min(punctualTicks, state.electionTimeout - state.electionElapsed - 1));
}

function idleLeaderTicks(state: RaftState): number {
  const { config, log, progress } = state;
  if (state.transferTarget !== 0 || state.pendingChange !== undefined) return 0;
  let ticks = config.heartbeatTicks - state.heartbeatElapsed - 1;
  for (const peer of progress.values()) {
    if (peer.matchIndex !== log.lastIndex || peer.hasHeldEntries || peer.hasHeldRound) return 0;
    ticks = Math.min(ticks, config.electionTicksMax - peer.silentTicks - 1);
  }
  return ticks;
}
