// An application whose cached functions take leases, and which checks every result that it reads.
import { LEASE_WAIT_MS } from '@cashe/codec';
import type { SeededRandom } from '../../../src/environment/random.js';
import type { Deployment } from './deployment.js';
import type { Instance } from './instance.js';

const ROW_COUNT = 2;
/** Some of these pages are in the last slots that leave a shard. */
const TITLES = Array.from({ length: 24 }, (_, at) => `title ${at}`);
const LEASED = { near: { lease: true } };
/** A lease on a slow clock, counted on the simulation's. */
export const LEASE_MS_MAX: number = 1.05 * LEASE_WAIT_MS;

type Functions = ReturnType<LeasedSite['define']>;

export class LeasedSite {
  readonly violations: string[] = [];
  readonly counts = { reads: 0, leasedHits: 0 };
  /** While set, the cluster is healthy, so only leases can delay a call. */
  checksDelays = false;
  losesResponses = false;
  readonly #deployment: Deployment;
  readonly #random: SeededRandom;
  readonly #functions = new Map<Instance, Functions>();
  /** The version of each row in the database, and the least version that a call may return. */
  readonly #stored = new Array<number>(ROW_COUNT).fill(0);
  readonly #promised = new Array<number>(ROW_COUNT).fill(0);
  /** Likewise for a note, whose key is deleted instead of invalidated. */
  readonly #note = { stored: 0, promised: 0 };
  #isOpen = true;

  constructor(deployment: Deployment, random: SeededRandom) {
    this.#deployment = deployment;
    this.#random = random;
  }

  get #nowMs(): number {
    return this.#deployment.simulation.time.nowMs;
  }

  define(instance: Instance) {
    const { cashe } = instance;
    const select = async (id: number): Promise<number> => {
      const version = this.#stored[id]!;
      await instance.sleep(this.#random.pick([0, 0, 5, 30]));
      return version;
    };
    const row = cashe.cached('row', select, LEASED);
    const page = cashe.cached('page', (id: number, _title: string) => row(id), LEASED);
    const note = cashe.cached('note', () => this.#note.stored, LEASED);
    const functions = { row, page, note };
    this.#functions.set(instance, functions);
    return functions;
  }

  /** The first instance only updates rows. Resolves after `close`, when all calls have ended. */
  serve(): Promise<unknown> {
    const repeat = async (instance: Instance, gapMs: number, call: () => Promise<void>) => {
      while (this.#isOpen) {
        await instance.sleep(this.#random.between(0, gapMs));
        if (this.#isOpen) await call().catch((error) => this.violations.push(`${error}`));
      }
    };
    return Promise.all(
      [...this.#functions].slice(1).flatMap(([instance, own]) => [
        // A call that misses waits for the cluster, so one reader of each row keeps hitting.
        ...this.#stored.map((_, id) =>
          repeat(instance, 30, () => this.#readRow(instance, own, id)),
        ),
        ...this.#stored.map((_, id) =>
          repeat(instance, 60, () => this.#readPage(instance, id, instance.name)),
        ),
        ...TITLES.map((title, at) =>
          repeat(instance, 300, () => this.#readPage(instance, at % ROW_COUNT, title)),
        ),
        repeat(instance, 200, () => this.#readNote(instance, own)),
        repeat(instance, 1_500, () => this.update(instance)),
      ]),
    );
  }

  close(): void {
    this.#isOpen = false;
  }

  async #check(what: string, least: number, read: () => Promise<number>): Promise<void> {
    const beganMs = this.#nowMs;
    const version = await read();
    this.counts.reads += 1;
    if (this.#nowMs === beganMs) this.counts.leasedHits += 1;
    if (version < least) this.violations.push(`${beganMs} ms: ${what} ${version}, not ${least}`);
  }

  /** The second call often finds a result that is not stored yet. */
  async #readRow({ name }: Instance, { row }: Functions, id: number): Promise<void> {
    const read = () => this.#check(`${name} read row ${id} as`, this.#promised[id]!, () => row(id));
    await read();
    await read();
  }

  #readPage(instance: Instance, id: number, title: string): Promise<void> {
    const { page } = this.#functions.get(instance)!;
    return this.#check(`${instance.name} read page ${id} as`, this.#promised[id]!, () =>
      page(id, title),
    );
  }

  #readNote({ name }: Instance, { note }: Functions): Promise<void> {
    return this.#check(`${name} read the note as`, this.#note.promised, note);
  }

  /** Changes a row, and invalidates it in one of the ways that wait for leases. */
  async update(instance: Instance): Promise<void> {
    const { cashe } = instance;
    const { note, row } = this.#functions.get(instance)!;
    const id = this.#random.below(ROW_COUNT);
    const way = this.#random.pick([
      'one',
      'one',
      'evicted',
      'evicted',
      'all',
      'all',
      'clear',
      'note',
    ]);
    if (way === 'note') return this.#deleteNote(instance, note);
    if (way === 'evicted') {
      // No key may have the tag any more, so that the invalidation adds nothing to the feed.
      await cashe.deleteMany(await this.#keysOf(instance, id));
    }
    const version = ++this.#stored[id]!;
    const [beganMs, checksDelays] = [this.#nowMs, this.checksDelays && instance.name === 'c0'];
    // The response is lost after the commit, so that the retry gets the cached result.
    if (this.losesResponses && this.#random.chance(0.3)) {
      this.#deployment.simulation.time.after(0.1, () => instance.hangUp(10));
    }
    const invalidated = (async () => {
      if (way === 'all') await row.invalidateAll();
      else if (way !== 'clear') await row.invalidate(id);
      else await cashe.clear({ prefix: 'row:' });
      this.#promised[id] = Math.max(this.#promised[id]!, version);
      return this.#nowMs - beganMs;
    })();
    // In the call order, this write follows both a clear and an invalidation of the row.
    const write = () => cashe.set('row:other', '', { tags: [row.tagOf(id)] });
    const writtenMs = checksDelays ? write().then(() => this.#nowMs - beganMs) : 0;
    const built = this.#buildPages(instance, id, invalidated);
    const [waitedMs, otherMs] = await Promise.all([invalidated, writtenMs, built]);
    if (!checksDelays || !this.checksDelays) return;
    if (otherMs > 100) this.violations.push(`${beganMs} ms: a write waited for ${otherMs} ms`);
    if (waitedMs > LEASE_MS_MAX + 100) {
      this.violations.push(`${beganMs} ms: an invalidation waited for ${waitedMs} ms`);
    }
  }

  /** The holders that lag behind load new pages while the invalidation waits for them. */
  async #buildPages(writer: Instance, id: number, invalidated: Promise<unknown>): Promise<void> {
    const lagging = [...this.#functions.keys()].filter(
      ({ leaseDelay }) => leaseDelay && leaseDelay.group === undefined,
    );
    const title = `${this.#nowMs}`;
    if (lagging.length === 0) return;
    await this.#deployment.sleep(20);
    await Promise.all([invalidated, ...lagging.map((one) => this.#readPage(one, id, title))]);
    await this.#readPage(writer, id, title);
  }

  async #keysOf({ cashe }: Instance, id: number): Promise<string[]> {
    const keys = ['row:other'];
    for (const prefix of [`row:(${id})`, `page:(${id},`]) {
      for await (const { key } of cashe.scan({ prefix })) keys.push(key);
    }
    return keys;
  }

  async #deleteNote({ cashe }: Instance, note: Functions['note']): Promise<void> {
    const { key } = await note.explain();
    const version = ++this.#note.stored;
    await cashe.delete(key);
    this.#deployment.simulation.time.after(LEASE_MS_MAX, () => {
      this.#note.promised = Math.max(this.#note.promised, version);
    });
  }
}
