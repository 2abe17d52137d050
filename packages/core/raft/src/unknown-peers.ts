/**
 * A replica must accept messages from peers that are not in its log yet, or it could never rejoin
 * after missing a membership change. But then anyone who can reach it could become its leader, set
 * its clock or replace its log. So unknown peers are accepted only after the known members have
 * been silent for this many election timeouts, which never happens in a healthy group.
 */
import { isMember } from './configuration.js';
import { quorumSilentTicks } from './election.js';
import type { RaftState } from './state.js';
import type { ReplicaId } from './types.js';

const ELECTIONS = 2;

/**
 * Whether messages from `from` are accepted. By default, unknown peers count after 640 ms without a
 * leader.
 */
export function listensTo(state: RaftState, from: ReplicaId): boolean {
  const { log, config, adaptiveTimeout, leaderId } = state;
  if (isMember(log.configuration, from) || from === leaderId) return true;
  // A replica with an empty log knows no members yet, so it accepts any peer.
  if (log.lastIndex === 0 || isMember(log.configurationCommitted, from)) return true;
  const silentTicks = state.role === 'leader' ? quorumSilentTicks(state) : state.leaderSilentTicks;
  return silentTicks >= ELECTIONS * config.electionTicksMax + adaptiveTimeout.ticks;
}
