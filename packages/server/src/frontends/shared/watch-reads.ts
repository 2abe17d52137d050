/** Reads the current values for all watches of a node, a few pages at a time. */
import type { Op, Origin, ReadResult } from '@cashe/codec';
import { realClock } from '@cashe/frontend/system';
import type { ProxySessions } from './proxy-sessions.js';

/**
 * A page counts against the output budget only once it has been read. This limit bounds the memory
 * until then, and keeps a crowd of new watchers from delaying other reads.
 */
const READS_MAX = 16;
/** Short, because the watch holds back its changes and heartbeats during a read. */
const READ_MS_MAX = 4_000;

export class WatchReads {
  readonly #sessions: Pick<ProxySessions, 'run'>;
  /** In order of arrival. Each watch has at most one read. */
  readonly #waiting = new Set<() => Promise<void>>();
  #running = 0;

  constructor(sessions: Pick<ProxySessions, 'run'>) {
    this.#sessions = sessions;
  }

  /** `done` must not throw. Returns a function that withdraws the read unless it has started. */
  read(origin: Origin, op: Op, done: (result: ReadResult | Error) => void): () => void {
    const read = (): Promise<void> => this.#run(origin, op).then(done, done);
    this.#waiting.add(read);
    this.#startWaiting();
    return () => this.#waiting.delete(read);
  }

  #startWaiting(): void {
    for (const read of this.#waiting) {
      if (this.#running >= READS_MAX) return;
      this.#waiting.delete(read);
      this.#running += 1;
      void read().finally(() => {
        this.#running -= 1;
        this.#startWaiting();
      });
    }
  }

  async #run(origin: Origin, op: Op): Promise<ReadResult> {
    const deadlineMs = realClock.nowMs() + READ_MS_MAX;
    const options = { deadlineMs, isStale: false, onCancelled: () => undefined };
    const [settled] = await this.#sessions.run(origin, [op], options);
    if (settled?.kind === 'read') return settled.result;
    throw settled?.kind === 'failed' ? settled.error : new Error('a read got no result');
  }
}
