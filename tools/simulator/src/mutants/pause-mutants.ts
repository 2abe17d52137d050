/** Mutants of announced pauses and long commands. Most break only liveness or fairness. */
import type { Mutant } from './mutant.js';

export const pauseMutants: readonly Mutant[] = [
  {
    name: 'pause-ignored-by-follower',
    breaks: 'a follower campaigns against a leader that has announced a pause',
    test: 'costs no election in any group, and does not lengthen later timeouts',
    find: 'if (state.paused.has(state.leaderId)) return;',
    put: '',
  },
  {
    name: 'pause-ignored-by-leader',
    breaks: 'a leader steps down because its followers have announced pauses',
    test: 'of all followers keeps the leader in office, and extends its deadlines',
    find: 'progress.tick(state.config, state.paused.has(progress.replicaId));',
    put: 'progress.tick(state.config, false);',
  },
  {
    name: 'pause-without-end',
    breaks: 'a leader that hangs in a pause is never replaced',
    test: 'is replaced once the announced time has passed',
    find: 'this.#peers.expire(nowMs);',
    put: '',
  },
  {
    name: 'pause-end-unannounced',
    breaks: 'peers do not detect a failure until the whole announced time has passed',
    test: 'is replaced as quickly as ever after its pause has ended',
    find: 'this.#notify(0);',
    put: '',
  },
  {
    name: 'pause-as-disk-stall',
    breaks: 'a pause counts as time that the disk took',
    test: 'is not mistaken for a stalled disk',
    find: 'this.commit.excuse(pause.durationMs);',
    put: '',
  },
  {
    name: 'parked-batch-keeps-writes',
    breaks: "a round's later commands and publications include those of a parked batch",
    test: 'publishes once, although its batch is evaluated twice',
    find: 'this.#evaluator.rollBack(savepoint);',
    put: '',
  },
  {
    name: 'parked-batch-forgotten',
    breaks: 'a batch that waits for a long run gets no response when the leader steps down',
    test: 'is rejected, not lost, if the leader steps down while it waits',
    find: 'rejectQueued(code: Code, message: string): void { this.unpark();',
    put: 'rejectQueued(code: Code, message: string): void {',
  },
  {
    name: 'long-runs-without-rest',
    breaks: 'long runs follow each other without other work in between',
    test: 'lets other sessions write between two long runs',
    find: 'this.#rest(this.#ranMs, hasFinished);',
    put: '',
  },
  {
    name: 'pause-hides-partition',
    breaks: 'a node that is cut off believes a pause notice until its time has passed',
    test: 'steps down if it leads and has lost a running peer too',
    find: 'return this.#cutOffTicks > ticksMax;',
    put: 'return false;',
  },
  {
    name: 'leader-never-stale',
    breaks: 'a leader that a pause keeps in office claims to be current without a quorum',
    test: 'reports its true age, and so does its follower',
    find: 'const silentMs = this.#quorumContact.silentMs(clock.nowMs());',
    put: 'const silentMs = 0;',
  },
  {
    name: 'large-round-forgotten',
    breaks: 'the batches of a large round get no response when the leader steps down',
    test: 'is rejected, not lost, if the leader steps down between the pauses',
    find: 'this.#writes.rejectBatches(this.#largeRound?.writes ?? [], code, message);',
    put: '',
  },
];
