/**
 * Keeps finished calls out of V8's old generation, where they make major GCs long.
 *
 * A Map whose keys come and go is rehashed all the time. Each discarded table still refers to its
 * entries, and the next table is allocated in the same generation. So once a Map is old, every
 * minor GC promotes the entries of all its discarded tables, and whatever they refer to. A copy of
 * the Map starts in the young generation again.
 *
 * To check a new path, run a node with `--trace-gc-nvp` under concurrent calls, and divide the sum
 * of `promoted` by the number of calls. A unary call should stay below 500 bytes.
 */
import type { Http2Session } from 'node:http2';

/** A larger Map is copied less often, so that the cost per entry stays constant. */
const SETS_PER_COPY_MIN = 128;

/** A Map for short-lived entries. Do not add entries while you iterate over it. */
export class YoungMap<Key, Value> {
  #map = new Map<Key, Value>();
  #setsLeft = SETS_PER_COPY_MIN;

  get size(): number {
    return this.#map.size;
  }

  get(key: Key): Value | undefined {
    return this.#map.get(key);
  }

  has(key: Key): boolean {
    return this.#map.has(key);
  }

  set(key: Key, value: Value): void {
    if (--this.#setsLeft === 0) {
      this.#map = new Map(this.#map);
      this.#setsLeft = Math.max(SETS_PER_COPY_MIN, this.#map.size);
    }
    this.#map.set(key, value);
  }

  delete(key: Key): boolean {
    return this.#map.delete(key);
  }

  keys(): Iterable<Key> {
    return this.#map.keys();
  }

  values(): Iterable<Value> {
    return this.#map.values();
  }

  forEach(visit: (value: Value) => void): void {
    this.#map.forEach(visit);
  }
}

/** Later versions may use methods of Map that YoungMap lacks. */
const NODE_MAJOR_MAX = 26;

/** Replaces Node.js's Map of a new session's streams. Returns false if that is not possible. */
export function keepStreamsYoung(session: Http2Session): boolean {
  if (Number.parseInt(process.versions.node, 10) > NODE_MAJOR_MAX) return false;
  const key = Object.getOwnPropertySymbols(session).find((one) => one.description === 'state');
  const state: { streams?: { readonly size: number } } | undefined =
    key && Reflect.get(session, key);
  if (state?.streams?.size !== 0) return false;
  state.streams = new YoungMap();
  return true;
}
