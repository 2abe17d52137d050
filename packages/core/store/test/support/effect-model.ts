import {
  type Bytes,
  COMPACT_MARK,
  type CollectionType,
  databaseOfStored,
  storedKeyOf,
} from '@cashe/codec';
import { described, effectFor } from './effects.js';
import { collectionTypes, randomPair } from './elements.js';
import { MapModel } from './map-model.js';
import type { seeded } from './random.js';

interface Value {
  readonly type: string;
  text: Bytes;
  readonly elements: MapModel;
  expireAtMs: number;
  tags?: readonly string[];
  isDeclaredLock?: boolean;
}

const KEYS = [0, 1, 15].flatMap((database) =>
  ['a', 'b', 'c', 'd', '', '\xf0\xff', 'k'.repeat(16_384)].map((key) => storedKeyOf(database, key)),
);

/** A keyspace without eviction, which generates random effects that are valid for its state. */
export class EffectModel {
  readonly #values = new Map<Bytes, Value>();
  readonly #random: ReturnType<typeof seeded>;
  readonly #hasLocks: boolean;
  #nowMs = 0;
  /** How often a flush has left a lock. */
  keptLocks = 0;

  constructor(random: ReturnType<typeof seeded>, hasLocks = false) {
    this.#random = random;
    this.#hasLocks = hasLocks;
  }

  advance(nowMs: number): void {
    this.#nowMs = nowMs;
    for (const [key, { expireAtMs }] of this.#values) {
      if (expireAtMs > 0 && expireAtMs <= nowMs) this.#values.delete(key);
    }
  }

  contents(): Record<Bytes, string> {
    const entries = [...this.#values].map(([key, { elements, expireAtMs, tags, text, type }]) => {
      return [
        key,
        described(type, expireAtMs, type === 'string' ? [text] : elements.entries.flat(), tags),
      ];
    });
    return Object.fromEntries(entries);
  }

  /** Makes a random change, and returns its effects. */
  change(): Bytes[] {
    return Array.from({ length: 1 + this.#random(3) }, () => this.#step()).flat();
  }

  #step(): Bytes[] {
    const random = this.#random;
    const key = KEYS[random(KEYS.length)]!;
    const old = this.#values.get(key);
    const ttlMs = random(4) === 0 ? 1 + random(200) : 0;
    const expireAtMs = ttlMs && this.#nowMs + ttlMs;
    const text = 'v'.repeat(random(20));
    const choice = random(100);
    if (this.#hasLocks && choice >= 85) {
      const isImplied = random(3) === 0;
      const lock = { type: 'string', text, elements: new MapModel(), isDeclaredLock: !isImplied };
      this.#values.set(key, { ...lock, expireAtMs: this.#nowMs + 200 });
      return [effectFor.lock(key, text, 200, isImplied)];
    }
    if (old === undefined || choice < 4) {
      const type = random(3) === 0 ? 'string' : collectionTypes[random(5)]!;
      this.#values.set(key, { type, text, elements: new MapModel(), expireAtMs });
      if (type === 'string') return [effectFor.put(key, text, ttlMs)];
      const mark = random(3) === 0 ? '' : COMPACT_MARK;
      return [effectFor.create(key, type, ttlMs, mark), ...this.#edit(key)];
    }
    if (choice < 6 || (this.#hasLocks && choice >= 80)) {
      const [database, keepsLocks] = [databaseOfStored(key), this.#hasLocks && random(4) > 0];
      for (const one of KEYS.filter((stored) => databaseOfStored(stored) === database)) {
        if (keepsLocks && database === 0 && this.#values.get(one)?.isDeclaredLock) this.keptLocks++;
        else this.#values.delete(one);
      }
      return [effectFor.flush(database, keepsLocks)];
    }
    if (choice < 10) {
      this.#values.delete(key);
      return [effectFor.delete(key)];
    }
    if (choice < 20) {
      old.expireAtMs = expireAtMs;
      old.isDeclaredLock &&= ttlMs > 0;
      return [effectFor.expire(key, ttlMs)];
    }
    if (choice < 30) {
      const to = KEYS.filter((one) => one !== key)[random(KEYS.length - 1)]!;
      this.#values.set(to, {
        ...old,
        elements: new MapModel(old.elements.entries),
        isDeclaredLock: false,
      });
      return [effectFor.copy(key, to)];
    }
    old.isDeclaredLock = false;
    if (choice < 38) {
      old.tags = ['x', 'größe', 'z'].filter(() => random(2) === 0);
      return [effectFor.tag(key, old.tags)];
    }
    if (old.type !== 'string') return this.#edit(key);
    if (choice < 60) {
      old.text = text;
      return [effectFor.update(key, text)];
    }
    const offset = random(30);
    old.text = `${old.text.slice(0, offset).padEnd(offset, '\0')}xy${old.text.slice(offset + 2)}`;
    return [effectFor.patch(key, offset, 'xy')];
  }

  #edit(key: Bytes): Bytes[] {
    const random = this.#random;
    const { elements, type } = this.#values.get(key)!;
    return Array.from({ length: 1 + random(random(3) === 0 ? 80 : 4) }, () => {
      const size = elements.entries.length;
      if (random(8) === 0) {
        const start = random(size);
        const end = Math.min(size, start + random(random(10) === 0 ? size : 3));
        elements.deleteRange(start, end);
        return effectFor.deleteElements(key, start, end);
      }
      const [fresh, value] = randomPair(random, type as CollectionType);
      const element = (random(4) === 0 && elements.entries[random(size)]?.[0]) || fresh;
      elements.put(element, value);
      return effectFor.putElement(key, element, value);
    });
  }
}
