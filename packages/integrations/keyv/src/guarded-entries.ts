/**
 * The reads and writes of a store, which keep a load from outlasting a deletion of its key.
 * See docs/internals/caching.md#keyv.
 */
import type { Cashe, CasheError } from '@cashe/client';
import { contentOf, isEmpty, unexpired } from './entries.js';
import type { Guard } from './key-loads.js';
import type { Settings } from './options.js';
import { digestOf, RecentLoads } from './recent-loads.js';

/** `failOpen: false` overrides a shared client's, which would turn an outage into misses. */
const readText = { failOpen: false, as: 'string' } as const;
const OUTAGE_CODES: readonly string[] = ['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'RESOURCE_EXHAUSTED'];

/** Where an entry is in the cluster. */
interface Place {
  readonly key: string;
  /** A key that is never set, but deleted with the entry. Its generation shows deletions. */
  readonly witness: string;
}

interface Write extends Place {
  readonly value: string;
  readonly ttlMs: number | undefined;
}

/** Both keys begin with the namespace's prefix, so `clear` and permissions cover both. */
export function placeOf(prefix: string, name: string): Place {
  return { key: prefix + name, witness: `${prefix}<deleted>${digestOf(String(name))}` };
}

export class GuardedEntries {
  readonly #recent: RecentLoads | undefined;
  readonly #skipsFillsInOutage: boolean;
  /** The fills in flight that no later `set` of this store has superseded, by key. */
  readonly #fills = new Map<string, Write>();

  constructor({ loadMsMax, skipFillsInOutage }: Settings) {
    this.#recent = loadMsMax > 0 ? new RecentLoads(loadMsMax) : undefined;
    this.#skipsFillsInOutage = skipFillsInOutage;
  }

  async get(client: Cashe, { key, witness }: Place): Promise<string | undefined> {
    if (this.#recent === undefined) return unexpired(await client.get(key, readText));
    try {
      const { entry, loadToken } = await client.getForLoad(key, readText);
      const value = unexpired(entry?.value);
      if (value === undefined || isEmpty(value)) {
        const generation = await generationOf(client, witness);
        this.#recent.missed(key, { loadToken, revision: entry?.revision, generation });
      }
      return value;
    } catch (error) {
      // cache-manager takes a failure for a miss, and loads the value.
      this.#recent.missed(key, {});
      throw error;
    }
  }

  /** Returns whether the value was stored, or the outage's error if it has skipped a fill. */
  async set(client: Cashe, write: Write): Promise<boolean | CasheError> {
    const { key, value, ttlMs } = write;
    const guard = this.#recent?.of(key)?.guardFor(digestOf(contentOf(value)), performance.now());
    this.#fills.delete(key);
    // An entry without a TTL may be the only copy of its data, so it is never dropped.
    if (guard === undefined || ttlMs === undefined) {
      await client.set(key, value, { ttlMs });
      return true;
    }
    this.#fills.set(key, write);
    try {
      return (
        (await setIfUnchanged(client, write, guard)) || (await this.#retry(client, write, guard))
      );
    } catch (error) {
      const isOutage = OUTAGE_CODES.includes((error as CasheError).code);
      if (isOutage && this.#skipsFillsInOutage) return error as CasheError;
      throw error;
    } finally {
      if (this.#fills.get(key) === write) this.#fills.delete(key);
    }
  }

  /** Decides on a `set` whose key has changed since the miss. Only a deletion drops it. */
  async #retry(client: Cashe, write: Write, guard: Guard): Promise<boolean> {
    const { key, witness } = write;
    const { entry, loadToken } = await client.getForLoad(key, readText);
    const hasWitnessChanged = async (): Promise<boolean> =>
      guard.generation === undefined || guard.generation !== (await generationOf(client, witness));
    // This shows the deletions of programs that do not know the witness, such as `cashe del`.
    const hasVanished = entry === undefined && guard.loadToken !== undefined && guard.isOnlyMiss;
    const isDeleted = hasVanished || (await hasWitnessChanged());
    if (this.#fills.get(key) !== write) return !isDeleted;
    const isEqual = entry !== undefined && contentOf(entry.value) === contentOf(write.value);
    if (isDeleted && !isEqual) {
      // This may be an update, which must not leave an older value behind.
      if (entry !== undefined) await client.delete(key, { ifRevision: entry.revision });
      return false;
    }
    // If this fails, a later write has replaced the value.
    const isStored = await setIfUnchanged(client, write, { loadToken, revision: entry?.revision });
    // A deletion reaches the witness later than the key if they are in different shards.
    if (!isStored || isEqual || !(await hasWitnessChanged())) return true;
    await client.delete(key);
    return false;
  }
}

async function generationOf(client: Cashe, witness: string): Promise<string | undefined> {
  return (await client.getForLoad(witness, readText)).generation;
}

async function setIfUnchanged(
  client: Cashe,
  { key, value, ttlMs }: Write,
  { loadToken, revision }: Guard,
): Promise<boolean> {
  if (revision === undefined) return client.setLoaded(key, value, loadToken, { ttlMs });
  return (await client.set(key, value, { ttlMs, ifRevision: revision })).applied;
}
