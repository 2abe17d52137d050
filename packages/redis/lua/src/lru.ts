/** A map by digest that evicts its least recently used scripts beyond a count and a total size. */
import type { Bytes } from '@cashe/codec';

export class ScriptLru<Entry extends { readonly digest: Bytes; readonly bytes: number }> {
  readonly #entries = new Map<Bytes, Entry>();
  readonly #countMax: number;
  readonly #bytesMax: number;
  #bytes = 0;
  #newest: Entry | undefined;

  constructor(countMax: number, bytesMax: number) {
    this.#countMax = countMax;
    this.#bytesMax = bytesMax;
  }

  has(digest: Bytes): boolean {
    return this.#entries.has(digest);
  }

  use(digest: Bytes): Entry | undefined {
    const entry = this.#entries.get(digest);
    if (entry === undefined || entry === this.#newest) return entry;
    this.#entries.delete(digest);
    // Key by the entry's own digest: the caller's may be a slice that keeps a request in memory.
    this.#entries.set(entry.digest, entry);
    this.#newest = entry;
    return entry;
  }

  /** Adds a new entry, and returns those that it evicts. It never evicts the new one. */
  add(entry: Entry): Entry[] {
    const evicted: Entry[] = [];
    for (const old of this.#entries.values()) {
      if (this.#entries.size < this.#countMax && this.#bytes + entry.bytes <= this.#bytesMax) break;
      this.#entries.delete(old.digest);
      this.#bytes -= old.bytes;
      evicted.push(old);
    }
    this.#entries.set(entry.digest, entry);
    this.#bytes += entry.bytes;
    this.#newest = entry;
    return evicted;
  }

  delete(digest: Bytes): Entry | undefined {
    const entry = this.#entries.get(digest);
    this.#entries.delete(digest);
    this.#bytes -= entry?.bytes ?? 0;
    return entry;
  }

  clear(): void {
    this.#entries.clear();
    this.#bytes = 0;
  }
}
