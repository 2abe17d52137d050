/**
 * Counts and samples the traffic that this node's replicas serve. An op that is not sampled costs
 * one decrement. See docs/operating/console.md#sampling.
 */

import {
  type Bytes,
  binaryOf,
  Code,
  type CommandRequest,
  type CommandUnit,
  type DecodedOp,
  isNearSync,
  isWrite,
  KEY_BYTES_MAX,
  type Origin,
  opRule,
  type ReadResult,
  storedKeyOf,
} from '@cashe/codec';
import { commandNamed, isReadOnlyUnit, keysOf } from '@cashe/commands';
import { Latencies } from '@cashe/frontend';
import type { ActivityObserver, Pause } from '@cashe/host';
import type { FlushLog } from './flush-log.js';
import { HotKeys, RATE_DECAY } from './hot-keys.js';
import { PatternTable } from './key-patterns.js';
import { KeyScopes } from './key-scopes.js';
import { RecentPauses } from './recent-pauses.js';
import { Sampler } from './sampler.js';
import { SlowBatches } from './slow-batches.js';

/** The traffic of one second. */
interface TrafficSecond {
  readonly reads: number;
  readonly writes: number;
  readonly latencyP50Us: number;
  readonly latencyP99Us: number;
}

interface TrafficPorts {
  readonly flushes: FlushLog;
  wallMs(): number;
  random(): number;
}

/** Hits and misses cover about 30 seconds, because a ratio needs more samples than a rate. */
const LOOKUP_DECAY = 29 / 30;
/** About this many keys of a sampled command or transaction are looked at. */
const KEYS_PER_SAMPLE_MAX = 8;

export class Traffic implements ActivityObserver {
  readonly hotKeys: HotKeys = new HotKeys();
  readonly scopes: KeyScopes = new KeyScopes();
  readonly patterns: PatternTable = new PatternTable(this.scopes);
  readonly slowBatches: SlowBatches = new SlowBatches();
  readonly pauses: RecentPauses = new RecentPauses();
  readonly #latencies = new Latencies();
  readonly #ports: TrafficPorts;
  readonly #opSampler: Sampler;
  readonly #lookupSampler: Sampler;
  /** The ops and the writes that this second's samples stand for. */
  #ops = 0;
  #writes = 0;

  constructor(ports: TrafficPorts) {
    this.#ports = ports;
    this.#opSampler = new Sampler(ports.random);
    this.#lookupSampler = new Sampler(ports.random);
  }

  served(
    ops: readonly (DecodedOp | undefined)[],
    ms: number,
    principal: string,
    results?: readonly ReadResult[],
  ): void {
    for (let at = 0; at < ops.length; at++) {
      const op = ops[at];
      if (op === undefined || op.kind === 'execute' || op.kind === 'query') continue;
      if (this.#opSampler.isDue()) this.#sampleOp(op, results?.[at]);
    }
    this.#latencies.add(ms);
    if (ms > this.slowBatches.thresholdMs)
      this.slowBatches.add(ops, ms, principal, this.#ports.wallMs());
  }

  flushing(
    { address, principal, via }: Origin,
    group: number,
    databases: readonly number[],
    keptLocks: number,
  ): void {
    const sender = { ...(address && { source: address }), ...(via && { via }) };
    this.#ports.flushes.add('flushed', principal, {
      ...sender,
      group,
      databases,
      ...(keptLocks > 0 && { keptLocks }),
    });
  }

  looked(found: boolean, key: Bytes): void {
    if (this.#lookupSampler.isDue()) this.#addLookup(key, found, this.#lookupSampler.take());
  }

  paused(pause: Pause): void {
    this.pauses.add(pause);
  }

  evaluated({ database, units }: CommandRequest, unitCount: number): void {
    for (let at = 0; at < unitCount; at++) {
      const unit = units[at]!;
      if (this.#opSampler.isDue()) this.#sampleUnit(unit, unit.otherDatabase ?? database);
    }
  }

  /** Call this once per second. Returns that second's traffic, and adapts the sampling interval. */
  tick(): TrafficSecond {
    const ops = this.#opSampler.tick();
    const writes = this.#ops === 0 ? 0 : Math.round((ops * this.#writes) / this.#ops);
    const latencyP50Us = this.#latencies.quantileUs(0.5);
    const latencyP99Us = this.#latencies.quantileUs(0.99);
    this.#latencies.clear();
    this.#ops = 0;
    this.#writes = 0;
    this.#lookupSampler.tick();
    this.#decayPatterns();
    return { reads: ops - writes, writes, latencyP50Us, latencyP99Us };
  }

  #sampleOp(op: DecodedOp, result: ReadResult | undefined): void {
    const writes = isWrite(op.kind);
    const weight = this.#sample(writes);
    const { isForAll, isRange, isRouted, isUse } = opRule(op.kind);
    if (isForAll || isRange || isRouted || isNearSync(op)) return;
    const key = binaryOf(op.bytes, op.keyStart, op.keyEnd);
    this.#addUse(key, writes, weight);
    const isServed = result?.code === Code.OK || result?.code === Code.UNSPECIFIED;
    if (isUse && isServed) this.#addLookup(key, result.found, weight);
  }

  #sampleUnit(unit: CommandUnit, database: number): void {
    const weight = this.#sample(!isReadOnlyUnit(unit));
    // The keys are picked evenly from a random start, because a pattern may have its own places.
    const stride = Math.ceil(unit.commands.length / KEYS_PER_SAMPLE_MAX);
    const keysMax = Math.ceil(KEYS_PER_SAMPLE_MAX / unit.commands.length);
    const startOf = (step: number): number =>
      step > 1 ? Math.floor(this.#ports.random() * step) : 0;
    for (let at = startOf(stride); at < unit.commands.length; at += stride) {
      const args = unit.commands[at]!;
      const command = commandNamed(args[0] ?? '');
      const keys = command === undefined ? [] : keysOf(command, args);
      const step = Math.ceil(keys.length / keysMax);
      for (let index = startOf(step); index < keys.length; index += step) {
        if (keys[index]!.length > KEY_BYTES_MAX) continue;
        const key = storedKeyOf(database, keys[index]!);
        this.#addUse(key, command?.access === 'write', weight, stride * step);
      }
    }
  }

  #addUse(key: Bytes, writes: boolean, weight: number, keysPerSampled = 1): void {
    this.hotKeys.add(key, writes, weight);
    // The sum grows during a second and decays at its end. This factor makes its mean the rate.
    const perMinute = (120 * (1 - RATE_DECAY)) / (1 + RATE_DECAY);
    this.patterns.rowOf(key).opsPerMinute += weight * keysPerSampled * perMinute;
  }

  #addLookup(key: Bytes, found: boolean, weight: number): void {
    this.patterns.rowOf(key)[found ? 'hits' : 'misses'] += weight;
  }

  /** Counts a sample, and returns the number of ops that it stands for. */
  #sample(writes: boolean): number {
    const weight = this.#opSampler.take();
    this.#ops += weight;
    if (writes) this.#writes += weight;
    return weight;
  }

  #decayPatterns(): void {
    this.patterns.retain((row) => {
      row.opsPerMinute *= RATE_DECAY;
      row.hits *= LOOKUP_DECAY;
      row.misses *= LOOKUP_DECAY;
      return row.opsPerMinute + row.hits + row.misses >= 0.5;
    });
  }
}
