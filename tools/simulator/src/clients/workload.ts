/**
 * A closed-loop random workload: each caller pauses, sends a request and waits for the response.
 */
import { isWrite } from '@cashe/codec';
import { SeededRandom } from '../environment/random.js';
import type { World } from '../run/world.js';
import type { CallKind, CallRecord, CallSpec } from './call-record.js';

/** Number of keys that all callers favor when contention is enabled. */
const HOT_KEYS = 3;

/** The long deadline used for calls that the caller will cancel early. */
const LEFT_DEADLINE_MS = 60_000;

interface WorkloadClient {
  call(
    specs: readonly CallSpec[],
    waitMs: number,
    onDone: (records: readonly CallRecord[]) => void,
    /** Cancel the call after this long. If undefined, wait until the deadline. */
    leavesAfterMs?: number,
  ): void;
}

export class Workload {
  readonly #world: World;
  readonly #random: SeededRandom;
  readonly #client: WorkloadClient;
  /**
   * A separate random generator for choosing op variants, such as `returnPrevious`. Drawing them
   * from the main generator would change the run that each existing seed produces.
   */
  readonly #choices: SeededRandom = new SeededRandom(1);
  /** The last revision that these callers saw for each key. */
  readonly #revisions: Map<string, number> = new Map();
  #isStopped = false;

  constructor(world: World, client: WorkloadClient) {
    this.#world = world;
    this.#random = world.random.fork();
    this.#client = client;
  }

  start(callers: number): void {
    for (let caller = 0; caller < callers; caller += 1) this.#think();
  }

  stop(): void {
    this.#isStopped = true;
  }

  #think(): void {
    const { time, swarm } = this.#world;
    time.after(this.#random.between(0, 2 * swarm.thinkMs), () => {
      if (this.#isStopped) return;
      const { deadlineMinMs, deadlineMaxMs, leaving } = swarm;
      const waitMs = this.#random.between(deadlineMinMs, deadlineMaxMs);
      const done = (records: readonly CallRecord[]): void => {
        for (const { key, revision } of records) this.#revisions.set(key, revision);
        this.#think();
      };
      if (leaving > 0 && this.#random.chance(leaving)) {
        this.#client.call(this.#specs(), LEFT_DEADLINE_MS, done, waitMs);
      } else {
        this.#client.call(this.#specs(), waitMs, done);
      }
    });
  }

  #specs(): readonly CallSpec[] {
    const { keysPerCallMax, stale } = this.#world.swarm;
    const kind = this.#kind();
    const isStale = !isWrite(kind) && this.#random.chance(stale);
    const isMany = kind !== 'has' && keysPerCallMax > 1 && this.#random.chance(0.3);
    const count = isMany ? 1 + this.#random.below(keysPerCallMax) : 1;
    const keys = new Set(Array.from({ length: count }, () => this.#key()));
    return [...keys].map((key) => ({
      kind,
      key,
      isStale,
      ...this.#ttl(kind),
      ...this.#condition(kind, key),
      ...this.#variant(kind),
    }));
  }

  #condition(kind: CallKind, key: string): Pick<CallSpec, 'ifAbsent' | 'ifPresent' | 'ifRevision'> {
    const { conditions } = this.#world.swarm;
    if (kind !== 'set' || conditions === 0 || !this.#random.chance(conditions)) return {};
    const ifRevision = this.#revisions.get(key) ?? 0;
    const isOther = ifRevision === 0 || this.#random.chance(0.3);
    if (!isOther) return { ifRevision };
    return this.#choices.chance(0.3) ? { ifPresent: true } : { ifAbsent: true };
  }

  /** Sometimes picks a variant of the op, such as one that returns the previous value. */
  #variant(kind: CallKind): Pick<CallSpec, 'returnPrevious'> & { readonly kind?: CallKind } {
    if (kind === 'get' || !this.#choices.chance(0.3)) return {};
    if (kind === 'has') return { kind: 'ttl' };
    const returnPrevious = true;
    return kind === 'touch' ? { kind: 'getAndTouch', returnPrevious } : { returnPrevious };
  }

  #kind(): CallKind {
    if (this.#random.chance(this.#world.swarm.writes)) {
      return this.#random.chance(0.8) ? 'set' : this.#random.pick(['delete', 'touch'] as const);
    }
    return this.#random.chance(0.9) ? 'get' : 'has';
  }

  #key(): string {
    const { keyCount, contention } = this.#world.swarm;
    const isHot = this.#random.chance(contention);
    return `k${this.#random.below(isHot ? Math.min(HOT_KEYS, keyCount) : keyCount)}`;
  }

  #ttl(kind: CallKind): Pick<CallSpec, 'ttlMs' | 'keepTtl' | 'noTtl' | 'lock'> {
    const { locks, ttls, ttlsMs } = this.#world.swarm;
    if (kind === 'touch') {
      const noTtl = ttls === 0 || this.#random.chance(0.2);
      return { ttlMs: noTtl ? 0 : this.#random.pick(ttlsMs), keepTtl: false, noTtl };
    }
    if (kind !== 'set' || !this.#random.chance(ttls)) return { ttlMs: 0, keepTtl: false };
    if (this.#random.chance(0.1)) return { ttlMs: 0, keepTtl: false, noTtl: true };
    const keepTtl = this.#random.chance(0.2);
    const lock = !keepTtl && locks > 0 && this.#choices.chance(locks);
    return { ttlMs: keepTtl ? 0 : this.#random.pick(ttlsMs), keepTtl, lock };
  }
}
