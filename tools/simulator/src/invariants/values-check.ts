/**
 * Checks the copy that a watch with current values builds. At the marker, each key must have a
 * state that it had at some time since the values began.
 */
import type { WatchPart } from '@cashe/codec';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';

export class ValuesCheck {
  isComplete = false;
  readonly #world: World;
  readonly #name: string;
  readonly #keys: readonly string[];
  /** The revision of each existing key. */
  readonly #copy = new Map<string, number>();
  #begunIndex = 0;

  constructor(world: World, name: string, key: string | undefined) {
    this.#world = world;
    this.#name = name;
    const all = Array.from({ length: world.swarm.keyCount }, (_, at) => `k${at}`);
    this.#keys = key === undefined ? all : [key];
  }

  /** `index` is `Groups.overall.index` when the node sent the response. */
  take({ changes, phase }: WatchPart, index: number): void {
    if (phase === 'begin') {
      this.#copy.clear();
      this.#begunIndex = index;
      this.isComplete = false;
    }
    for (const { key, kind, revision } of phase === 'values' ? changes : []) {
      const name = new TextDecoder().decode(key);
      if (kind === 'set') this.#copy.set(name, revision);
      else this.#copy.delete(name);
    }
    if (phase !== 'complete') return;
    this.isComplete = true;
    this.#world.trace(() => `${this.#name} has all values: ${this.#copy.size}`);
    for (const key of this.#keys) this.#check(key, index);
  }

  #check(key: string, index: number): void {
    const revision = this.#copy.get(key);
    const states = this.#world.groups.overall.timeline.states(key, this.#begunIndex, index);
    // A key with a TTL may expire before the log records it.
    const isTrue = states.some((state) =>
      revision === undefined ? state?.expireAtMs !== 0 : state?.revision === revision,
    );
    if (isTrue) return;
    const had = states.map((state) => state?.revision ?? 'none').join();
    const text = `${this.#name} has revision ${revision} of ${key} at the marker, not ${had}`;
    throw new SimulationFailure('safety', text);
  }
}
