/** Watches for the in-memory cluster, fed by the state machine's change events. */
import type {
  StreamAttempt,
  StreamConnector,
  StreamFailure,
  StreamHandler,
} from '@cashe/client/parts';
import {
  type Change,
  type ChangePosition,
  changeOfValue,
  clusterMarker,
  decodeScanPage,
  hasAllValues,
  type Op,
  opFor,
  type ReadResult,
  valuesPosition,
  type WatchPart,
  type WatchPhase,
  type WatchQuery,
} from '@cashe/codec';
import { realTimers } from '@cashe/engine/api';
import { watchRequestError } from '@cashe/engine/handlers';
import type { StateMachine } from '@cashe/store';
import { deferTask, TIMER_MS_MAX } from './clock.js';
import { CLUSTER_ID, streamFailureOf } from './stream-failure.js';

/** The number of changes retained for resuming a watch. Tests rarely make more. */
const CHANGES_MAX = 10_000;

/** The retained changes, and the position from which they are complete. */
interface History {
  readonly changes: Change[];
  start: ChangePosition;
}

export class TestWatches implements StreamConnector<WatchQuery, WatchPart> {
  readonly #store: StateMachine;
  readonly #read: (op: Op) => ReadResult;
  readonly #history: History = { changes: [], start: { revision: 0, ordinal: 0 } };
  readonly #open: Set<TestWatch> = new Set();
  /** Set while the cluster is stopped; new watches fail with it. */
  #failure: StreamFailure | undefined;

  constructor(store: StateMachine, read: (op: Op) => ReadResult) {
    this.#store = store;
    this.#read = read;
    store.watchChanges({
      wants: () => 'withPrevious',
      changed: (change) => {
        const { changes } = this.#history;
        if (changes.push(change) > CHANGES_MAX) this.#history.start = after(changes.shift()!);
        for (const watch of this.#open) watch.wake();
      },
    });
  }

  open(_: unknown, query: WatchQuery, handler: StreamHandler<WatchPart>): StreamAttempt {
    const given = query.positions.find(({ group }) => group === 0);
    const head = this.#head();
    const isAhead = given !== undefined && isBefore(head, given);
    const position = given === undefined || isAhead ? head : given;
    const current = () => ({ values: this.#valuesOf(query), position: this.#head() });
    const watched = { query, handler, position, isAhead, current };
    const watch = new TestWatch(watched, this.#history, () => {
      this.#open.delete(watch);
    });
    this.#open.add(watch);
    watch.wake();
    const failure = this.#failure ?? streamFailureOf(watchRequestError(query, CLUSTER_ID));
    if (failure !== undefined) watch.end(failure);
    return watch;
  }

  #head(): ChangePosition {
    return { revision: this.#store.stats().revision + 1, ordinal: 0 };
  }

  #valuesOf(query: WatchQuery): Change[] {
    const values: Change[] = [];
    const { end, keysOnly, prefix } = query;
    for (let start: string | undefined = query.start ?? ''; start !== undefined; ) {
      const scan = opFor.scan(prefix, { start, end, keysOnly, collections: true });
      const { cursor, keys } = decodeScanPage(this.#read(scan).value);
      values.push(...keys.map(changeOfValue));
      start = cursor && Buffer.from(cursor).toString();
    }
    return values.filter(({ key }) => isIn(query, Buffer.from(key).toString()));
  }

  /** Fails all current and new watches with `failure`, until it is called with undefined. */
  setFailure(failure: StreamFailure | undefined): void {
    this.#failure = failure;
    if (failure !== undefined) for (const watch of [...this.#open]) watch.end(failure);
  }
}

interface Watched {
  readonly query: WatchQuery;
  readonly handler: StreamHandler<WatchPart>;
  position: ChangePosition;
  /** The query's position is one that the cluster has not reached, which is reported as a gap. */
  readonly isAhead: boolean;
  /** Reads the watched keys, all at one position. */
  current(): { readonly values: readonly Change[]; readonly position: ChangePosition };
}

class TestWatch implements StreamAttempt {
  readonly #watched: Watched;
  readonly #history: History;
  readonly #onEnd: () => void;
  /** An open watch keeps the process alive. */
  readonly #cancelTimer = realTimers.after(TIMER_MS_MAX, () => undefined, true);
  #isWoken = false;
  #isPaused = false;
  #isOver = false;
  #isClosed = false;
  #hasBegun = false;

  constructor(watched: Watched, history: History, onEnd: () => void) {
    this.#watched = watched;
    this.#history = history;
    this.#onEnd = onEnd;
  }

  /** Delivers pending changes asynchronously, as over a network. */
  wake(): void {
    if (this.#isWoken) return;
    this.#isWoken = true;
    deferTask(() => {
      this.#isWoken = false;
      if (!this.#isOver && !this.#isPaused) this.#deliver();
    });
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.wake();
  }

  close(): void {
    this.#isClosed = true;
    this.#stop();
  }

  end(failure: StreamFailure): void {
    this.#stop();
    deferTask(() => this.#isClosed || this.#watched.handler.onEnded(failure));
  }

  #stop(): void {
    this.#isOver = true;
    this.#cancelTimer();
    this.#onEnd();
  }

  #deliver(): void {
    const { isAhead, position, query } = this.#watched;
    const { changes: all, start } = this.#history;
    if (isBefore(position, start) || (isAhead && !this.#hasBegun)) {
      if (isBefore(position, start)) this.#watched.position = start;
      const gap = { group: 0, reason: this.#hasBegun ? 'overflow' : 'compacted' } as const;
      if (query.currentValues) this.#sendValues(gap);
      else this.#send([], gap);
      this.wake();
      return;
    }
    if (query.currentValues && !this.#hasBegun && !hasAllValues(query.positions)) {
      this.#sendValues(undefined);
      return;
    }
    const unseen = all.filter((change) => !isBefore(change, position));
    const changes = unseen.filter(({ key }) => isIn(query, Buffer.from(key).toString()));
    const last = unseen.at(-1);
    if (last !== undefined) this.#watched.position = after(last);
    if (changes.length === 0 && this.#hasBegun) return;
    const events = changes.map((change) => ({
      ...change,
      value: query.keysOnly ? change.value.subarray(0, 0) : change.value,
      previousValue: query.previousValues && !query.keysOnly ? change.previousValue : undefined,
    }));
    this.#send(events, undefined);
  }

  #sendValues(gap: WatchPart['gap']): void {
    const { position, values } = this.#watched.current();
    this.#watched.position = position;
    this.#send([], gap, 'begin');
    if (values.length > 0) this.#send(values, undefined, 'values');
    this.#send([], undefined, 'complete');
  }

  #send(changes: readonly Change[], gap: WatchPart['gap'], phase: WatchPhase = 'changes'): void {
    const { handler, position, query } = this.#watched;
    const marker = query.clusterId ? [] : [clusterMarker(CLUSTER_ID)];
    this.#hasBegun = true;
    const isComplete = phase === 'complete' || phase === 'changes';
    const progress = query.currentValues ? [valuesPosition(isComplete)] : [];
    const positions = [{ ...position, group: 0 }, ...progress, ...marker];
    handler.onPart({ changes, positions, gap, ...(query.currentValues && { phase }) });
  }
}

function after({ revision, ordinal }: ChangePosition): ChangePosition {
  return { revision, ordinal: ordinal + 1 };
}

function isBefore(one: ChangePosition, other: ChangePosition): boolean {
  if (one.revision !== other.revision) return one.revision < other.revision;
  return one.ordinal < other.ordinal;
}

function isIn({ end = '', isKey = false, prefix, start = '' }: WatchQuery, key: string): boolean {
  if (isKey) return key === prefix;
  const isAfterEnd = end !== '' && Buffer.compare(Buffer.from(key), Buffer.from(end)) >= 0;
  const isBeforeStart = Buffer.compare(Buffer.from(key), Buffer.from(start)) < 0;
  return key.startsWith(prefix) && !isAfterEnd && !isBeforeStart;
}
