/** Mutants of the handling of a replica whose storage was rolled back. */
import type { Mutant } from './mutant.js';

export const rollbackMutants: readonly Mutant[] = [
  {
    name: 'rollback-unnoticed',
    breaks: 'a follower restored from an older copy never catches up',
    test: 'catches up under the leader that it had acknowledged to',
    find: 'state.lostIndex = Math.max(state.lostIndex, state.ownHeldIndex);',
    put: 'state.lostIndex = 0;',
  },
  {
    name: 'rolled-back-votes',
    breaks: 'a rolled-back voter elects a leader that lacks committed entries',
    test: 'cannot form a quorum with a voter that missed writes',
    find: 'const isRolledBack = state.lostIndex > 0;',
    put: 'const isRolledBack = false;',
  },
  {
    name: 'rolled-back-commits',
    breaks: 'a rolled-back voter counts for commits of a leader that may have been deposed',
    test: 'counts for no commit, read or lease until a quorum has confirmed the leader',
    find: 'if (progress?.repair !== undefined) return 0;',
    put: '',
  },
];
