/**
 * Makes connections take turns with large commands. If all were read at once, together they would
 * exceed the quota for buffered input, and most would fail just before they are complete.
 */
import { BATCH_BYTES_TARGET, transferMs } from '@cashe/codec';

/** If no turn ends for this long, beyond the time to receive it, nobody waits for it any more. */
const STALL_MS = 2000;

interface Reader {
  /** Called when the connection may be able to go on reading. */
  resume(): void;
}

export class LargeInputs {
  readonly #bytesMax: () => number;
  /** The bytes reserved for each connection with a large input, oldest first. */
  readonly #reserved = new Map<Reader, number>();
  readonly #waiting = new Set<Reader>();
  #total = 0;
  #stallTimer: NodeJS.Timeout | undefined;
  #isStalled = false;

  constructor(bytesMax: () => number) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Records that the connection's input is going to have `bytes`. Returns false if it must wait
   * before it reads more. The oldest never waits, so growing inputs cannot block each other.
   */
  reserve(reader: Reader, bytes: number): boolean {
    if (bytes <= BATCH_BYTES_TARGET) {
      if (this.#reserved.size > 0) this.release(reader);
      return true;
    }
    const before = this.#reserved.get(reader) ?? 0;
    this.#reserved.set(reader, before);
    const fits = bytes <= before || this.#total + bytes - before <= this.#bytesMax();
    if (!fits && !this.#isStalled && this.#reserved.keys().next().value !== reader) {
      this.#waiting.add(reader);
      const waitMs = STALL_MS + transferMs(this.#total);
      this.#stallTimer ??= setTimeout(() => this.#wake(true), waitMs).unref();
      return false;
    }
    this.#waiting.delete(reader);
    this.#reserved.set(reader, bytes);
    this.#total += bytes - before;
    return true;
  }

  release(reader: Reader): void {
    const bytes = this.#reserved.get(reader);
    if (bytes === undefined) return;
    this.#reserved.delete(reader);
    this.#waiting.delete(reader);
    this.#total -= bytes;
    this.#wake(false);
  }

  #wake(isStalled: boolean): void {
    clearTimeout(this.#stallTimer);
    this.#stallTimer = undefined;
    this.#isStalled = isStalled;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const reader of waiting) queueMicrotask(() => reader.resume());
  }
}
