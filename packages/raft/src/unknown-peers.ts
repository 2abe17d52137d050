/**
 * A replica has to hear others that its log does not name yet, or one that slept while the members
 * changed could never be led again (R8). But whoever can reach it could then lead it, set its clock
 * or replace its log. So a stranger waits until the members that the replica knows had the time of
 * two elections to be heard: in a group that works that time never comes.
 */
import { isMember } from './configuration.js';
import { quorumSilentTicks } from './election.js';
import type { RaftState } from './state.js';
import type { ReplicaId } from './types.js';

const ELECTIONS = 2;

/** Whether what `from` sends counts. */
export function listensTo(state: RaftState, from: ReplicaId): boolean {
  const { log, config, patience, leaderId } = state;
  if (isMember(log.configuration, from) || from === leaderId) return true;
  // One that has no log yet cannot know anybody.
  if (log.lastIndex === 0 || isMember(log.configurationCommitted, from)) return true;
  const silentTicks = state.role === 'leader' ? quorumSilentTicks(state) : state.leaderSilentTicks;
  return silentTicks >= ELECTIONS * config.electionTicksMax + patience.ticks;
}
