/**
 * Generates the next client op. All clients contend on a few keys, which rotate every few seconds.
 */
import type { SeededRandom } from '@cashe/simulator';
import type { Call } from '../check/recorder.js';

/**
 * The workload switches to new keys this often, so that each key's history stays short enough to
 * check.
 */
const epochMs = 4_000;
const plainKeys = 8;
const ttlKeys = 4;
const ttlMsMin = 50;
const ttlMsMax = 1_500;
const manyMax = 5;

export type Plan =
  | { readonly kind: 'one'; readonly call: Call }
  /** A multi-key call: ops of one kind on distinct keys. */
  | { readonly kind: 'many'; readonly calls: readonly Call[] };

/** Generates a unique value for every set in a run. */
export class ValueNames {
  #count = 0;

  next(client: string): string {
    this.#count += 1;
    return `${client}.${this.#count}`;
  }
}

export interface Planner {
  readonly client: string;
  readonly random: SeededRandom;
  readonly values: ValueNames;
  /** Whether to generate multi-key calls, which only SDK clients use. */
  readonly hasMany: boolean;
}

export function nextPlan(planner: Planner, nowMs: number): Plan {
  const { random, hasMany } = planner;
  if (!hasMany || random.chance(0.9)) return { kind: 'one', call: oneCall(planner, nowMs) };
  const kind = random.pick(['set', 'get', 'delete'] as const);
  const keys = new Set<string>();
  const count = 2 + random.below(manyMax - 1);
  while (keys.size < count) keys.add(plainKey(random, epochOf(nowMs)));
  return { kind: 'many', calls: [...keys].map((key) => callOf(planner, kind, key)) };
}

/** A read of one of the keys that are currently being written. */
export function probeOf({ client, random }: Planner, nowMs: number): Call {
  return { client, kind: 'get', key: plainKey(random, epochOf(nowMs)) };
}

function oneCall(planner: Planner, nowMs: number): Call {
  const { random } = planner;
  const epoch = epochOf(nowMs);
  // Sometimes read a key from the previous key set, to expose writes that take effect late.
  if (random.chance(0.05) && epoch > 0) {
    return callOf(planner, 'get', anyKey(random, epoch - 1));
  }
  return callOf(planner, kindOf(random), anyKey(random, epoch));
}

function kindOf(random: SeededRandom): Call['kind'] {
  if (random.chance(0.5)) return random.chance(0.85) ? 'get' : 'has';
  return random.chance(0.8) ? 'set' : 'delete';
}

function callOf({ client, random, values }: Planner, kind: Call['kind'], key: string): Call {
  if (kind !== 'set') return { client, kind, key };
  const value = values.next(client);
  const hasTtl = key.startsWith('leased') && random.chance(0.7);
  if (!hasTtl) return { client, kind, key, value };
  return { client, kind, key, value, ttlMs: Math.round(random.between(ttlMsMin, ttlMsMax)) };
}

function anyKey(random: SeededRandom, epoch: number): string {
  if (random.chance(0.8)) return plainKey(random, epoch);
  return `leased-${epoch}-${random.below(ttlKeys)}`;
}

function plainKey(random: SeededRandom, epoch: number): string {
  return `plain-${epoch}-${random.below(plainKeys)}`;
}

export function epochOf(nowMs: number): number {
  return Math.floor(nowMs / epochMs);
}
