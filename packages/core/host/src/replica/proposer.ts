/**
 * The leader's side of the log: decides when queued writes become entries, and appends every entry
 * that the replica proposes. Batches of Redis commands are left to the `CommandExecutor`.
 */
import { Code, type DerivedLimits } from '@cashe/codec';
import type { LogIndex } from '@cashe/raft';
import { type AccessGuard, TOKEN_UNKNOWN } from '../access/access-guard.js';
import type { LoadGate } from '../caching/load-gate.js';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import { knownToAll } from '../context/version-gate.js';
import { type EncodedEntry, encodeInParts } from '../writes/entry-parts.js';
import {
  type BuiltEntry,
  clockEntry,
  type EntryStamp,
  type QueuedWrite,
  type Writes,
} from '../writes/writes.js';
import type { CommandExecutor } from './command-executor.js';
import { HintEntries } from './hint-entries.js';
import { HINT_BYTES_MAX } from './hint-pace.js';
import type { LeaderStamp } from './leader-stamp.js';
import { Pacing } from './pacing.js';
import { WriteMemory } from './write-memory.js';

type Context = Pick<ReplicaContext, 'clock' | 'config' | 'members' | 'nodeMemory' | 'wake'>;

/** Queued writes of this size do not wait for earlier ones. */
const THROTTLED_WRITE_BYTES_MAX = 32 * 1024;

export interface ProposerOwner
  extends ReplicaView<'propose', 'hasRoomFor' | 'slotsPerNode' | 'slotsPinned' | 'valueBytes'> {
  readonly access: AccessGuard;
  readonly caching: { readonly loads: Pick<LoadGate, 'admit'> };
  readonly isLogFull: boolean;
  readonly limits: DerivedLimits;
  readonly executor: CommandExecutor;
}

interface ProposerParts {
  readonly writes: Writes;
  readonly leaderStamp: LeaderStamp;
  readonly repairs: { holdsWrites(): boolean };
  onAppended(entries: readonly EncodedEntry[], firstIndex: LogIndex): void;
}

export class Proposer {
  readonly writes: Writes;
  readonly memory: WriteMemory;
  readonly #leader: ProposerOwner;
  readonly #context: Context;
  readonly #parts: ProposerParts;
  readonly #leaderStamp: LeaderStamp;
  readonly #hintEntries: HintEntries;
  readonly #pacing = new Pacing(THROTTLED_WRITE_BYTES_MAX);
  /** The revision of the access policy against which the queued writes were checked. */
  #checkedAccessRevision = 0;
  #held: BuiltEntry[] = [];

  constructor(leader: ProposerOwner, context: Context, parts: ProposerParts) {
    this.writes = parts.writes;
    this.#leader = leader;
    this.#context = context;
    this.#parts = parts;
    this.#leaderStamp = parts.leaderStamp;
    this.#hintEntries = new HintEntries(leader, context, this.writes, () => this.#appendHints());
    this.memory = new WriteMemory(leader, this.writes, context.clock, this.#hintEntries);
  }

  /** The entries that are built, but that the Raft core could not take yet. */
  get held(): readonly BuiltEntry[] {
    return this.#held;
  }

  get isLogOpen(): boolean {
    if (!this.#leader.isSettled || this.hasUnappended()) return false;
    return !this.#leader.executor.holdsLog && !this.#parts.repairs.holdsWrites();
  }

  /** Whether an entry has been built that is not in the log yet. */
  hasUnappended(): boolean {
    return this.#held.length > 0 || this.#leader.executor.hasUnappended;
  }

  /** Whether new writes must wait for a follower that is under repair, for a loan or for hints. */
  isBraked(): boolean {
    const { repairs } = this.#parts;
    return repairs.holdsWrites() || this.memory.holdsQueue() || this.#leader.store.hints.due > 0;
  }

  /** Proposes the queued writes, or rejects them if the disk is `stalled`. */
  propose(stalled: boolean, busySinceMs: number): void {
    const { executor, isSettled, leads } = this.#leader;
    if (!leads) {
      if (this.writes.hasQueued) this.reject(Code.NOT_LEADER, 'this node is not the leader');
      return;
    }
    this.#rejectRemovedTokens();
    if (isSettled && !stalled && this.#held.length === 0) executor.step();
    if (stalled) {
      this.reject(Code.BUSY, "the leader's disk is stalled or full");
    } else if (this.#held.length > 0) {
      this.append(this.#held);
    } else if (this.isLogOpen && !this.#hintEntries.holdsQueue() && this.writes.hasQueued) {
      // The new budget is itself a control op.
      if (this.memory.holdsQueue()) this.append(this.writes.takeControls(this.stamp));
      else if (executor.hasCommands) executor.propose(busySinceMs);
      else this.#proposePlain();
    }
  }

  #proposePlain(): void {
    const { writes } = this;
    const nowMs = this.#context.clock.nowMs();
    const inFlight = writes.proposedCount;
    if (this.#pacing.holds(inFlight, writes.queuedBytes, nowMs)) return;
    this.append(this.takePlain());
    this.#pacing.started(writes.proposedCount - inFlight, nowMs);
  }

  /** Builds entries from the queued batches of the key-value API, and from control ops. */
  readonly takePlain = (): BuiltEntry[] =>
    this.writes.take(this.#leader.limits, this.stamp, this.#permit);

  readonly stamp = (roomBytes: number): EntryStamp => this.#leaderStamp.next(roomBytes);

  readonly #permit = (write: QueuedWrite): QueuedWrite => {
    const { access, caching } = this.#leader;
    const members = this.#context.members();
    const known = knownToAll(access.permit(write), members);
    return caching.loads.admit(known);
  };

  /** Returns the index of the first entry, or 0 if the entries were held or rejected. */
  append(entries: readonly BuiltEntry[]): LogIndex {
    if (entries.length === 0) return 0;
    const built = encodeInParts(entries, this.#context);
    const result = this.#leader.raft.propose(built.map((entry) => entry.data));
    this.#held = [];
    if (result.kind === 'appended') {
      this.writes.appended(built, result.term, result.firstIndex);
      const headers = built.map((entry) => entry.decoded.payload.header);
      this.#leaderStamp.appended(headers, result.firstIndex);
      if (built.some((entry) => entry.writes.length > 0 || entry.control))
        this.#hintEntries.released();
      this.#parts.onAppended(built, result.firstIndex);
      return result.firstIndex;
    }
    if (result.kind === 'notLeader') {
      this.writes.reject(built, Code.NOT_LEADER, 'this node is not the leader');
    } else {
      // Hold the entries until the in-memory log can shrink or the leader transfer ends. The queue
      // behind them is bounded.
      this.#held = built;
    }
    return 0;
  }

  /** Rejects every request that is not in the log. */
  reject(code: Code, message: string): void {
    this.writes.reject(this.#held, code, message);
    this.#held = [];
    this.#leader.executor.reject(code, message);
    this.writes.rejectQueued(code, message);
  }

  #rejectRemovedTokens(): void {
    const revision = this.#leader.store.accessRevision();
    if (revision === this.#checkedAccessRevision) return;
    this.#checkedAccessRevision = revision;
    const { access } = this.#leader;
    this.writes.rejectFrom((origin) => access.lacksToken(origin), Code.UNAVAILABLE, TOKEN_UNKNOWN);
  }

  // ---- entries without requests ----

  tick(nowMs: number): void {
    this.#pacing.tick();
    this.maybeClock(false);
    if (this.#leader.isSettled) this.#hintEntries.tick(nowMs);
  }

  /** Proposes an entry that only advances cluster time, if one is due. */
  maybeClock(readWaits: boolean): void {
    const { clusterClock, executor, leads } = this.#leader;
    if (!leads || this.#held.length > 0 || !this.#leaderStamp.clockDue(readWaits)) return;
    if (executor.hasUnappended || executor.holdsLog) return;
    // Redis commands are waiting, and their entry will carry the time. Some are evaluated only once
    // the whole log is applied, so a stream of time-only entries would starve them.
    if (executor.hasCommands && !clusterClock.isProvisional) return;
    this.#leaderStamp.clockProposed(this.append([clockEntry(this.stamp(0))]));
  }

  #appendHints(): boolean {
    if (!this.isLogOpen || this.#leader.isLogFull) return false;
    return this.append([clockEntry(this.stamp(HINT_BYTES_MAX))]) > 0;
  }

  /**
   * Pads the log to at least `replicaIdMax` entries. A new replica's id is the index of its entry,
   * and must not collide with the initial members' ids 1 to n. Returns false if the leader cannot
   * append now.
   */
  padLogForIds(): boolean {
    const { lastIndex, configuration } = this.#leader.raft.status();
    const missing = configuration.replicaIdMax - lastIndex;
    if (missing <= 0) return true;
    if (this.#held.length > 0) return false;
    const built = Array.from({ length: missing }, () => clockEntry(this.stamp(0)));
    this.#context.wake();
    return this.append(built) > 0;
  }
}
