/** Regression mutants: each reverts the fix for a past bug. */
import { skipVoterLivenessCheck } from './host-mutants.js';
import type { Mutant } from './mutant.js';

export const regressionMutants: readonly Mutant[] = [
  {
    name: 'unknown-members-go',
    breaks: 'a leader with a stale node table removes members that are missing from it',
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
    test: 'waits until a quorum of the new voters has proved to be alive',
    ...skipVoterLivenessCheck,
  },
  {
    name: 'late-for-ever',
    breaks: "after a leader's clock pauses, its transfer requests always appear expired",
    test: "is on time a few heartbeats after the leader's clock paused",
    find: 'if (term > this.#term || nowMs - this.#sinceMs >= SPAN_MS) {',
    put: 'if (term > this.#term) {',
  },
  {
    name: 'laggard-leads',
    breaks: 'a replica with a large apply backlog is promoted, made leader and campaigns',
    test: 'is promoted as soon as it could serve, and no earlier',
    find: 'return isNearCommit(state, progress.appliedIndex ?? progress.matchIndex);',
    put: 'return state.log.commitIndex - progress.matchIndex <= 256;',
    also: { find: 'return isNearCommit(state, servableIndex(state));', put: 'return true;' },
  },
  {
    name: 'append-during-read',
    breaks: 'a block appended while its segment is being read is reported as corruption',
    test: 'does not mistake a concurrent append for corruption',
    find: 'if (offset > lastOffset) break;',
    put: '',
  },
  {
    name: 'commit-before-entries',
    breaks: 'the commit index is persisted before the entries that it covers',
    test: 'never commits replaced entries after a restart between two chunks',
    find: 'const earlier = hardState && { ...hardState, commitIndex };',
    put: 'const earlier = hardState;',
  },
  {
    name: 'stale-reader-kept',
    breaks: 'stale reads are retried on a node that cannot serve them',
    test: 'is skipped by stale reads when only node',
    find: 'if (isStale && node === this.routeStale()) this.#staleReader += 1;',
    put: '',
  },
  {
    name: 'transfer-tried-again',
    breaks: 'a failed leader transfer is retried until the deadline, blocking writes',
    test: 'is tried once if the target just failed; writes pause, then resume',
    find: 'const leader = leading?.nodeId',
    put:
      "if (role === 'leader') { raft.transferLeadership(target.replicaId); return undefined; } " +
      'const leader = leading?.nodeId',
  },
  {
    name: 'members-uncommitted',
    breaks: 'members are listed as voters before their promotion is committed',
    test: 'shows committed roles and changes in progress',
    find: 'const role = partNow(configurationCommitted, replicaId);',
    put: 'const role = partNow(configuration, replicaId);',
  },
  {
    name: 'small-group-pins-log',
    breaks: 'a group that logs little keeps old segments until the WAL is half full',
    test: 'snapshots a small group that pins a large log',
    find: 'return isWorthSnapshot(diskBytes, bytes, this.#context.config.snapshotTriggerBytes);',
    put: 'return bytes < 0 && isWorthSnapshot(diskBytes, bytes, 0);',
    isSimulated: false,
  },
  {
    name: 'running-span-shed',
    breaks: 'a transaction of a running span is shed, which aborts those that depend on it',
    test: 'sheds no transaction of a running span',
    find: 'this.#log.writes.pin(admitted);',
    put: 'this.#log.writes.pin([]);',
  },
  {
    name: 'revoked-session-lingers',
    breaks: 'a session with slow batches accepts new ones after its certificate is revoked',
    test: 'serves a slow session beyond its maximum age, but not beyond a revocation',
    find: 'stream.retire(isRevoked ? 0 : undefined);',
    put: 'stream.retire(isRevoked ? undefined : undefined);',
    isSimulated: false,
  },
];
