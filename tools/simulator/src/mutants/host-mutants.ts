/**
 * Mutants of the host, the layer that drives Raft and the store: event loop, clocks, reads,
 * forwarding, membership and access control.
 */
import type { Exchange, Mutant } from './mutant.js';

/**
 * A source edit that makes the leader change the voters without first checking that a quorum of the
 * new voters is alive.
 */
export const skipVoterLivenessCheck: Exchange = {
  find: 'if (changesVoters(change) && !hasResponded(state, configuration, round)) {',
  put: 'if (round < 0) {',
};

export const hostMutants: readonly Mutant[] = [
  {
    name: 'impatient',
    breaks: 'the election timeout does not adapt when live nodes respond late',
    test: 'a live leader is kept, but only with adaptive election timeouts',
    find: 'return Math.round(Math.min(Math.max(ticks, 0), this.#ticksMax));',
    put: 'return Math.min(ticks, 0) * 0;',
  },
  {
    name: 'one-takes-all',
    breaks: 'one client can use up a limit that all clients share',
    test: 'rejects the heaviest user first, whatever it releases',
    find: 'if (!mayGrow(grown, held, free - amount, caller?.connections.size ?? 0)) return false;',
    put: 'if (free < amount || grown + held < 0) return false;',
  },
  {
    name: 'stranger-forwards',
    breaks: 'forwarded calls are accepted from any node, even a removed one',
    test: 'are accepted from a member with the right nodeUid until its removal',
    find: 'if (meta === undefined) return undefined; const nodes = meta.store.nodes();',
    put: 'if (meta?.leads !== false) return undefined; const nodes = meta.store.nodes();',
  },
  {
    name: 'entry-keeps-slab',
    breaks: 'a small entry retains the whole buffer that it was encoded into',
    test: 'small entries retain no more memory than the log limit counts',
    find: 'if (byteLength * 2 < buffer.byteLength) return new Uint8Array(view);',
    put: '',
  },
  {
    name: 'read-before-applied',
    breaks: 'a confirmed read is served before its index is applied',
    test: 'serves no read until it has applied them',
    find: '|| index > this.#source.store.appliedIndex) return false;',
    put: ') return false;',
  },
  {
    name: 'campaign-after-stall',
    breaks: 'after a pause, a node campaigns before reading the messages that arrived',
    test: 'does not campaign before it has drained its sockets',
    find: 'if (lateTicks > STALL_TICKS &&',
    put: 'if (lateTicks < 0 &&',
  },
  {
    name: 'settled-before-applied',
    breaks: 'a new leader proposes writes before applying the entries of earlier terms',
    test: 'proposes nothing until then, and then checks the current policy',
    find: 'this.#isSettled = ownTermCommitted && index >= commitIndex;',
    put: 'this.#isSettled = ownTermCommitted && commitIndex > 0;',
  },
  {
    name: 'entry-unbounded',
    breaks: 'batches are combined into one entry without a size limit',
    test: 'starts another entry where the op or byte limit is reached',
    find: 'if (writes.length > 0 && weight + next.weight > this.#config.entryOpsMax) break;',
    put: '',
  },
  {
    name: 'restored-store-unused',
    breaks: 'a follower keeps its old state after it installed a snapshot',
    test: 'restore a node that was down too long, with sessions and LRU order',
    find: 'this.#store = this.snapshots.takeInstalled();',
    put: 'this.snapshots.takeInstalled();',
  },
  {
    name: 'remove-without-quorum',
    breaks: 'a healthy voter is removed while another voter is down, losing the quorum',
    test: 'never removes a responsive voter that the quorum needs',
    find: 'return count === 0 || responsive.length + added > count / 2;',
    put: 'return count >= 0;',
    also: skipVoterLivenessCheck,
  },
  {
    name: 'admitted-dropped',
    breaks: 'an admitted node is dropped because it is not in a configuration yet',
    test: 'stays while the node has not been added to the group yet',
    find: 'nodes.find(({ replicaId }) => isGone(committed, replicaId))',
    put: 'nodes.find((one) => ![...committed.voters].includes(one.replicaId))',
  },
  {
    name: 'old-table-drops',
    breaks: 'a leader with unapplied entries drops the record of a node that rejoined',
    test: 'drops no record of a node that has left and rejoined',
    find: 'if (this.#dropping || !this.#meta.isSettled) return;',
    put: 'if (this.#dropping || !this.#meta.leads) return;',
  },
  {
    name: 'old-settings-count',
    breaks: 'a leader with unapplied entries demotes voters based on an old setting',
    test: 'demotes no voter because of an outdated setting',
    find: 'if (!replica.isSettled) return undefined;',
    put: 'if (!replica.leads) return undefined;',
  },
  {
    name: 'left-caller-waits',
    breaks: 'an access or settings call stays pending after its client cancels it',
    test: 'changes no setting if its read barrier had not completed',
    find: 'const done = untilCancelled(caller.signal, respond);',
    put: 'const done = respond;',
  },
  {
    name: 'left-caller-changes',
    breaks: 'an access or settings change is executed after its client cancelled it',
    test: 'changes no setting if its read barrier had not completed',
    find: 'else if (caller.signal?.aborted !== true) this.#executeNow(call, caller, done);',
    put: 'else this.#executeNow(call, caller, done);',
  },
  {
    name: 'learner-left-behind',
    breaks: 'a leaving learner stays in the configuration',
    test: 'removes a leaving learner',
    find: 'if (learner !== undefined) return change({',
    put: 'if (configuration.replicaIdMax < 0) return change({',
  },
  {
    name: 'cordoned-leads',
    breaks: 'a cordoned node keeps its leadership although another node could lead',
    test: 'transfers leadership, and does not get it back while others can lead',
    find: 'const isUneven = isCordoned || evensOut(',
    put: 'const isUneven = evensOut(',
  },
  {
    name: 'own-response-lost',
    breaks: 'pending writes get the result of an entry that overwrote their own',
    test: 'are not committed when another term committed that position',
    find: 'if (waiter.term !== term || result === undefined) {',
    put: 'if (result === undefined) {',
  },
  {
    name: 'lost-leadership-rejects',
    breaks: 'a leader that steps down reports appended writes as not committed',
    test: 'are unknown when leadership is lost, and only once',
    find: 'writeResponse(write, Code.UNKNOWN_OUTCOME, Outcome.UNKNOWN, message); this.#complete',
    put: 'writeResponse(write, Code.BUSY, Outcome.NOT_COMMITTED, message); this.#complete',
  },
  {
    name: 'forwarded-again',
    breaks: 'a follower forwards a request that was already forwarded once',
    test: 'rejects a request that would need a second hop as not committed',
    find: "if (hop === 'last' || (hop === 'relayed'",
    put: "if ((hop === 'relayed'",
  },
  {
    name: 'ttl-restarts',
    breaks: 'every new leader restarts all TTLs',
    test: 'is neither restarted nor shortened by a failover',
    find: 'restartLeases: clusterClock.isProvisional && this.#restartIndex === 0,',
    put: 'restartLeases: this.#restartIndex === 0,',
  },
  {
    name: 'deposed-clock-counts',
    breaks: 'a new leader continues the cluster time of a previously deposed leader',
    test: "ignores estimates from terms before the log's last timestamp",
    find: 'before !== undefined && before.term >= last.term ? this.estimate(nowMs) : 0;',
    put: 'before !== undefined ? this.estimate(nowMs) : 0;',
  },
  {
    name: 'local-clock-stamps',
    breaks: 'entries are timestamped with the local clock instead of cluster time',
    test: 'restarts after all nodes were down, even with a wall clock in 2099',
    find: 'clusterTimeMs: clusterClock.stamp(this.#context.clock.nowMs()),',
    put: 'clusterTimeMs: Math.floor(this.#context.clock.nowMs()),',
  },
  {
    name: 'replaced-leader-denies',
    breaks: 'a deposed leader denies writes based on its outdated access policy',
    test: 'is never enforced by a deposed leader that is unaware of it',
    find: 'rejectForbidden(replica, quotas, write); return;',
    put: 'done(rejectionOf(replica.access.permit(write))); return;',
  },
  {
    name: 'policy-when-queued',
    breaks: 'writes are authorized when they are queued instead of when they are proposed',
    test: 'proposes nothing until then, and then checks the current policy',
    find: 'knownToAll(access.permit(write), ',
    put: 'knownToAll(write, ',
    also: {
      find: 'return this.reporter.write(write, this.leadership.writes);',
      put: 'return this.reporter.write(this.access.permit(write), this.leadership.writes);',
    },
  },
  {
    name: 'policy-cached',
    breaks: 'a policy change that turns access control on or off is ignored',
    test: 'are those of the current policy',
    find: 'this.#isOpen = isOpenPolicy(policy);',
    put: '',
  },
  {
    name: 'stale-age-too-young',
    breaks: 'a lagging follower reports its state as fresh',
    test: 'is not reset by heartbeats while entries are still missing',
    find: 'if (index >= this.#leaderCommit) this.#freshAtMs = this.#lastContactMs;',
    put: 'if (index >= 0) this.#freshAtMs = this.#lastContactMs;',
  },
];
