/**
 * The caches that the engine benchmark compares. Each method prepares its calls untimed and returns
 * the function to measure. Keys are 10 bytes and values 64 bytes.
 */
import {
  type DecodedOp,
  decodeOps,
  deriveLimits,
  initialSettings,
  OpsEncoder,
  openPolicy,
  opFor,
} from '@cashe/codec';
import { createStore, decodeForApply, encodeEntry, type StateMachine } from '@cashe/store';
import { LRUCache } from 'lru-cache';

export const subjectNames = ['cashe', 'lru-cache'] as const;
export type SubjectName = (typeof subjectNames)[number];

export interface Subject {
  /** Prepares sets of the keys with these numbers. */
  sets(keys: readonly number[]): () => void;
  /** Prepares gets of these keys. The returned function reports the number of hits. */
  gets(keys: readonly number[]): () => number;
}

const VALUE_BYTES = 64;
const KEY_DIGITS = 9;
const tag = new Uint8Array(8).fill(7);
const limits = deriveLimits(1024 * 1024);
export function createSubject(name: SubjectName, capacity: number): Subject {
  return name === 'cashe' ? new CasheSubject(capacity) : new LruCacheSubject(capacity);
}

/**
 * Cashe's state machine. Each batch of sets is applied as a log entry, so the measurement includes
 * write deduplication and updating the state digest.
 */
export class CasheSubject implements Subject {
  readonly machine: StateMachine;
  readonly #session: number;
  #sequence = 0;

  constructor(entriesMax: number) {
    this.machine = createStore({
      groupId: 0,
      groupCount: 1,
      hashSeed: 99,
      settings: { ...initialSettings, entriesMax, bytesMax: Number.MAX_SAFE_INTEGER },
      nodes: [],
      access: openPolicy,
    });
    const control = { kind: 'openSession', owner: 'bench' } as const;
    this.machine.apply(
      1,
      encodeEntry({ header: { ...emptyHeader, control }, batches: [] }),
      undefined,
    );
    this.#session = 1;
  }

  sets(keys: readonly number[]): () => void {
    const encoder = new OpsEncoder();
    for (const key of keys) encoder.add(opFor.set(keyOf(key), contentOf(key)));
    this.#sequence += 1;
    const envelope = {
      session: this.#session,
      sequence: this.#sequence,
      firstOutstanding: this.#sequence,
      crc: 0,
      principal: 'bench',
      opCount: keys.length,
      rejections: [],
    };
    const header = { ...emptyHeader, envelopes: [envelope] };
    const data = encodeEntry({ header, batches: [encoder.finish(tag)] });
    const decoded = decodeForApply(data);
    return () => void this.machine.apply(this.machine.appliedIndex + 1, data, decoded);
  }

  gets(keys: readonly number[]): () => number {
    const encoder = new OpsEncoder();
    for (const key of keys) encoder.add(opFor.get(keyOf(key)));
    const decoded = decodeOps(encoder.finish(undefined), { kind: 'read', limits });
    if (decoded.kind === 'rejected') throw new Error(decoded.message);
    const ops = decoded.ops as readonly DecodedOp[];
    return () => {
      let found = 0;
      let prefetched = 0;
      for (let at = 0; at < ops.length; at++) {
        if (at === prefetched) prefetched = this.machine.prefetch(ops, at);
        if (this.machine.read(ops[at]!, 0).value.length > 0) found += 1;
      }
      return found;
    };
  }
}

class LruCacheSubject implements Subject {
  readonly #cache: LRUCache<string, Uint8Array>;

  constructor(max: number) {
    this.#cache = new LRUCache({ max });
  }

  sets(keys: readonly number[]): () => void {
    const names = keys.map(keyOf);
    const values = keys.map(contentOf);
    return () => {
      for (let at = 0; at < names.length; at++) this.#cache.set(names[at]!, values[at]!);
    };
  }

  gets(keys: readonly number[]): () => number {
    const names = keys.map(keyOf);
    return () => {
      let found = 0;
      for (const name of names) if ((this.#cache.get(name)?.length ?? 0) > 0) found += 1;
      return found;
    };
  }
}

const emptyHeader = {
  formatVersion: 1,
  clusterTimeMs: 0,
  restartLeases: false,
  envelopes: [],
  recencyHints: [],
  digest: undefined,
  control: undefined,
};

function keyOf(key: number): string {
  return `k${String(key).padStart(KEY_DIGITS, '0')}`;
}

function contentOf(key: number): Uint8Array {
  return new Uint8Array(VALUE_BYTES).fill(key);
}
