import {
  type Bytes,
  bytesOfBinary,
  databaseOfStored,
  EffectKind,
  type EffectList,
  KEEPS_LOCKS,
  type NewEffect,
  type TagEdit,
  tagsOfEffect,
  wildcardsOf,
} from '@cashe/codec';
import type { Engine } from './engine/engine.js';
import { Counter, NONE } from './engine/records.js';

interface Metadata {
  readonly revision: number;
  readonly version: number;
  readonly tags: readonly string[];
}

const missing: Metadata = { revision: 0, version: 0, tags: [] };

/**
 * The revisions, versions and tags that keys will have after a round's effects so far. Commands
 * never need them, so their overlay does not keep them. The key-value ops of a mixed batch return
 * and compare them, so they are derived from the effects for those.
 */
export class RoundMetadata {
  readonly #engine: Engine;
  readonly #nowMs: number;
  readonly #written: Map<Bytes, Metadata> = new Map();
  /** The written keys that have had each tag since its last invalidation. */
  readonly #keysByTag: Map<string, Set<Bytes>> = new Map();
  readonly #flushed: Set<number> = new Set();
  readonly #invalidTags: Set<string> = new Set();
  #areLocksFlushed = false;
  #changeCount = 0;

  constructor(engine: Engine, nowMs: number) {
    this.#engine = engine;
    this.#nowMs = nowMs;
  }

  get revision(): number {
    return this.#engine.revision + this.#changeCount;
  }

  /** Takes in the changes that were added to the list since the last call. None is encoded yet. */
  follow(changes: readonly EffectList[]): void {
    while (this.#changeCount < changes.length) {
      for (const effect of changes[this.#changeCount++]!) this.#apply(effect);
    }
  }

  of(key: Bytes): Metadata {
    return this.#written.get(key) ?? this.#stored(key);
  }

  /** What invalidating the tag would do now. */
  invalidationOf(tag: string): TagEdit {
    const wildcards = wildcardsOf(tag);
    const writtenKeys = [tag, ...wildcards].flatMap((name) => this.#writtenWith(name));
    return { kind: 'invalidate', tag, wildcards, writtenKeys };
  }

  /** The keys that the round has changed, and that now have the tag. */
  #writtenWith(tag: string): Bytes[] {
    return [...(this.#keysByTag.get(tag) ?? [])].filter((key) => this.of(key).tags.includes(tag));
  }

  #stored(key: Bytes): Metadata {
    const engine = this.#engine;
    const record = engine.storedBinary(key);
    if (record === NONE || engine.isExpired(record, this.#nowMs)) return missing;
    const isFlushed = this.#flushed.has(databaseOfStored(key));
    if (isFlushed && (this.#areLocksFlushed || !engine.isKeptLock(record))) return missing;
    const tags = engine.tags.namesOf(record);
    if (tags.some((tag) => this.#invalidTags.has(tag))) return missing;
    const revision = engine.records.counter(record, Counter.revision);
    return { revision, version: engine.records.counter(record, Counter.version), tags };
  }

  #apply(effect: NewEffect): void {
    const { kind } = effect;
    const { argument, key, value } = effect.strings;
    switch (kind) {
      case EffectKind.PUT:
      case EffectKind.CREATE:
        this.#write(key, missing.tags);
        break;
      case EffectKind.UPDATE:
      case EffectKind.PATCH:
      case EffectKind.PUT_ELEMENT:
      case EffectKind.DELETE_ELEMENTS:
        this.#write(key, undefined);
        break;
      case EffectKind.TAG:
        this.#write(key, tagsIn(value));
        break;
      case EffectKind.COPY:
        this.#write(argument, this.of(key).tags);
        break;
      case EffectKind.EXPIRE:
        this.#set(key, this.of(key));
        break;
      case EffectKind.DELETE:
        this.#set(key, missing);
        break;
      case EffectKind.FLUSH:
        this.#flush(effect.first, effect.second === KEEPS_LOCKS);
        break;
      case EffectKind.INVALIDATE_TAG:
        this.#invalidate(tagsIn(value)[0]!);
        break;
      default:
        kind satisfies typeof EffectKind.LIBRARIES;
    }
  }

  #flush(database: number, keepsLocks: boolean): void {
    this.#flushed.add(database);
    this.#areLocksFlushed ||= database === 0 && !keepsLocks;
    for (const [key, { revision }] of this.#written) {
      if (databaseOfStored(key) !== database) continue;
      // A key that has only got a new TTL may still be a stored lock.
      if (revision > 0 && revision <= this.#engine.revision) this.#written.delete(key);
      else this.#written.set(key, missing);
    }
  }

  #invalidate(tag: string): void {
    const { wildcards, writtenKeys } = this.invalidationOf(tag);
    for (const key of writtenKeys) this.#set(key, missing);
    for (const name of [tag, ...wildcards]) {
      this.#keysByTag.delete(name);
      this.#invalidTags.add(name);
    }
  }

  #write(key: Bytes, tags: readonly string[] | undefined): void {
    const { revision } = this;
    const old = this.of(key);
    const version = old.version + (old.revision === revision ? 0 : 1);
    this.#set(key, { revision, version, tags: tags ?? old.tags });
  }

  #set(key: Bytes, metadata: Metadata): void {
    const isListed = this.#written.get(key)?.tags === metadata.tags;
    this.#written.set(key, metadata);
    for (const tag of isListed ? [] : metadata.tags) {
      this.#keysByTag.set(tag, (this.#keysByTag.get(tag) ?? new Set<Bytes>()).add(key));
    }
  }
}

function tagsIn(value: Bytes): string[] {
  return tagsOfEffect({ bytes: bytesOfBinary(value), valueStart: 0, valueEnd: value.length });
}
