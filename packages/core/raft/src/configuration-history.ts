import { assert } from './errors.js';
import type { Configuration, ConfigurationCodec, LogIndex } from './types.js';

/** A configuration and the index of the entry (or snapshot) it came with. */
interface ConfigurationAt {
  readonly index: LogIndex;
  readonly configuration: Configuration;
}

/**
 * Tracks the configuration in effect at every in-memory log index: the one before the first
 * in-memory entry, plus one per later configuration entry. This lets truncation revert a
 * configuration and lets a snapshot record the right one. Its size is bounded by the entries in
 * memory.
 */
export class ConfigurationHistory {
  readonly #codec: ConfigurationCodec;
  /** Ascending by index, never empty. */
  #items: ConfigurationAt[];

  constructor(codec: ConfigurationCodec, index: LogIndex, configuration: Configuration) {
    this.#codec = codec;
    this.#items = [{ index, configuration }];
  }

  get latest(): ConfigurationAt {
    const latest = this.#items[this.#items.length - 1];
    assert(latest !== undefined, 'configuration history is empty');
    return latest;
  }

  /** The configuration in effect at `index`, which must not precede the in-memory log. */
  at(index: LogIndex): ConfigurationAt {
    for (let i = this.#items.length - 1; i >= 0; i -= 1) {
      const item = this.#items[i];
      if (item !== undefined && item.index <= index) return item;
    }
    assert(false, 'no configuration at or below this index');
  }

  /** Whether `test` holds for the configuration in effect at `index` or for any later one. */
  someFrom(index: LogIndex, test: (configuration: Configuration) => boolean): boolean {
    for (let i = this.#items.length - 1; i >= 0; i -= 1) {
      const item = this.#items[i];
      if (item === undefined) continue;
      if (test(item.configuration)) return true;
      if (item.index <= index) return false;
    }
    return false;
  }

  push(index: LogIndex, data: Uint8Array): void {
    const configuration = this.#codec.decode(data);
    assert(index > this.latest.index, 'configuration entries out of order');
    this.#items.push({ index, configuration });
  }

  truncateFrom(index: LogIndex): void {
    while (this.#items.length > 1 && this.latest.index >= index) this.#items.pop();
  }

  /** Drops configurations that were superseded at or below `baseIndex`. */
  dropBelow(baseIndex: LogIndex): void {
    while (this.#items.length > 1 && (this.#items[1]?.index ?? 0) <= baseIndex) {
      this.#items.shift();
    }
  }

  reset(index: LogIndex, configuration: Configuration): void {
    this.#items = [{ index, configuration }];
  }
}
