/**
 * A watch's part in one group (R23): asks again and again for what changed behind the place where
 * it stands. The replica here is asked first; what that cannot answer or no longer remembers, the
 * leader is asked before it counts as lost.
 */
import {
  type ChangePosition,
  type ChangesQuery,
  Code,
  Consistency,
  decodeWatchPart,
  encodeWatchPart,
  type GapReason,
  type ReadAnswer,
  type WatchPart,
} from '@cashe/codec';
import type { Clock, Scheduler } from '../ports.js';
import { isBefore } from './change-feed.js';

export interface GroupWatchPorts {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Whether the group was created by a split that has not ended. */
  isReceiving(): boolean;
  /** `query` is about the watched range. */
  ask(query: ChangesQuery, consistency: Consistency, done: (answer: ReadAnswer) => void): void;
}

interface GroupWatchEvents {
  /** It stands there now; a gap: not where it was to begin. */
  begun(position: ChangePosition, gap: GapReason | undefined): void;
  /** Nothing changed; it goes on by itself. */
  quiet(position: ChangePosition): void;
  /**
   * A part with changes, or that tells a gap; `next` lets it go on: behind the part, or where it
   * was if that was not taken.
   */
  heard(part: Uint8Array, gap: GapReason | undefined, next: (isTaken: boolean) => void): void;
  /** Nobody who could be asked will answer. */
  failed(code: Code, message: string): void;
}

interface Failure {
  readonly code: Code;
  readonly message: string;
}

/** After this time without a change a group says that there was none. */
const WAIT_MS = 4_000;
const RETRY_MS = 50;
/** How long the leader is asked after the replica here had no answer. */
const LEADER_MS = 5_000;
/** How long nobody may answer. */
const UNANSWERED_MS_MAX = 3_000;

/** Asking again, or somebody else, changes nothing about these. */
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
  /** Where it stands; undefined: now, once the group has said where that is. */
  #position: ChangePosition | undefined;
  #hasBegun = false;
  /** Something was heard here since it began. */
  #isLive = false;
  #leaderUntilMs = 0;
  #heardAtMs: number;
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
    this.#heardAtMs = ports.clock.nowMs();
  }

  /** Asks where the group stands, then what changes from there on, or from the given position. */
  go(): void {
    if (this.#isOver) return;
    if (!this.#hasBegun || this.#position === undefined) {
      this.#ask({}, Consistency.LINEARIZABLE);
      return;
    }
    const isNear = this.#ports.clock.nowMs() >= this.#leaderUntilMs;
    const consistency = isNear ? Consistency.STALE : Consistency.LINEARIZABLE;
    this.#ask({ after: this.#position, waitMs: WAIT_MS }, consistency);
  }

  stop(): void {
    this.#isOver = true;
  }

  /** Stops after the group's last change of the watched keys was taken. */
  finish(): void {
    this.stop();
    const waiting = [...this.#catchingUp];
    this.#catchingUp.clear();
    for (const caughtUp of waiting) caughtUp();
  }

  /** Calls back once the watcher has taken every change that was committed before this call. */
  catchUp(caughtUp: () => void): void {
    this.#catchingUp.add(caughtUp);
    const done = (): void => {
      if (this.#catchingUp.delete(caughtUp)) caughtUp();
    };
    this.#askLeader({}, ({ positions: [head] }) => {
      if (head === undefined) throw new Error('a group did not report its position');
      this.#reach(head, done);
    });
  }

  /** The regular query waits for a change, so a second one checks whether there is none. */
  #reach(head: ChangePosition, done: () => void): void {
    const after = this.#position;
    const again = (): void => this.#reach(head, done);
    if (after === undefined) this.#onAdvance.push(again);
    else if (!isBefore(after, head)) done();
    else {
      this.#askLeader({ after }, ({ changes, gap, positions: [position = after] }) => {
        const isEmpty = gap === undefined && changes.length === 0;
        if (isEmpty && !isBefore(position, head)) done();
        else if (this.#position !== after) again();
        else if (isEmpty) this.#ports.scheduler.after(RETRY_MS, again);
        else this.#onAdvance.push(again);
      });
    }
  }

  #askLeader(
    query: ChangesQuery,
    answered: (part: WatchPart) => void,
    sinceMs = this.#ports.clock.nowMs(),
  ): void {
    if (this.#isOver) return;
    this.#ports.ask(query, Consistency.LINEARIZABLE, (answer) => {
      if (this.#isOver) return;
      const [result] = answer.results;
      if (answer.code === Code.OK && result?.found === true) {
        answered(decodeWatchPart(result.value));
      } else if (!this.#givesUp(answer.code === Code.OK && result ? result : answer, sinceMs)) {
        this.#ports.scheduler.after(RETRY_MS, () => this.#askLeader(query, answered, sinceMs));
      }
    });
  }

  #advance(position: ChangePosition): void {
    this.#position = position;
    for (const run of this.#onAdvance.splice(0)) run();
  }

  #ask(query: ChangesQuery, consistency: Consistency): void {
    const isNear = consistency === Consistency.STALE;
    this.#ports.ask(query, consistency, (answer) => {
      if (this.#isOver) return;
      const [result] = answer.results;
      const isAnswered = answer.code === Code.OK && result?.found === true;
      if (!isAnswered) this.#failed(answer.code === Code.OK && result ? result : answer, isNear);
      else if (this.#hasBegun) this.#heard(result.value, isNear);
      else this.#begin(result.value);
    });
  }

  #begin(bytes: Uint8Array): void {
    const [head] = decodeWatchPart(bytes).positions;
    if (head === undefined) throw new Error('a group did not say where it stands');
    this.#hasBegun = true;
    this.#heardAtMs = this.#ports.clock.nowMs();
    // A place where the group has never been: of another cluster, or of a state that was lost.
    const isUnknown = this.#position !== undefined && isBefore(head, this.#position);
    const position = this.#position === undefined || isUnknown ? head : this.#position;
    this.#position = position;
    this.#events.begun(position, isUnknown ? 'compacted' : undefined);
    this.#advance(this.#position);
  }

  #heard(bytes: Uint8Array, isNear: boolean): void {
    const part = decodeWatchPart(bytes);
    const { changes, gap, positions } = part;
    const nowMs = this.#ports.clock.nowMs();
    this.#heardAtMs = nowMs;
    if (gap !== undefined && isNear) {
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
    // Who comes back after a while was not too slow.
    const reason = gap && (this.#isLive ? gap.reason : 'compacted');
    const isOther = gap !== undefined && reason !== undefined && reason !== gap.reason;
    const told = isOther ? encodeWatchPart({ ...part, gap: { ...gap, reason } }) : bytes;
    this.#events.heard(told, reason, (isTaken) => {
      if (isTaken) this.#advance(position);
      this.#isLive ||= isTaken;
      if (isTaken) this.go();
      else this.#ports.scheduler.after(RETRY_MS, () => this.go());
    });
  }

  /** Ends the watch if retrying is pointless, or if nobody has responded since `sinceMs`. */
  #givesUp({ code, message }: Failure, sinceMs: number): boolean {
    // A new group has the cluster's initial access policy until it receives the current one.
    const lacksPolicy = code === Code.PERMISSION_DENIED && this.#ports.isReceiving();
    const isLasting = LASTING.has(code) && !lacksPolicy;
    if (!isLasting && this.#ports.clock.nowMs() - sinceMs <= UNANSWERED_MS_MAX) return false;
    this.#events.failed(isLasting ? code : Code.UNAVAILABLE, message);
    return true;
  }

  #failed(failure: Failure, isNear: boolean): void {
    if (this.#givesUp(failure, this.#heardAtMs)) return;
    if (isNear) {
      this.#leaderUntilMs = this.#ports.clock.nowMs() + LEADER_MS;
      this.go();
    } else {
      this.#leaderUntilMs = 0;
      this.#ports.scheduler.after(RETRY_MS, () => this.go());
    }
  }
}
