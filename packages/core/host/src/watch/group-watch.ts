/**
 * The part of a watch that follows one group, by repeatedly long-polling for changes after its
 * position. It polls the local replica first. If that fails or reports a gap, it tries the leader
 * before it reports anything lost.
 */
import {
  type ChangePosition,
  type ChangesQuery,
  Code,
  Consistency,
  decodeWatchPart,
  encodeWatchPart,
  type GapReason,
  type OpRejection,
  type ReadResponse,
  type WatchPart,
} from '@cashe/codec';
import { isBefore } from '../context/change-feed.js';
import type { Clock, Scheduler } from '../ports.js';
import type { SlotHistory } from './slot-history.js';

export interface GroupWatchPorts {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly group: number;
  readonly isKey: boolean;
  /** The history of the watched slots. */
  history(): SlotHistory;
  /** Sends a query about the watched range to the group. */
  send(query: ChangesQuery, consistency: Consistency, done: (response: ReadResponse) => void): void;
}

/** An encoded response with changes or a gap, which lies within one stage of its group. */
export interface Changes {
  readonly part: Uint8Array;
  readonly gap: GapReason | undefined;
  /** The revision of the first change, or at which the gap starts. */
  readonly revision: number;
}

/** Continues after a response if it `isTaken`, and otherwise reads it again. */
export type Next = (isTaken: boolean) => void;

interface GroupWatchEvents {
  /** The watch has started at `position`. `gap` is set if it could not start where requested. */
  begun(position: ChangePosition, gap: GapReason | undefined): void;
  /** Nothing changed up to `position`. Polling continues automatically. */
  quiet(position: ChangePosition): void;
  onChanges(changes: Changes, next: Next): void;
  /** The watch has failed and will not be retried. */
  failed(code: Code, message: string): void;
}

/** Long poll timeout, after which the group responds that nothing changed. */
const WAIT_MS = 4_000;
/** A poll is overdue after this long. Its own deadline does not pass during a pause. */
const OVERDUE_MS = 2 * WAIT_MS;
const RETRY_MS = 50;
/** How long to poll the leader after the local replica failed to serve a query. */
const LEADER_MS = 5_000;
/** The watch fails if its queries keep failing for this long after the last response. */
const NO_RESPONSE_MS_MAX = 3_000;

const BEHIND: OpRejection = {
  code: Code.RETRY,
  message: 'this node has not learned of a split or merge yet',
};

/** Errors that a retry cannot fix, even on another replica. */
const LASTING: ReadonlySet<Code> = new Set([
  Code.INVALID_ARGUMENT,
  Code.TOO_LARGE,
  Code.PERMISSION_DENIED,
  Code.RESOURCE_EXHAUSTED,
  Code.WRONG_GROUP,
]);

export class GroupWatch {
  readonly #ports: GroupWatchPorts;
  readonly #events: GroupWatchEvents;
  /** The current position. Undefined means to start from the group's latest position. */
  #position: ChangePosition | undefined;
  #hasBegun = false;
  /** Whether the watcher has received a response since the watch started. */
  #isLive = false;
  #leaderUntilMs = 0;
  #lastContactMs: number;
  /** When the poll in flight was sent. */
  #polledMs = Number.POSITIVE_INFINITY;
  #isOver = false;
  readonly #catchingUp = new Set<() => void>();
  /** Called once, when the position next advances. */
  #onAdvance: (() => void)[] = [];

  constructor(
    ports: GroupWatchPorts,
    events: GroupWatchEvents,
    position: ChangePosition | undefined,
  ) {
    this.#ports = ports;
    this.#events = events;
    this.#position = position;
    this.#lastContactMs = ports.clock.nowMs();
  }

  /** Sends the next query: first for the group's latest position, then for changes. */
  go(): void {
    if (this.#isOver) return;
    if (!this.#hasBegun || this.#position === undefined) {
      this.#poll({}, Consistency.LINEARIZABLE);
      return;
    }
    const isLocal = this.#ports.clock.nowMs() >= this.#leaderUntilMs;
    const consistency = isLocal ? Consistency.STALE : Consistency.LINEARIZABLE;
    this.#poll({ after: this.#position, waitMs: WAIT_MS }, consistency);
  }

  get position(): ChangePosition | undefined {
    return this.#position;
  }

  isOverdue(nowMs: number): boolean {
    return nowMs - this.#polledMs > OVERDUE_MS;
  }

  stop(): void {
    this.#isOver = true;
  }

  /**
   * Stops, and completes all pending `catchUp` calls. Called once the watcher has received this
   * group's last change to the watched keys.
   */
  finish(): void {
    this.stop();
    const waiting = [...this.#catchingUp];
    this.#catchingUp.clear();
    for (const caughtUp of waiting) caughtUp();
  }

  /**
   * Calls back once the watcher has accepted every change that was committed before this call, and
   * whose stage began no later than the move `id`.
   */
  catchUp(id: number, caughtUp: () => void): void {
    this.#catchingUp.add(caughtUp);
    const done = (): void => {
      if (this.#catchingUp.delete(caughtUp)) caughtUp();
    };
    this.#queryLeader({}, ({ positions: [head] }) => {
      if (head === undefined) throw new Error('a shard did not report its position');
      // A later move can end the stage below `head`, and the changes above then wait for others.
      this.#reach(() => {
        const last = this.#ports.history().endOf(this.#ports.group, id);
        return head.revision <= last ? head : positionAfter(last);
      }, done);
    });
  }

  /** Checks again whether the pending `catchUp` calls are complete. */
  recheck(): void {
    for (const run of this.#onAdvance.splice(0)) run();
  }

  /**
   * Calls `done` once the watcher has every change before `goal`. The regular long poll does not
   * return while nothing changes, so a separate query checks for that case.
   */
  #reach(goal: () => ChangePosition, done: () => void): void {
    const after = this.#position;
    const again = (): void => this.#reach(goal, done);
    if (after === undefined) this.#onAdvance.push(again);
    else if (!isBefore(after, goal())) done();
    else {
      this.#queryLeader({ after }, ({ changes, gap, positions: [position = after] }) => {
        const next = gap === undefined ? (changes[0] ?? position) : after;
        if (!isBefore(next, goal())) done();
        else if (this.#position !== after) again();
        else if (gap === undefined && changes.length === 0)
          this.#ports.scheduler.after(RETRY_MS, again);
        else this.#onAdvance.push(again);
      });
    }
  }

  #queryLeader(
    query: ChangesQuery,
    onResponse: (part: WatchPart) => void,
    sinceMs = this.#ports.clock.nowMs(),
  ): void {
    if (this.#isOver) return;
    this.#ports.send(query, Consistency.LINEARIZABLE, (response) => {
      if (this.#isOver) return;
      const failure = this.#failureOf(response);
      if (failure === undefined) onResponse(decodeWatchPart(response.results[0]!.value));
      else if (!this.#givesUp(failure, sinceMs)) {
        this.#ports.scheduler.after(RETRY_MS, () => this.#queryLeader(query, onResponse, sinceMs));
      }
    });
  }

  #advance(position: ChangePosition): void {
    this.#position = position;
    this.recheck();
  }

  #poll(query: ChangesQuery, consistency: Consistency): void {
    const isLocal = consistency === Consistency.STALE;
    this.#polledMs = this.#ports.clock.nowMs();
    this.#ports.send(query, consistency, (response) => {
      this.#polledMs = Number.POSITIVE_INFINITY;
      if (this.#isOver) return;
      const failure = this.#failureOf(response);
      const result = response.results[0]!;
      if (failure !== undefined) this.#failed(failure, isLocal && failure !== BEHIND);
      else if (this.#hasBegun) this.#onResponse(result.value, isLocal);
      else this.#begin(result.value, result.version);
    });
  }

  /**
   * A response is of no use until this node knows the shard's latest move. Its changes may have to
   * follow those of a group that is not watched yet, and watched keys may have returned to a shard
   * that seems drained.
   */
  #failureOf(response: ReadResponse): OpRejection | undefined {
    const [result] = response.results;
    if (response.code !== Code.OK || result === undefined) return response;
    if (!result.found) return result;
    return result.version > this.#ports.history().lastId ? BEHIND : undefined;
  }

  #begin(bytes: Uint8Array, reshard: number): void {
    const [head] = decodeWatchPart(bytes).positions;
    if (head === undefined) throw new Error('a shard did not report its position');
    this.#hasBegun = true;
    this.#lastContactMs = this.#ports.clock.nowMs();
    // A position beyond the group's latest must come from another cluster, or from state that was
    // lost.
    const isUnknown = this.#position !== undefined && isBefore(head, this.#position);
    const skips = isUnknown || this.#awaitsKey(reshard);
    const position = this.#position === undefined || skips ? head : this.#position;
    this.#position = position;
    this.#events.begun(position, isUnknown ? 'compacted' : undefined);
    this.#advance(this.#position);
  }

  /**
   * Whether the group has yet to begin the move that brings the watched key. It then has no history
   * from the move's revision on, but no change of the key either.
   */
  #awaitsKey(reshard: number): boolean {
    const { group, isKey } = this.#ports;
    const history = this.#ports.history();
    const move = history.lastInto(group);
    if (!isKey || !history.hasMerged || move?.id !== history.runningId) return false;
    return reshard < move.id && (this.#position?.revision ?? 0) > move.revision;
  }

  #onResponse(bytes: Uint8Array, isLocal: boolean): void {
    const { changes, gap, positions } = decodeWatchPart(bytes);
    const nowMs = this.#ports.clock.nowMs();
    this.#lastContactMs = nowMs;
    if (gap !== undefined && isLocal) {
      this.#leaderUntilMs = nowMs + LEADER_MS;
      this.go();
      return;
    }
    const position = positions[0] ?? this.#position!;
    if (gap === undefined && changes.length === 0) {
      this.#events.quiet(position);
      this.#advance(position);
      this.go();
      return;
    }
    // Report a gap in the first response of a resumed watch as `compacted`, because `overflow`
    // would tell the watcher that it reads too slowly.
    const reason = gap && (this.#isLive ? gap.reason : 'compacted');
    const { group } = this.#ports;
    const history = this.#ports.history();
    const { revision } = changes[0] ?? this.#position!;
    const last = history.endOf(group, history.stageOf(group, revision));
    const isCut = isBefore(positionAfter(last), position);
    const end = isCut ? positionAfter(last) : position;
    const encoded =
      isCut || reason !== gap?.reason
        ? encodeWatchPart({
            changes: changes.filter((change) => change.revision <= last),
            positions: [{ ...end, group }],
            gap: reason && { group, reason },
          })
        : bytes;
    this.#events.onChanges({ part: encoded, gap: reason, revision }, (isTaken) => {
      if (isTaken) this.#advance(end);
      this.#isLive ||= isTaken;
      if (isTaken) this.go();
      else this.#ports.scheduler.after(RETRY_MS, () => this.go());
    });
  }

  /**
   * Fails the watch and returns true if the error is permanent, or if queries have been failing for
   * too long since `sinceMs`.
   */
  #givesUp({ code, message }: OpRejection, sinceMs: number): boolean {
    // Retry a denial from a newly split group, which has the cluster's initial access policy until
    // it receives the current one.
    const lacksPolicy =
      code === Code.PERMISSION_DENIED && this.#ports.history().isReceiving(this.#ports.group);
    const isLasting = LASTING.has(code) && !lacksPolicy;
    if (!isLasting && this.#ports.clock.nowMs() - sinceMs <= NO_RESPONSE_MS_MAX) return false;
    this.#events.failed(isLasting ? code : Code.UNAVAILABLE, message);
    return true;
  }

  #failed(failure: OpRejection, isLocal: boolean): void {
    if (this.#givesUp(failure, this.#lastContactMs)) return;
    if (isLocal) {
      this.#leaderUntilMs = this.#ports.clock.nowMs() + LEADER_MS;
      this.go();
    } else {
      this.#leaderUntilMs = 0;
      this.#ports.scheduler.after(RETRY_MS, () => this.go());
    }
  }
}

function positionAfter(revision: number): ChangePosition {
  return { revision: revision + 1, ordinal: 0 };
}
