/**
 * Retries the invalidations that have failed in an outage, for as long as the process runs. The
 * cluster keeps its data through the outage, so it would otherwise serve the old values afterwards.
 *
 * The client retries every second. Its later calls wait for a resend, which a shard that is down
 * would block. The client therefore first reads from every shard, and resends only if all these
 * reads succeed.
 */
import { HIDDEN_TAG, wildcardsOf } from '@cashe/codec/api';
import { CasheError, type Time } from '@cashe/engine/api';

const RESEND_MS = 1_000;

export function hasCode(error: unknown, ...codes: CasheError['code'][]): boolean {
  return error instanceof CasheError && codes.includes(error.code);
}

export function isOutage(error: unknown): boolean {
  return hasCode(error, 'UNAVAILABLE', 'DEADLINE_EXCEEDED', 'UNKNOWN_OUTCOME');
}

export class UnsentInvalidations {
  readonly #time: Pick<Time, 'after' | 'skippingMs'>;
  readonly #tagsMax: number;
  readonly #send: (tags: readonly string[]) => Promise<void>;
  /** The sequence number of each tag's latest failure. A resend covers only earlier failures. */
  #failures = new Map<string, number>();
  #failureCount = 0;
  #reached = new Set<string>();
  #sending: Promise<void> | undefined;
  #cancelTimer: (() => void) | undefined;
  #isClosed = false;

  constructor(
    time: Pick<Time, 'after' | 'skippingMs'>,
    tagsMax: number,
    send: (tags: readonly string[]) => Promise<void>,
  ) {
    this.#time = time;
    this.#tagsMax = tagsMax;
    this.#send = send;
  }

  get tags(): string[] {
    return [...this.#failures.keys()];
  }

  /**
   * The tags and wildcard tags that the resend will invalidate, if there are any. A resend replaces
   * the set, so a read that overlaps it can still use the one from its start.
   */
  get reached(): ReadonlySet<string> | undefined {
    return this.#reached.size === 0 ? undefined : this.#reached;
  }

  /** Queues tags for a resend. Returns false if the queue is closed, or cannot hold them all. */
  add(tags: Iterable<string>): boolean {
    if (this.#isClosed) return false;
    this.#failureCount += 1;
    this.#schedule();
    let hasRoom = true;
    for (const tag of tags) {
      if (this.#failures.size >= this.#tagsMax && !this.#failures.has(tag)) hasRoom = false;
      else this.#note(tag, this.#failureCount);
    }
    return hasRoom;
  }

  #note(tag: string, failureCount: number): void {
    this.#failures.set(tag, failureCount);
    for (const one of [tag, HIDDEN_TAG, ...wildcardsOf(tag)]) this.#reached.add(one);
  }

  /** Waits for the resend in flight, and sends what is left. */
  async flush(): Promise<void> {
    await this.#sending?.catch(() => {});
    if (this.#failures.size === 0) return;
    this.#sending ??= this.#resend(this.tags, this.#failureCount).finally(() => {
      this.#sending = undefined;
      if (this.#failures.size > 0) this.#schedule();
    });
    await this.#sending;
  }

  async #resend(tags: readonly string[], failureCount: number): Promise<void> {
    await this.#sendPermitted(tags).catch((error: unknown) => {
      if (hasCode(error, 'CLOSED')) this.close();
      throw error;
    });
    const later = [...this.#failures].filter(([, count]) => count > failureCount);
    this.#failures = new Map();
    this.#reached = new Set();
    for (const [tag, count] of later) this.#note(tag, count);
  }

  /** A tag that the client may not invalidate must not hold up the others. */
  async #sendPermitted(tags: readonly string[]): Promise<void> {
    try {
      await this.#send(tags);
    } catch (error) {
      if (!hasCode(error, 'PERMISSION_DENIED')) throw error;
      if (tags.length === 1) return;
      await this.#sendPermitted(tags.slice(0, tags.length >> 1));
      await this.#sendPermitted(tags.slice(tags.length >> 1));
    }
  }

  #schedule(): void {
    if (this.#isClosed) return;
    // The first failure was reported to its caller, and a further one sets this timer again.
    this.#cancelTimer ??= this.#time.after(
      Math.max(RESEND_MS, this.#time.skippingMs?.() ?? 0),
      () => {
        this.#cancelTimer = undefined;
        this.flush().catch(() => {});
      },
    );
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelTimer?.();
  }
}
