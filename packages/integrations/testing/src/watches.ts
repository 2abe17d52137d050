/** Watches for the in-memory cluster, fed by the state machine's change events. */
import type { LinkFailure, WatchConnector, WatchHandler, WatchStream } from '@cashe/client/core';
import type { Change, ChangePosition, WatchQuery } from '@cashe/codec';
import type { StateMachine } from '@cashe/store';
import { deferTask } from './clock.js';

/** The number of changes retained for resuming a watch. Tests rarely make more. */
const CHANGES_MAX = 10_000;

export class TestWatches implements WatchConnector {
  readonly #store: StateMachine;
  readonly #changes: Change[] = [];
  readonly #open: Set<TestWatch> = new Set();
  /** Set while the cluster is stopped; new watches fail with it. */
  #failure: LinkFailure | undefined;

  constructor(store: StateMachine) {
    this.#store = store;
    store.watchChanges({
      wants: () => 'withPrevious',
      changed: (change) => {
        this.#changes.push(change);
        if (this.#changes.length > CHANGES_MAX) this.#changes.shift();
        for (const watch of this.#open) watch.wake();
      },
    });
  }

  open(_address: () => string, query: WatchQuery, handler: WatchHandler): WatchStream {
    const { revision } = this.#store.stats();
    const given = query.positions.find(({ group }) => group === 0);
    const position = given ?? { revision: revision + 1, ordinal: 0 };
    const watch = new TestWatch({ query, handler, position }, this.#changes, () => {
      this.#open.delete(watch);
    });
    this.#open.add(watch);
    watch.wake();
    if (this.#failure !== undefined) watch.end(this.#failure);
    return watch;
  }

  /** Fails all current and new watches with `failure`, until it is called with undefined. */
  setFailure(failure: LinkFailure | undefined): void {
    this.#failure = failure;
    if (failure !== undefined) for (const watch of [...this.#open]) watch.end(failure);
  }
}

interface Watched {
  readonly query: WatchQuery;
  readonly handler: WatchHandler;
  position: ChangePosition;
}

class TestWatch implements WatchStream {
  readonly #watched: Watched;
  readonly #changes: readonly Change[];
  readonly #onEnd: () => void;
  #isWoken = false;
  #isPaused = false;
  #isOver = false;
  #hasBegun = false;

  constructor(watched: Watched, changes: readonly Change[], onEnd: () => void) {
    this.#watched = watched;
    this.#changes = changes;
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
    this.#isOver = true;
    this.#onEnd();
  }

  end(failure: LinkFailure): void {
    this.close();
    deferTask(() => this.#watched.handler.onEnded(failure));
  }

  #deliver(): void {
    const { handler, position, query } = this.#watched;
    const changes = this.#changes.filter((change) => {
      return !isBefore(change, position) && isIn(query, Buffer.from(change.key).toString());
    });
    const last = changes.at(-1);
    if (last === undefined && this.#hasBegun) return;
    this.#hasBegun = true;
    if (last !== undefined) {
      this.#watched.position = { revision: last.revision, ordinal: last.ordinal + 1 };
    }
    const events = changes.map((change) => ({
      ...change,
      value: query.keysOnly ? change.value.subarray(0, 0) : change.value,
      previousValue: query.previousValues && !query.keysOnly ? change.previousValue : undefined,
    }));
    const positions = [{ group: 0, ...this.#watched.position }];
    handler.onPart({ changes: events, positions, gap: undefined });
  }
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
