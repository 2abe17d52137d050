// An application of nested cached functions, which checks every result against a model database.
//
// A function of each level reads a fact of its own, sometimes a fact that is a tag, and results of
// lower levels. Its result lists the versions of all the facts that went into it. An update changes
// facts and sends one invalidation, which never names the outer results.
import type { SeededRandom } from '../../../src/environment/random.js';
import type { Deployment } from './deployment.js';
import type { Instance } from './instance.js';

const LEVELS = [0, 1, 2, 3, 4];
const IDS = [0, 1, 2];
const TAGS = ['table:row:0', 'table:row:1', 'table:other', 'featured'];
const MAX_STALE_MS = 60;
/** Only results with a longer TTL have this stale period, so no run lasts until it begins. */
const STALE_MS = 600_000;
/** A TTL begins when its value is stored, so each level adds the time of a request. */
const STORE_MS = 10;

/** More tags than an entry can have: of one family, and of none. */
const MANY_TAGS = ['table:row:', 'single'].map((prefix) =>
  Array.from({ length: 300 }, (_, at) => `${prefix}${at + 2}`),
);

interface Result {
  /** The version of the code that has computed it. */
  readonly release: string;
  readonly facts: Record<string, number>;
  readonly expiryMs: number;
  readonly computedMs: number;
}

type Place = readonly [level: number, id: number];

interface Recipe {
  readonly inner: readonly Place[];
  readonly tag: string | undefined;
  readonly unreadTags: readonly string[];
}

interface Floor {
  readonly atMs: number;
  readonly version: number;
  readonly cause: string;
  /** This server must see it at once, whatever its scope or bound. */
  readonly writer: number;
}

export class Site {
  readonly violations: string[] = [];
  readonly counts = { updates: 0, nestedHits: 0, coarseHits: 0 };
  readonly #deployment: Deployment;
  readonly #random: SeededRandom;
  readonly #ttlsMs: readonly number[];
  readonly #recipes: Recipe[][];
  readonly #servers;
  readonly #versions = new Map<string, number>();
  readonly #floors = new Map<string, Floor[]>();

  /** Each level gets one of `ttlsMs`, and the lowest gets the first. */
  constructor(deployment: Deployment, ttlsMs: readonly number[]) {
    const random = deployment.simulation.random.fork();
    this.#deployment = deployment;
    this.#random = random;
    this.#ttlsMs = LEVELS.map((level) => (level === 0 ? ttlsMs[0]! : random.pick(ttlsMs)));
    this.#recipes = LEVELS.map((level) => IDS.map((id) => this.#recipeOf(level, id)));
    this.#servers = deployment.instances.map((one, at) => this.#deploy(one, at < 2 ? 'v1' : 'v2'));
  }

  get #nowMs(): number {
    return this.#deployment.simulation.time.nowMs;
  }

  #recipeOf(level: number, id: number): Recipe {
    const random = this.#random;
    const levels =
      level === 0 ? [] : [level - 1, random.below(level)].slice(0, 1 + random.below(2));
    const isCoarse = level === 2 && id === 0;
    return {
      inner: levels.map((lower) => [lower, random.pick(IDS)]),
      tag: isCoarse ? TAGS[0] : random.chance(0.4) ? random.pick(TAGS) : undefined,
      unreadTags: isCoarse ? random.pick(MANY_TAGS) : [],
    };
  }

  #deploy(instance: Instance, release: string) {
    const random = this.#random;
    const boundedLevel = random.chance(0.5) ? random.below(2) : undefined;
    // A call that has failed open stores nothing, so its inner calls may use their bounds.
    const failsOpen = boundedLevel === undefined;
    const call = (level: number, id: number): Promise<Result> => functions[level]!(id);
    const functions = LEVELS.map((level) => {
      const compute = async (id: number): Promise<Result> => {
        return { ...(await this.#compute(instance, level, id, call)), release };
      };
      return instance.cashe.cached(`level${level}`, compute, {
        ttlMs: this.#ttlsMs[level]!,
        staleWhileRevalidateMs: this.#ttlsMs[level]! > STALE_MS ? STALE_MS : undefined,
        timeoutMs: failsOpen && random.chance(0.5) ? 100 : undefined,
        version: release,
        near: level === boundedLevel ? { maxStaleMs: MAX_STALE_MS } : random.chance(0.7),
        storeInBackground: random.chance(0.7),
        lock: random.chance(0.1) ? 'cluster' : undefined,
      });
    });
    return { instance, release, boundedLevel, functions };
  }

  async #compute(
    instance: Instance,
    level: number,
    id: number,
    call: (level: number, id: number) => Promise<Result>,
  ): Promise<Omit<Result, 'release'>> {
    const random = this.#random;
    const { inner, tag, unreadTags } = this.#recipes[level]![id]!;
    const tags = tag === undefined ? [] : [tag];
    const own = [`level${level}(${id})`, ...tags];
    const facts = Object.fromEntries(own.map((fact) => [fact, this.#versions.get(fact) ?? 0]));
    const isEarly = random.chance(0.3);
    if (isEarly) instance.cashe.dependOn(...unreadTags, ...tags);
    const parts = await Promise.all(inner.map((place) => call(...place)));
    await instance.sleep(random.between(0, random.pick([1, 1, 10, 10, 80])));
    if (!isEarly) instance.cashe.dependOn(...unreadTags, ...tags);
    for (const [fact, version] of parts.flatMap((part) => Object.entries(part.facts))) {
      facts[fact] = Math.min(version, facts[fact] ?? Infinity);
    }
    const expiries = [this.#nowMs + this.#ttlsMs[level]!, ...parts.map((part) => part.expiryMs)];
    return { facts, expiryMs: Math.min(...expiries) + STORE_MS, computedMs: this.#nowMs };
  }

  /** Calls one function, or two in a scope, which may have an update between them. */
  request(updates: boolean): Promise<void> {
    const random = this.#random;
    const [server, beganMs] = [random.below(this.#servers.length), this.#nowMs];
    const read = () => this.#read(server, [random.pick(LEVELS), random.pick(IDS)], beganMs);
    if (random.chance(0.7)) return read();
    return this.#servers[server]!.instance.cashe.scope(async () => {
      await read();
      if (updates && random.chance(0.05)) await this.update(server);
      await read();
    });
  }

  async #readAll(server: number): Promise<void> {
    const places = LEVELS.flatMap((level) => IDS.map((id) => [level, id] as const));
    await Promise.all(places.map((place) => this.#read(server, place, this.#nowMs)));
  }

  /** Reads all results while an invalidation has reached some shards, but not this node's. */
  async updateUnevenly(endpoint: string): Promise<void> {
    const [reader, writer] = [0, 1 + this.#random.below(2)];
    await this.#readAll(reader);
    const release = this.#servers[writer]!.instance.holdRequestsTo(endpoint);
    const updates = [this.update(writer), this.update(writer)];
    await this.#deployment.sleep(20);
    await this.#readAll(reader);
    release();
    await Promise.all(updates);
    await this.#readAll(reader);
  }

  async #read(server: number, [level, id]: Place, beganMs: number): Promise<void> {
    const { boundedLevel, functions, instance, release } = this.#servers[server]!;
    const callMs = this.#nowMs;
    const result = await functions[level]!(id);
    const sinceMs = beganMs - (level === boundedLevel ? MAX_STALE_MS : 0);
    const call = `${instance.name} called level${level}(${id}) from ${beganMs} to ${this.#nowMs}`;
    const problems = this.#outdatedIn(result, ({ atMs, writer }) =>
      writer === server ? atMs <= callMs : atMs < sinceMs,
    );
    if (result.release !== release) problems.push(`a result of ${result.release}`);
    // A call that shares a running load gets the inner results that the load has read.
    const isHit = result.computedMs + STORE_MS < beganMs;
    if (isHit && result.expiryMs < beganMs)
      problems.push(`a part that expired at ${result.expiryMs}`);
    for (const problem of problems) {
      this.violations.push(`${call} and got ${problem}; computed at ${result.computedMs}`);
    }
    if (isHit && level > 1) this.counts.nestedHits += 1;
    if (isHit && this.#recipes[level]![id]!.unreadTags.length > 0) this.counts.coarseHits += 1;
  }

  #outdatedIn({ facts }: Result, isKnown: (floor: Floor) => boolean): string[] {
    return Object.entries(facts).flatMap(([fact, version]) => {
      const floor = this.#floors.get(fact)?.find((one) => isKnown(one) && one.version > version);
      return floor ? [`${fact} from before ${floor.cause} at ${floor.atMs}`] : [];
    });
  }

  async update(server: number = this.#random.below(this.#servers.length)): Promise<void> {
    const random = this.#random;
    const { functions, instance } = this.#servers[server]!;
    const [level, id, tag] = [random.pick([0, 0, ...LEVELS]), random.pick(IDS), random.pick(TAGS)];
    const tags = TAGS.filter((one) => one === tag || random.chance(0.3));
    const factOf = (one: number): string => `level${level}(${one})`;
    const ways = [
      ['invalidate', [factOf(id)], () => functions[level]!.invalidate(id)],
      ['invalidateAll', IDS.map(factOf), () => functions[level]!.invalidateAll()],
      ['invalidateTag', [tag], () => instance.cashe.invalidateTag(tag)],
      ['invalidateTags', tags, () => instance.cashe.invalidateTags(['unused', ...tags])],
    ] as const;
    const [way, facts, invalidate] = random.pick([ways[0], ...ways]);
    const changes = facts.map((fact) => [fact, (this.#versions.get(fact) ?? 0) + 1] as const);
    for (const [fact, version] of changes) this.#versions.set(fact, version);
    const cause = `${way} by ${instance.name}, sent at ${this.#nowMs} and acknowledged`;
    await invalidate();
    for (const [fact, version] of changes) {
      const floor = { atMs: this.#nowMs, version, cause, writer: server };
      this.#floors.set(fact, [...(this.#floors.get(fact) ?? []), floor]);
    }
    this.counts.updates += 1;
  }
}
