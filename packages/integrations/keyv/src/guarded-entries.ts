/** The reads and writes of a store with `loadTokens`. See docs/internals/caching.md#keyv. */
import type { Cashe, CasheError } from '@cashe/client';
import { contentOf, isEmpty, unexpired } from './entries.js';
import type { KeyLoads } from './key-loads.js';
import { digestOf, RecentLoads } from './recent-loads.js';

/** Keeps a large `getMany` within the client's queue. */
const READS_MAX = 1_000;
const readText = { failOpen: false, as: 'string' } as const;
const OUTAGE_CODES: readonly string[] = ['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'RESOURCE_EXHAUSTED'];

const warnings = {
  CASHE_KEYV_NO_TOKENS:
    'the Keyv store caches no loads, because the cluster issues no load tokens: upgrade all nodes',
  CASHE_KEYV_LOADS_DIFFER:
    'a Keyv entry stays uncached, because its loads overlap and return different values: ' +
    'leave timestamps out of cached values, or pass fillsOnly if you never update a key with set',
} as const;

interface Write {
  readonly key: string;
  readonly value: string;
  readonly ttlMs: number | undefined;
}

export class GuardedEntries {
  readonly #recent: RecentLoads;
  readonly #fillsOnly: boolean;
  readonly #skipsFillsInOutage: boolean;
  readonly #warned = new Set<string>();

  constructor(loadMsMax: number, fillsOnly: boolean, skipsFillsInOutage: boolean) {
    this.#recent = new RecentLoads(loadMsMax);
    this.#fillsOnly = fillsOnly;
    this.#skipsFillsInOutage = skipsFillsInOutage;
  }

  async get(client: Cashe, key: string): Promise<string | undefined> {
    const { entry, loadToken } = await client.getForLoad(key, readText).catch((error: unknown) => {
      // cache-manager takes a failure for a miss, and loads the value.
      this.#recent.missed(key, undefined);
      throw error;
    });
    const value = unexpired(entry?.value);
    const guard = entry?.revision ?? loadToken;
    if (guard === undefined) this.#warnOnce('CASHE_KEYV_NO_TOKENS');
    if (value === undefined || isEmpty(value)) this.#recent.missed(key, guard);
    const loads = entry && this.#recent.of(key);
    if (loads !== undefined) loads.deletedFor = undefined;
    return value;
  }

  async getMany(client: Cashe, keys: readonly string[]): Promise<(string | undefined)[]> {
    const values: (string | undefined)[] = [];
    for (let at = 0; at < keys.length; at += READS_MAX) {
      const reads = keys.slice(at, at + READS_MAX).map((key) => this.get(client, key));
      values.push(...(await Promise.all(reads)));
    }
    return values;
  }

  /** Returns the outage's error if it has skipped a fill. */
  async set(client: Cashe, write: Write): Promise<CasheError | undefined> {
    const loads = this.#recent.of(write.key);
    if (loads?.expectsSet) {
      const filled = this.#fill(client, write, loads).then(() => undefined);
      return this.#skipsFillsInOutage ? filled.catch(ifOutage) : filled;
    }
    if (loads !== undefined || this.#recent.isIncomplete) {
      // With more sets than misses, one was an update, and this one may be the load that it passed.
      if ((await renewIfEqual(client, write)) !== 'equal') await client.delete(write.key);
    } else {
      await client.set(write.key, write.value, { ttlMs: write.ttlMs });
    }
    return undefined;
  }

  async #fill(client: Cashe, write: Write, loads: KeyLoads): Promise<void> {
    const { key, value, ttlMs } = write;
    const content = digestOf(contentOf(value));
    const guard = loads.guardFor(content);
    const isStored =
      typeof guard === 'number'
        ? (await client.set(key, value, { ttlMs, ifRevision: guard })).applied
        : await client.setLoaded(key, value, guard, { ttlMs });
    loads.settled(isStored);
    if (isStored || this.#fillsOnly) return;
    if (loads.neverAgrees) this.#warnOnce('CASHE_KEYV_LOADS_DIFFER');
    // This may be an update, so it must remove an older value and void the loads of one. It voids
    // them once per value, or the loads of a busy key would reject each other forever.
    const found = await renewIfEqual(client, write);
    if (found === 'equal' || (found === 'absent' && loads.deletedFor === content)) return;
    await client.delete(key);
    loads.deletedFor = content;
  }

  #warnOnce(code: keyof typeof warnings): void {
    if (!this.#warned.has(code)) process.emitWarning(warnings[code], { code });
    this.#warned.add(code);
  }
}

function ifOutage(error: unknown): CasheError {
  if (OUTAGE_CODES.includes((error as CasheError).code)) return error as CasheError;
  throw error;
}

/** Compares the stored value with the write's, and gives an equal one the write's expiry. */
async function renewIfEqual(
  client: Cashe,
  { key, value, ttlMs }: Write,
): Promise<'absent' | 'equal' | 'different'> {
  const stored = await client.getEntry(key, readText);
  if (stored === undefined) return 'absent';
  if (contentOf(stored.value) !== contentOf(value)) return 'different';
  // If this fails, a later write has replaced the value.
  await client.set(key, value, { ttlMs, ifRevision: stored.revision });
  return 'equal';
}
