/**
 * The loads that a shard's leader knows of. A token is a value of the node's counter. It is valid
 * if its key has been registered ever since, and none of the value's tags was invalidated after it.
 * See docs/internals/caching.md#load-tokens.
 */
import { type Bytes, binaryOfText, detached, isClearedFunction, isFunctionTag } from '@cashe/codec';
import type { LoadMemory, Registration } from '../context/load-memory.js';

/** A key is registered anew when its misses have together named more tags than this. */
const TAGS_PER_KEY_MAX = 1_024;
/** Limits how often a hot key moves to the end of a Set, because each move slows the next. */
const RENEWAL_MS = 1_000;

/** An older clear counts as one of all keys. */
const CLEARS_MAX = 64;

const noHashes: readonly number[] = [];

export class LoadTokens {
  readonly #memory: LoadMemory;
  readonly #loads = new Map<Bytes, Registration>();
  /** The latest clears, oldest first. */
  readonly #clears: { prefix: Bytes; readonly number: number }[] = [];

  constructor(memory: LoadMemory) {
    this.#memory = memory;
  }

  get isEmpty(): boolean {
    return this.#loads.size === 0;
  }

  /** The token of this moment, for any key that is registered. */
  get latest(): number {
    return this.#memory.count;
  }

  /**
   * Registers the key and returns its generation: the same token until the key or one of its tags
   * is voided. Those include the tags of earlier misses, because equal tokens share a load.
   */
  issue(key: Bytes, tags: readonly string[], client: string, nowMs: number): number {
    const memory = this.#memory;
    if ((this.#loads.get(key)?.tags.length ?? 0) > TAGS_PER_KEY_MAX) this.voidKey(key);
    const load = this.#loads.get(key) ?? this.#add(detached(key));
    const knownCount = load.tags.length;
    if (tags.length > 0) load.tags = [...new Set([...load.tags, ...this.#hashesOf(tags)])];
    if (load.generation === 0 || this.#isAnyVoided(load.tags, load.generation)) {
      load.generation = ++memory.count;
    }
    const isRecent = load.holder !== undefined && nowMs - load.askedAtMs < RENEWAL_MS;
    if (!isRecent || load.tags.length > knownCount) memory.charge(load, client, nowMs);
    return load.generation;
  }

  isValid(token: number, key: Bytes, tags: readonly string[]): boolean {
    const load = this.#loads.get(key);
    const isRegistered = load !== undefined && load.number <= token && token <= this.latest;
    if (!isRegistered || this.#isAnyCleared(tags, token)) return false;
    return !this.#isAnyVoided(this.#hashesOf(tags), token);
  }

  /** Ends the generation of a rejected token. A tag that no miss names would void it forever. */
  rejected(token: number, key: Bytes): void {
    const load = this.#loads.get(key);
    if (load?.generation === token) load.generation = 0;
  }

  voidKey(key: Bytes): void {
    const load = this.#loads.get(key);
    if (load !== undefined) this.#memory.end(load);
  }

  voidTag(name: string): void {
    const { history } = this.#memory;
    history.record(history.hashOf(name), ++this.#memory.count);
  }

  voidKeys(matches: (key: Bytes) => boolean): void {
    for (const key of this.#loads.keys()) if (matches(key)) this.voidKey(key);
  }

  /** Also voids the loads that have used a cached function with the prefix. */
  voidPrefix(prefix: Bytes): void {
    this.voidKeys((key) => key.startsWith(prefix));
    if (this.isEmpty) return;
    const clears = this.#clears;
    if (clears.push({ prefix: detached(prefix), number: ++this.#memory.count }) <= CLEARS_MAX)
      return;
    clears.shift();
    clears[0]!.prefix = '';
  }

  #isAnyCleared(tags: readonly string[], token: number): boolean {
    if ((this.#clears.at(-1)?.number ?? 0) <= token) return false;
    const functions = tags.filter(isFunctionTag).map(binaryOfText);
    return this.#clears.some(
      ({ number, prefix }) =>
        number > token && functions.some((tag) => isClearedFunction(tag, prefix)),
    );
  }

  #hashesOf(tags: readonly string[]): number[] {
    return tags.map((tag) => this.#memory.history.hashOf(tag));
  }

  #isAnyVoided(hashes: readonly number[], token: number): boolean {
    return hashes.some((hash) => this.#memory.history.mayBeInvalidatedAfter(hash, token));
  }

  #add(key: Bytes): Registration {
    const number = ++this.#memory.count;
    const load: Registration = {
      key,
      table: this.#loads,
      number,
      generation: number,
      tags: noHashes,
      holder: undefined,
      bytes: 0,
      askedAtMs: 0,
    };
    this.#loads.set(key, load);
    return load;
  }
}
