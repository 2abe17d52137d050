// An application that caches a model database, and checks every value that it reads.
//
// A value is a row's version. `row:N` is loaded from the database, and `page:N` from the cached
// row. `stock:N` is never loaded: one writer at a time sets it, so it must behave as a register.
import { AsyncResource } from 'node:async_hooks';
import { CasheError, type Namespace } from '@cashe/client';
import type { SeededRandom } from '../../../src/environment/random.js';
import type { Deployment } from './deployment.js';
import type { Instance } from './instance.js';
import { flushes, invalidations } from './invalidations.js';

const IDS = ['0', '1', '2', '3', '4', '5'];
const MAX_STALE_MS = 60;
const NEAR = { remote: false, near: true, bounded: { maxStaleMs: MAX_STALE_MS } } as const;

type Mode = keyof typeof NEAR;
type Table = 'row' | 'page' | 'stock';

/** From this time on, the key's earlier versions are outdated. */
interface Floor {
  readonly atMs: number;
  readonly version: number;
  readonly cause: string;
  /** This instance must see it at once, whatever its scope or bound. */
  readonly writer?: Instance | undefined;
}

interface Request {
  readonly instance: Instance;
  readonly mode: Mode;
  readonly scopeMs?: number;
}

export class Shop {
  readonly violations: string[] = [];
  readonly counts = { reads: 0, updates: 0, failures: 0, refreshes: 0 };
  readonly #deployment: Deployment;
  readonly #random: SeededRandom;
  readonly #versions = new Map<string, number>();
  readonly #floors = new Map<string, Floor[]>();
  /** The keys with a `set` that may still apply, and so bring back its version. */
  readonly #setting = new Set<string>();
  readonly #namespaces = new Map<string, Namespace<number>>();
  /** Like a promise queue, it runs a loader's reads outside of the loader's context. */
  readonly #queue = new AsyncResource('queue');

  constructor(deployment: Deployment) {
    this.#deployment = deployment;
    this.#random = deployment.simulation.random.fork();
  }

  get #nowMs(): number {
    return this.#deployment.simulation.time.nowMs;
  }

  localHits(mode: Mode): number {
    const own = [...this.#namespaces].filter(([name]) => name.startsWith(mode));
    return own.reduce((sum, [, namespace]) => sum + namespace.stats().localHits, 0);
  }

  /** Resolves when the instance's last calls have settled. */
  async serve(instance: Instance, isOpen: () => boolean): Promise<void> {
    const repeat = async (gapMs: number, run: () => Promise<unknown>): Promise<void> => {
      const running: Promise<unknown>[] = [];
      while (isOpen()) {
        running.push(run().catch((error: unknown) => this.#failed(error)));
        await Promise.race([running.at(-1), instance.sleep(10 * gapMs)]);
        await instance.sleep(this.#random.between(0, gapMs));
      }
      await Promise.all(running);
    };
    await Promise.all([
      ...[10, 20, 30].map((gapMs) => repeat(gapMs, () => this.#request(instance))),
      repeat(80, () => this.#update(instance)),
      repeat(160, () => this.#restock(instance)),
    ]);
  }

  #failed(error: unknown): void {
    const isOutage = error instanceof CasheError && /DEADLINE|UNAVAILABLE/.test(error.code);
    if (isOutage) this.counts.failures += 1;
    else this.violations.push(String(error));
  }

  #request(instance: Instance): Promise<void> {
    const random = this.#random;
    const mode = random.pick<Mode>(['remote', 'near', 'near', 'bounded']);
    if (random.chance(0.7)) return this.#read({ instance, mode });
    const request = { instance, mode, scopeMs: this.#nowMs };
    return instance.cashe.scope(async () => {
      await Promise.all([this.#read(request), this.#read(request)]);
      const id = random.pick(IDS);
      await (random.chance(0.05) ? this.#update(instance, id) : instance.sleep(random.below(10)));
      await this.#read(request, id);
    });
  }

  async #read(request: Request, id = this.#random.pick(IDS)): Promise<void> {
    const random = this.#random;
    const table = random.pick<Table>(['row', 'row', 'page', 'stock']);
    const ids = random.chance(0.7) ? [id] : IDS.filter((one) => one === id || random.chance(0.4));
    const floors = ids.map((one) => this.#floorFor(request, `${table}:${one}`));
    const { instance, mode, scopeMs } = request;
    const call = `${mode} read by ${instance.name} at ${this.#nowMs} (scope: ${scopeMs})`;
    const loads = table !== 'stock' && random.chance(0.8);
    const versions = await (loads
      ? this.#getOrSet(request, table, ids)
      : this.#namespace(request, table).getMany(ids));
    for (const [at, version] of versions.entries()) {
      const [key, floor] = [`${table}:${ids[at]}`, floors[at]];
      if (version === undefined && loads) this.violations.push(`${call} has not loaded ${key}`);
      if (version === undefined) continue;
      this.counts.reads += 1;
      if (table === 'stock') this.#raise(key, version, 'a read');
      if (floor === undefined || version >= floor.version) continue;
      const since = `${floor.version} since ${floor.cause} at ${floor.atMs}`;
      this.violations.push(`${call} got ${version} for ${key}, which is ${since}`);
    }
  }

  async #getOrSet(request: Request, table: Table, ids: string[]): Promise<(number | undefined)[]> {
    const random = this.#random;
    const namespace = this.#namespace(request, table);
    let [isOver, hasLoaded] = [false, false];
    const load = async (missing: string[]): Promise<(number | undefined)[]> => {
      if (hasLoaded) this.violations.push(`a call for ${table} ${ids} ran its loader again`);
      hasLoaded = true;
      const readRows = () => this.#getOrSet(request, 'row', missing);
      const versions =
        table === 'page'
          ? await (random.chance(0.3) ? this.#queue.runInAsyncScope(readRows) : readRows())
          : missing.map((id) => this.#versions.get(`row:${id}`) ?? 0);
      await request.instance.sleep(random.between(0, random.pick([1, 10, 10, 120])));
      if (isOver) this.counts.refreshes += 1;
      return versions;
    };
    const loadMany = async (missing: string[]) =>
      new Map((await load(missing)).map((version, at) => [missing[at]!, version]));
    const options = {
      ttlMs: random.pick([30, 60_000, 60_000]),
      storeInBackground: random.chance(0.3),
      ...(random.chance(0.3) && { failOpen: true, timeoutMs: 200, loadTimeoutMs: 20_000 }),
    };
    const lock = random.chance(0.2) ? 'cluster' : undefined;
    const late = random.chance(0.3) && { tagsOfValue: (_: number, id: string) => [id, 'all'] };
    const single = { ...options, lock, ...(late || { tags: [...ids, 'all'] }) } as const;
    const many = { ...options, ...(late || { tagsOf: (id: string) => [id, 'all'] }) };
    const versions =
      ids.length > 1
        ? await namespace.getOrSetMany(ids, loadMany, many)
        : [await namespace.getOrSet(ids[0]!, async () => (await load(ids))[0], single)];
    isOver = true;
    return versions;
  }

  /** Changes a row, and invalidates what was built from it from the inside out. */
  async #update(instance: Instance, id = this.#random.pick(IDS)): Promise<void> {
    const random = this.#random;
    const ids = random.chance(0.08) ? IDS : [id];
    if (ids.some((one) => this.#setting.has(`row:${one}`))) return;
    const overwrites = ids !== IDS && random.chance(0.15);
    const versions = ids.map((one) => this.#nextVersion(`row:${one}`));
    for (const table of ['row', 'page']) {
      const cause = await (overwrites && table === 'row'
        ? this.#set(instance, `row:${id}`, versions[0]!)
        : this.#invalidate(instance, table, ids));
      // A bound also covers the client's own writes of keys that it cannot know.
      const writer = cause.includes('does not list') ? undefined : instance;
      for (const [at, one] of ids.entries()) {
        this.#raise(`${table}:${one}`, versions[at]!, cause, writer);
      }
      // Another process may get the next request at once.
      const next = random.pick(this.#deployment.instances);
      const read = (): Promise<void> => this.#read({ instance: next, mode: 'near' }, id);
      next.cashe.scope(read).catch((error) => this.#failed(error));
    }
    this.counts.updates += 1;
  }

  async #invalidate({ cashe }: Instance, table: string, ids: string[]): Promise<string> {
    const wide = {
      ...flushes,
      'a shared tag': () => cashe.invalidateTag(`${table}:all`),
      'a clear of the table': () => cashe.clear({ prefix: `${table}:` }),
    };
    const ways: typeof invalidations = ids.length > 1 ? wide : invalidations;
    const [cause, invalidate] = this.#random.pick(Object.entries(ways));
    await invalidate(cashe, `${table}:${ids[0]}`);
    return cause;
  }

  async #restock(instance: Instance): Promise<void> {
    const id = this.#random.pick(IDS);
    await instance.cashe.touch(`row:${id}`, { ttlMs: this.#random.pick([20, 5_000, 60_000]) });
    const key = `stock:${id}`;
    if (this.#setting.has(key)) return;
    const version = this.#nextVersion(key);
    this.#raise(key, version, await this.#set(instance, key, version), instance);
  }

  async #set({ cashe }: Instance, key: string, version: number): Promise<string> {
    const isSpan = key.startsWith('stock') && this.#random.chance(0.5);
    this.#setting.add(key);
    if (isSpan) await cashe.commands.execute(['mset', key, version, 'a', 0, 'b', 0, 'c', 0]);
    else await cashe.set(key, `${version}`, { tags: [key, 'row:all'] });
    this.#setting.delete(key);
    return isSpan ? 'MSET' : 'set';
  }

  #nextVersion(key: string): number {
    const version = (this.#versions.get(key) ?? 0) + 1;
    this.#versions.set(key, version);
    return version;
  }

  #raise(key: string, version: number, cause: string, writer?: Instance): void {
    const floors = this.#floors.get(key) ?? [];
    this.#floors.set(key, floors);
    if (version < (floors.at(-1)?.version ?? 0)) return;
    floors.push({ atMs: this.#nowMs, version, cause, writer });
  }

  #floorFor({ instance, mode, scopeMs = Infinity }: Request, key: string): Floor | undefined {
    const sinceMs = { remote: Infinity, near: scopeMs, bounded: this.#nowMs - MAX_STALE_MS }[mode];
    const floors = this.#floors.get(key);
    return floors?.findLast(({ atMs, writer }) => atMs < sinceMs || writer === instance);
  }

  #namespace({ instance, mode }: Request, table: Table): Namespace<number> {
    const name = `${mode} ${table} ${instance.name}`;
    const namespace =
      this.#namespaces.get(name) ??
      instance.cashe.namespace<number>(table, {
        near: NEAR[mode],
        ttlMs: 60_000,
        staleWhileRevalidateMs: 10_000,
        onRefreshError: (error) => this.#failed(error),
      });
    this.#namespaces.set(name, namespace);
    return namespace;
  }
}
