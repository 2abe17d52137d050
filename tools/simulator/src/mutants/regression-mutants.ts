/** Defects that this code had: each cure taken back. */
import { votersUnasked } from './host-mutants.js';
import type { Mutant } from './mutant.js';

export const curedMutants: readonly Mutant[] = [
  {
    name: 'unknown-members-go',
    breaks: 'a leader that does not know the nodes yet removes members without a record',
    standsFor: 'B39, R42',
    test: 'removes no member that is missing from its stale node table',
    find: 'if (!replica.isSettled) return undefined;',
    put: 'if (!replica.leads) return undefined;',
    also: {
      find: 'const mustGo = (id: ReplicaId): boolean => leaving.has(id);',
      put:
        'const mustGo = (id: ReplicaId): boolean => leaving.has(id) || ' +
        '!nodes.some((node) => node.replicaId === id);',
    },
  },
  {
    name: 'voters-unasked',
    breaks: 'a voter that was lost a moment ago is counted on when another one leaves',
    standsFor: 'B35, R26',
    test: 'waits until a quorum of the new voters has proved to be alive',
    ...votersUnasked,
  },
  {
    name: 'late-for-ever',
    breaks: 'after its clock stood still a leader cannot hand over: what it sends seems late',
    standsFor: 'B41, R45',
    test: "is on time a few heartbeats after the leader's clock paused",
    find: 'if (term > this.#term || nowMs - this.#sinceMs >= SPAN_MS) {',
    put: 'if (term > this.#term) {',
  },
  {
    name: 'laggard-leads',
    breaks: 'who has much left to apply is promoted, handed leadership, and campaigns',
    standsFor: 'B15, R45',
    test: 'is promoted as soon as it could serve, and no earlier',
    find: 'return isNearCommit(state, progress.appliedIndex ?? progress.matchIndex);',
    put: 'return state.log.commitIndex - progress.matchIndex <= 256;',
    also: { find: 'return isNearCommit(state, servableIndex(state));', put: 'return true;' },
  },
  {
    name: 'evicted-session-read',
    breaks: 'a read is served although the writes before it may come in another session',
    standsFor: 'R13',
    test: 'is rejected if the session is gone, since they may be missing',
    find: "if (position === undefined) return 'unknown';",
    put: "if (position === undefined) return 'ready';",
  },
  {
    name: 'append-during-read',
    breaks: 'a block that is appended while its segment is read is taken for damage',
    standsFor: 'R6',
    test: 'does not mistake a concurrent append for corruption',
    find: 'if (offset > lastOffset) break;',
    put: '',
  },
  {
    name: 'commit-before-entries',
    breaks: 'what is committed may reach the disk before the entries it speaks of',
    standsFor: 'R37',
    test: 'never commits replaced entries after a restart between two chunks',
    find: 'const earlier = hardState && { ...hardState, commitIndex };',
    put: 'const earlier = hardState;',
  },
  {
    name: 'stale-reader-kept',
    breaks: 'stale reads return to a node that cannot answer them',
    standsFor: 'R31',
    test: 'is skipped by stale reads when only node',
    find: 'if (isStale && node === this.routeStale()) this.#staleReader += 1;',
    put: '',
  },
  {
    name: 'transfer-tried-again',
    breaks:
      'a hand-over that fails is tried again until its caller gives up, and no write is taken',
    standsFor: 'B41, section 3.10',
    test: 'is tried once if the target just failed; writes pause, then resume',
    find: 'const leader = nodes.find((node) => node.replicaId === leaderId)?.nodeId',
    put:
      "if (role === 'leader') { raft.transferLeadership(target.replicaId); return undefined; } " +
      'const leader = nodes.find((node) => node.replicaId === leaderId)?.nodeId',
  },
  {
    name: 'members-uncommitted',
    breaks: 'members are shown as voters before the change that makes them voters is committed',
    standsFor: 'R26',
    test: 'shows committed roles and changes in progress',
    find: 'const role = partNow(configurationCommitted, replicaId);',
    put: 'const role = partNow(configuration, replicaId);',
  },
];
