/**
 * A node's recent activity: five minutes of statistics, and its notable keys and requests.
 *
 * With a million keys, the estimated size of a prefix that has 5 to 70% of them is accurate to 5%
 * once the scan has seen 20,000 keys (`npx jest key-scan-accuracy`).
 *
 * The scan starts anew when a shard grows or shrinks by a tenth. The op rates of prefixes count a
 * command once per key, and their hit ratios leave out scripts that span shards.
 *
 * The console shows the 20 longest of the last 128 long commands, for five minutes. For a gRPC or
 * REST call, and for a Redis write that got its reply within 100 ms, it may show only the principal
 * instead of the client.
 */

import { type AccessPolicy, type Bytes, binaryOfText } from '@cashe/codec';
import type { Clock, GroupView, Scheduler, TimerHandle } from '@cashe/host';
import type { ActivityPoint } from '@cashe/proto';
import type { Clients } from './clients.js';
import { EvictionWarning } from './eviction-warning.js';
import type { KeyRate } from './hot-keys.js';
import { literalStartOf, type PatternRow } from './key-patterns.js';
import { KeyScan } from './key-scan.js';
import { SCOPES_MAX } from './key-scopes.js';
import type { KeySize, ShardViews } from './largest-keys.js';
import { Traffic } from './traffic.js';

interface ActivityPorts {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly clients: Clients;
  access(): AccessPolicy | undefined;
  random(): number;
  groups(): readonly GroupView[];
  ledShards(): ShardViews;
  warn(message: string): void;
}

interface Counters {
  readonly hits: number;
  readonly misses: number;
  readonly evictions: number;
}

export const HISTORY_SECONDS_MAX = 300;
/** More hot keys are kept than shown, because those that a caller may not read are filtered out. */
const HOT_KEYS_MAX = 128;
/** The scan runs 1 ms in every 200, and only for a minute after a request. */
const WALK_STEP_MS = 1;
const WALK_PAUSE_MS = 200;
const WALK_REST_MS = 3_000;
const WALK_WANTED_MS = 60_000;
/**
 * It runs 1 ms in every 10 for the first half second, and for the whole first pass if the node
 * serves at most 100 ops per second.
 */
const WALK_SHORT_PAUSE_MS = 10;
const FIRST_STEPS = 50;
const QUIET_OPS_MAX = 100;
/** A request that finds no sample reads this many pages at once. */
const FIRST_PAGES = 16;

interface Scanned {
  readonly largestKeys: readonly KeySize[];
  /** Only of readable keys. A pattern can have several rows. */
  readonly patterns: readonly PatternRow[];
  readonly examinedCount: number;
}

export class Activity {
  readonly traffic: Traffic;
  readonly clients: Clients;
  readonly evictionWarning: EvictionWarning;
  /** Oldest first, one point per second. */
  history: readonly ActivityPoint[] = [];
  hotKeys: readonly KeyRate[] = [];
  readonly #ports: ActivityPorts;
  readonly #scan: KeyScan;
  #policy: AccessPolicy | undefined;
  #grantedPrefixes: readonly Bytes[] = [];
  #counters = new Map<number, Counters>();
  #seconds = 0;
  #tickTimer: TimerHandle | undefined;
  #walkTimer: TimerHandle | undefined;
  #walkUntilMs = 0;
  #stepCount = 0;

  constructor(ports: ActivityPorts) {
    this.#ports = ports;
    this.clients = ports.clients;
    this.evictionWarning = new EvictionWarning(ports.clock, ports.warn);
    this.traffic = new Traffic({
      wallMs: () => ports.clock.wallMs(),
      random: ports.random,
      flushes: ports.clients.flushes,
    });
    this.#scan = new KeyScan(this.traffic.scopes);
  }

  /** Ticks fall on whole seconds of the wall clock, so that the points of all nodes line up. */
  start(): void {
    const { clock, scheduler } = this.#ports;
    const pastMs = clock.wallMs() % 1000;
    // A timer can fire slightly early, which must not cause a second tick.
    this.#tickTimer = scheduler.after((pastMs > 990 ? 2000 : 1000) - pastMs, () => {
      this.#tick();
      this.start();
    });
  }

  stop(): void {
    this.#tickTimer?.cancel();
    this.#walkTimer?.cancel();
    this.#tickTimer = undefined;
  }

  /** Returns what the scan has found so far, and keeps it going for the next minute. */
  scanned(mayRead: (key: Bytes) => boolean): Scanned {
    this.#followPolicy();
    this.#countApart(
      this.#grantedPrefixes.filter((one) => mayRead(one) && !mayRead(one.slice(0, -1))),
    );
    const scan = this.#scan;
    const views = this.#ports.ledShards();
    this.#walkUntilMs = this.#ports.clock.nowMs() + WALK_WANTED_MS;
    if (this.#walkTimer === undefined) {
      this.#stepCount = 0;
      scan.restart();
    }
    const lacksSample = scan.lacksSample(views);
    if (lacksSample) scan.step(views, (pages) => pages >= FIRST_PAGES);
    if ((lacksSample || this.#walkTimer === undefined) && this.#tickTimer !== undefined) {
      this.#walkTimer?.cancel();
      this.#walk();
    }
    const patterns = [...scan.estimates(views), ...this.traffic.patterns.rows()].filter(
      ({ pattern, scope = '' }) => mayRead(scope) || mayRead(literalStartOf(pattern)),
    );
    return { largestKeys: scan.largest.all(views), patterns, examinedCount: scan.examinedCount };
  }

  /** Some prefixes are counted apart in advance, so that a viewer's first request has their ops. */
  #followPolicy(): void {
    const policy = this.#ports.access();
    if (policy === undefined || policy === this.#policy) return;
    this.#policy = policy;
    const prefixes = policy.roles.flatMap(({ grants }) => grants.map(({ prefix }) => prefix));
    this.#grantedPrefixes = [...new Set(prefixes)].filter((one) => one !== '').map(binaryOfText);
    this.#countApart(this.#grantedPrefixes.slice(0, SCOPES_MAX / 2));
  }

  #countApart(prefixes: readonly Bytes[]): void {
    if (this.traffic.scopes.want(prefixes, this.#ports.clock.nowMs())) this.#scan.restart();
  }

  #walk(): void {
    const { clock, scheduler } = this.#ports;
    const startedMs = clock.nowMs();
    this.#walkTimer = undefined;
    if (startedMs > this.#walkUntilMs) return;
    const isOverdue = (): boolean => clock.nowMs() - startedMs >= WALK_STEP_MS;
    const isComplete = this.#scan.step(this.#ports.ledShards(), isOverdue);
    const { reads = 0, writes = 0 } = this.history.at(-1) ?? {};
    const mayHurry = ++this.#stepCount < FIRST_STEPS || reads + writes <= QUIET_OPS_MAX;
    const pauseMs = mayHurry && this.#scan.isEstimating ? WALK_SHORT_PAUSE_MS : WALK_PAUSE_MS;
    this.#walkTimer = scheduler.after(isComplete ? WALK_REST_MS : pauseMs, () => this.#walk());
  }

  #tick(): void {
    const { traffic } = this;
    this.#followPolicy();
    const point = { ...traffic.tick(), hits: 0, misses: 0, evictions: 0, bytes: 0 };
    const counters = new Map<number, Counters>();
    const groups = this.#ports.groups();
    this.evictionWarning.observe(groups);
    for (const { group, hits, misses, raft, stats } of groups) {
      const { evictions } = stats;
      const before = this.#counters.get(group) ?? { hits: 0, misses: 0, evictions };
      counters.set(group, { hits, misses, evictions });
      point.hits += Math.max(0, hits - before.hits);
      point.misses += Math.max(0, misses - before.misses);
      point.bytes += stats.bytes;
      // Every replica evicts the same keys, so only the leader counts them.
      if (raft.role === 'leader') point.evictions += Math.max(0, evictions - before.evictions);
    }
    this.#counters = counters;
    this.history = [...this.history.slice(1 - HISTORY_SECONDS_MAX), point];
    this.clients.tick();
    this.hotKeys = traffic.hotKeys.tick(HOT_KEYS_MAX);
    if (++this.#seconds % 60 === 0) traffic.slowBatches.endMinute();
  }
}
