import { isVoter } from './configuration.js';
import type { RaftCore } from './core.js';
import {
  askWhetherGone,
  forgetLeader,
  handleStall,
  hasQuorum,
  quorumSilentTicks,
  setMayCampaign,
  stepDownWithoutQuorum,
  tickElection,
} from './election.js';
import { assert } from './errors.js';
import { commitEntry, needsSnapshot } from './follower.js';
import { idleTicks } from './idle.js';
import {
  type Checkpoint,
  checkCheap,
  checkpoint,
  checkState,
  checkStateBounded,
  checkTransition,
} from './invariants.js';
import { allowLeases, tickLeaseGrant, waitOutLeaseGrants } from './lease.js';
import { changeMembership, tickChange } from './membership.js';
import { propose } from './propose.js';
import {
  broadcastHeartbeats,
  readIndex,
  readIndexNow,
  releaseHeldRound,
  reportedTerm,
  unconfirmedIndex,
} from './read-index.js';
import { applied, hasReady, persisted, ready } from './ready.js';
import {
  announceCommit,
  releaseHeldEntries,
  reportNoSnapshot,
  reportSnapshot,
  reportUnreachable,
} from './replication.js';
import { ablePeers, mayVote } from './serving.js';
import { replicateNow } from './spare-followers.js';
import { createState, type RaftState } from './state.js';
import { progressStatus, status } from './status.js';
import { step } from './step.js';
import { fetched } from './stored-entries.js';
import { tickTransfer, transferLeadership } from './transfer.js';
import type {
  ConfirmedIndex,
  Entry,
  LogIndex,
  MembershipChange,
  MembershipResult,
  Message,
  ProgressStatus,
  ProposeResult,
  RaftConfig,
  RaftStatus,
  ReadResult,
  Ready,
  ReplicaId,
  RestoredState,
  SnapshotMeta,
  StoredEntries,
  Term,
  TransferResult,
  UnconfirmedIndex,
} from './types.js';
import { listensTo } from './unknown-peers.js';

/**
 * After a snapshot, the in-memory log shrinks to this fraction of its limit, so idle groups use
 * less memory.
 */
const COMPACTED_TAIL_FRACTION = 0.5;

/**
 * One replica of one Raft group. This class only delegates: the algorithm is implemented as
 * functions over RaftState in the other files. RaftCore documents each method.
 */
export class Raft implements RaftCore {
  readonly #state: RaftState;
  #checkpoint: Checkpoint;

  constructor(config: RaftConfig, restored: RestoredState) {
    this.#state = createState(config, restored);
    if (restored.mayHavePromised) waitOutLeaseGrants(this.#state);
    this.#checkpoint = checkpoint(this.#state);
    checkCheap(this.#state);
  }

  tick(isBeat: boolean = false, mayHaveUnread: boolean = false): void {
    // A slow election must not erase what the term before it has shown.
    if (this.#state.leaderId !== 0) this.#state.responseGap.tick();
    this.#state.adaptiveTimeout.tick();
    tickLeaseGrant(this.#state);
    if (this.#state.role === 'leader') tickLeader(this.#state, isBeat);
    else tickElection(this.#state, mayHaveUnread);
    checkCheap(this.#state);
  }

  reportStall(droppedTicks: number): void {
    handleStall(this.#state, droppedTicks);
  }

  idleTicks(): number {
    return this.hasReady() ? 0 : idleTicks(this.#state);
  }

  get hasVote(): boolean {
    const { config, log } = this.#state;
    return isVoter(log.configuration, config.replicaId);
  }

  step(message: Message): void {
    step(this.#state, message);
    checkCheap(this.#state);
  }

  listensTo(from: ReplicaId): boolean {
    return listensTo(this.#state, from);
  }

  propose(payloads: readonly Uint8Array[]): ProposeResult {
    const result = propose(this.#state, payloads);
    checkCheap(this.#state);
    return result;
  }

  readIndex(context: number, nowMs: number = Number.POSITIVE_INFINITY): ReadResult {
    return readIndex(this.#state, context, nowMs);
  }

  readIndexNow(nowMs: number): ConfirmedIndex | undefined {
    return readIndexNow(this.#state, nowMs);
  }

  unconfirmedIndex(): UnconfirmedIndex | undefined {
    return unconfirmedIndex(this.#state);
  }

  reportedTerm(): Term {
    return reportedTerm(this.#state);
  }

  commitEntry(index: LogIndex, term: Term): boolean {
    return commitEntry(this.#state, index, term);
  }

  replicateNow(to: ReplicaId, index: LogIndex): void {
    replicateNow(this.#state, to, index);
  }

  announceCommit(): void {
    announceCommit(this.#state);
  }

  transferLeadership(to: ReplicaId): TransferResult {
    return transferLeadership(this.#state, to);
  }

  changeMembership(change: MembershipChange, expectedIndex: LogIndex): MembershipResult {
    const result = changeMembership(this.#state, change, expectedIndex);
    checkCheap(this.#state);
    return result;
  }

  hasReady(): boolean {
    return hasReady(this.#state);
  }

  ready(nowMs: number = Number.NEGATIVE_INFINITY): Ready {
    const output = ready(this.#state, nowMs);
    checkCheap(this.#state);
    return output;
  }

  persisted(number: number): void {
    persisted(this.#state, number);
    checkCheap(this.#state);
  }

  applied(index: LogIndex): void {
    applied(this.#state, index);
    checkCheap(this.#state);
  }

  unapplied(): readonly Entry[] {
    return this.#state.log.unapplied();
  }

  needsSnapshot(meta: SnapshotMeta): boolean {
    return needsSnapshot(this.#state, meta);
  }

  compact(index: LogIndex): void {
    const state = this.#state;
    assert(index <= state.log.appliedIndex, 'snapshot index is not applied yet');
    state.log.trim(Math.floor(state.config.tailBytesMax * COMPACTED_TAIL_FRACTION), index);
    checkCheap(state);
  }

  fetched(number: number, stored: StoredEntries | undefined): void {
    fetched(this.#state, number, stored);
    checkCheap(this.#state);
  }

  snapshotMeta(index: LogIndex): SnapshotMeta {
    assert(index <= this.#state.log.appliedIndex, 'snapshot index is not applied yet');
    return this.#state.log.metaAt(index);
  }

  reportSnapshot(to: ReplicaId, succeeded: boolean): void {
    reportSnapshot(this.#state, to, succeeded);
  }

  reportNoSnapshot(to: ReplicaId): void {
    reportNoSnapshot(this.#state, to);
  }

  reportUnreachable(to: ReplicaId): void {
    reportUnreachable(this.#state, to);
  }

  forgetLeader(leaderId: ReplicaId): void {
    forgetLeader(this.#state, leaderId);
  }

  askWhetherGone(members: readonly ReplicaId[]): void {
    askWhetherGone(this.#state, members);
  }

  allowLeases(index: LogIndex | undefined): void {
    allowLeases(this.#state, index);
  }

  unthrottle(learner: ReplicaId): void {
    const progress = this.#state.progress.get(learner);
    if (progress !== undefined) progress.isUrgent = true;
  }

  isThrottled(replicaId: ReplicaId): boolean {
    return this.#state.progress.get(replicaId)?.isThrottled(this.#state.config) === true;
  }

  announceStop(): void {
    this.#state.isStopping = true;
  }

  declineLeadership(declines: boolean): void {
    this.#state.declinesLeadership = declines;
  }

  setMayCampaign(may: boolean): void {
    setMayCampaign(this.#state, may);
  }

  setCordoned(replicas: ReadonlySet<ReplicaId>): void {
    this.#state.cordoned = replicas;
  }

  setPaused(replicas: ReadonlySet<ReplicaId>): void {
    this.#state.paused = replicas;
  }

  status(): RaftStatus {
    return status(this.#state);
  }

  ablePeers(): readonly ProgressStatus[] {
    return ablePeers(this.#state).map((progress) => progressStatus(this.#state, progress));
  }

  mayVote(replicaId: ReplicaId): boolean {
    return mayVote(this.#state, replicaId);
  }

  /** Term of the entry at `index`; undefined when it is not in memory. For tests and checks. */
  termAt(index: LogIndex): Term | undefined {
    return this.#state.log.termAt(index);
  }

  /**
   * Throws an InvariantError if the current state, or the change since the last call, violates an
   * invariant. For tests and the simulator. Takes time linear in the in-memory log unless `scan` is
   * false.
   */
  checkInvariants(scan: boolean = true): void {
    if (scan) checkState(this.#state);
    else checkStateBounded(this.#state);
    checkTransition(this.#checkpoint, this.#state);
    this.#checkpoint = checkpoint(this.#state);
  }
}

/** One tick of the leader: CheckQuorum, transfer, heartbeats. */
function tickLeader(state: RaftState, isBeat: boolean): void {
  for (const progress of state.progress.values()) {
    progress.markEnd(state.log.lastIndex);
    progress.tick(state.config, state.paused.has(progress.replicaId));
  }
  // CheckQuorum (thesis section 6.2), evaluated on every tick. The limit is the longest election
  // timeout: by then any replica that can reach a quorum has campaigned, and a short follower stall
  // causes no election.
  const silentTicks = quorumSilentTicks(state);
  state.adaptiveTimeout.recordQuorumSilence(silentTicks);
  if (silentTicks >= state.config.electionTicksMax && !hasQuorum(state)) {
    stepDownWithoutQuorum(state);
    return;
  }
  tickTransfer(state);
  tickChange(state);
  releaseHeldEntries(state);
  releaseHeldRound(state);
  state.heartbeatElapsed += 1;
  const isDue = state.heartbeatElapsed >= state.config.heartbeatTicks;
  if (isBeat || isDue) broadcastHeartbeats(state);
}
