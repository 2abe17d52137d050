/**
 * Makes connections take turns with large commands. If all were read at once, together they would
 * exceed the quota for buffered input, and most would fail just before they are complete.
 */
import { BATCH_BYTES_TARGET, transferMs } from '@cashe/codec';

/** If no turn ends for this long, beyond the time to receive it, twice as much may be read. */
const STALL_MS = 2000;
/**
 * The wait is repeated this often while a turn waits for its commit. The cluster is then what is
 * slow, and reading more inputs would only exhaust the node's memory.
 */
const EXTENSIONS_MAX = 5;

interface Reader {
  readonly hasRequestInFlight: boolean;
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
  #stallCount = 0;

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
    const bytesMax = this.#bytesMax() * 2 ** this.#stallCount;
    const fits = bytes <= before || this.#total + bytes - before <= bytesMax;
    if (!fits && this.#reserved.keys().next().value !== reader) {
      this.#waiting.add(reader);
      if (this.#stallTimer === undefined) this.#awaitStall(EXTENSIONS_MAX);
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

  #awaitStall(extensionsLeft: number): void {
    const check = (): void => {
      const isBusy = [...this.#reserved].some(
        ([one, bytes]) => bytes > 0 && one.hasRequestInFlight,
      );
      if (isBusy && extensionsLeft > 0) this.#awaitStall(extensionsLeft - 1);
      else this.#wake(true);
    };
    this.#stallTimer = setTimeout(check, STALL_MS + transferMs(this.#total)).unref();
  }

  #wake(isStalled: boolean): void {
    clearTimeout(this.#stallTimer);
    this.#stallTimer = undefined;
    this.#stallCount = isStalled ? this.#stallCount + 1 : 0;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const reader of waiting) queueMicrotask(() => reader.resume());
  }
}
