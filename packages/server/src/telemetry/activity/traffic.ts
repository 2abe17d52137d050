/**
 * Counts and samples the traffic that this node's replicas serve. An op that is not sampled costs
 * one decrement. See docs/console.md#sampling.
 */

import {
  binaryOf,
  type CommandRequest,
  type CommandUnit,
  type DecodedOp,
  isWrite,
  KEY_BYTES_MAX,
  type Origin,
  opRule,
  storedKeyOf,
} from '@cashe/codec';
import { commandNamed, isReadOnlyUnit, keysOf } from '@cashe/commands';
import type { ActivityObserver, Pause } from '@cashe/host';
import type { FlushLog } from './flush-log.js';
import { HotKeys } from './hot-keys.js';
import { Latencies } from './latencies.js';
import { RecentPauses } from './recent-pauses.js';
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

const SAMPLES_PER_SECOND = 200;
/** At most this many keys of a sampled command or transaction count towards the hot keys. */
const KEYS_PER_SAMPLE_MAX = 8;

export class Traffic implements ActivityObserver {
  readonly hotKeys: HotKeys = new HotKeys();
  readonly slowBatches: SlowBatches = new SlowBatches();
  readonly pauses: RecentPauses = new RecentPauses();
  readonly #latencies = new Latencies();
  readonly #ports: TrafficPorts;
  /** The mean number of ops per sample. */
  #interval = 1;
  /** The number of ops from the previous sample to the next, and how many of them remain. */
  #gap = 1;
  #untilSample = 1;
  /**
   * Ops in the current second up to the latest sample, and an estimate of the writes among them.
   */
  #ops = 0;
  #writes = 0;
  #samples = 0;

  constructor(ports: TrafficPorts) {
    this.#ports = ports;
  }

  served(ops: readonly (DecodedOp | undefined)[], ms: number): void {
    for (const op of ops) {
      if (op === undefined || op.kind === 'execute' || op.kind === 'query') continue;
      if (--this.#untilSample === 0) this.#sampleOp(op);
    }
    this.#latencies.add(ms);
    if (ms > this.slowBatches.thresholdMs) this.slowBatches.add(ops, ms, this.#ports.wallMs());
  }

  flushing({ address, principal, via }: Origin, group: number, databases: readonly number[]): void {
    const sender = { ...(address && { source: address }), ...(via && { via }) };
    this.#ports.flushes.add('flushed', principal, { ...sender, group, databases });
  }

  paused(pause: Pause): void {
    this.pauses.add(pause);
  }

  evaluated({ database, units }: CommandRequest, unitCount: number): void {
    for (let at = 0; at < unitCount; at++) {
      const unit = units[at]!;
      if (--this.#untilSample === 0) this.#sampleUnit(unit, unit.otherDatabase ?? database);
    }
  }

  /** Call this once per second. Returns that second's traffic, and adapts the sampling interval. */
  tick(): TrafficSecond {
    const ops = this.#ops + this.#gap - this.#untilSample;
    const writes = this.#ops === 0 ? 0 : Math.round((ops * this.#writes) / this.#ops);
    const latencyP50Us = this.#latencies.quantileUs(0.5);
    const latencyP99Us = this.#latencies.quantileUs(0.99);
    this.#latencies.clear();
    this.#ops = 0;
    this.#writes = 0;
    this.#samples = 0;
    this.#interval = Math.max(1, Math.ceil(ops / SAMPLES_PER_SECOND));
    this.#drawGap();
    return { reads: ops - writes, writes, latencyP50Us, latencyP99Us };
  }

  #sampleOp(op: DecodedOp): void {
    const writes = isWrite(op.kind);
    const weight = this.#sample(writes);
    const { isForAll, isRange } = opRule(op.kind);
    if (isForAll || isRange) return;
    this.hotKeys.add(binaryOf(op.bytes, op.keyStart, op.keyEnd), writes, weight);
  }

  #sampleUnit(unit: CommandUnit, database: number): void {
    const weight = this.#sample(!isReadOnlyUnit(unit));
    let left = KEYS_PER_SAMPLE_MAX;
    for (const args of unit.commands.slice(0, KEYS_PER_SAMPLE_MAX)) {
      const command = commandNamed(args[0] ?? '');
      if (command === undefined) continue;
      for (const key of keysOf(command, args)) {
        if (left-- <= 0) return;
        if (key.length > KEY_BYTES_MAX) continue;
        this.hotKeys.add(storedKeyOf(database, key), command.access === 'write', weight);
      }
    }
  }

  /** Counts a sample, and returns the number of ops that it stands for. */
  #sample(writes: boolean): number {
    const weight = this.#gap;
    this.#ops += weight;
    if (writes) this.#writes += weight;
    // Far more samples than planned means a burst after a quiet second: sample less often.
    if (++this.#samples % (2 * SAMPLES_PER_SECOND) === 0) this.#interval *= 16;
    this.#drawGap();
    return weight;
  }

  /** The gap is random, because a fixed one could always hit the same op of a repeating pattern. */
  #drawGap(): void {
    this.#gap = 1 + Math.floor(this.#ports.random() * (2 * this.#interval - 1));
    this.#untilSample = this.#gap;
  }
}
