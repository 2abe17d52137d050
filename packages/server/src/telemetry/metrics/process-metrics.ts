/**
 * Process metrics under the standard Prometheus names, plus GC pauses and event-loop delay.
 * prom-client's default collectors are not used because they cannot be stopped, and a process may
 * start and stop many nodes.
 */

import { constants, PerformanceObserver } from 'node:perf_hooks';
import type { Counter, Gauge } from 'prom-client';
import { openFiles, openFilesMax } from '../../system/open-files.js';
import { countAll, type Instruments, setAll } from './instruments.js';
import type { LoopDelay } from './loop-delay.js';

const gcBuckets: readonly number[] = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1];

const gcKinds: ReadonlyMap<number, string> = new Map([
  [constants.NODE_PERFORMANCE_GC_MAJOR, 'major'],
  [constants.NODE_PERFORMANCE_GC_MINOR, 'minor'],
  [constants.NODE_PERFORMANCE_GC_INCREMENTAL, 'incremental'],
  [constants.NODE_PERFORMANCE_GC_WEAKCB, 'weak'],
]);

export class ProcessMetrics {
  readonly #loop: LoopDelay;
  readonly #gc: PerformanceObserver;
  readonly #loopDelay: Gauge;
  readonly #cpu: Counter;
  readonly #gauges: readonly (readonly [Gauge, () => number | undefined])[];

  constructor(instruments: Instruments, loop: LoopDelay) {
    const pauses = instruments.histogram('cashe_gc_pause_seconds', 'Garbage collections', {
      names: ['kind'],
      buckets: gcBuckets,
    });
    this.#gc = new PerformanceObserver((list) => {
      for (const entry of list.getEntries()) {
        pauses.observe({ kind: gcKind(entry) }, entry.duration / 1000);
      }
    });
    this.#gc.observe({ entryTypes: ['gc'] });
    this.#loop = loop;
    this.#loopDelay = instruments.gauge(
      'cashe_loop_delay_seconds',
      'Event-loop delay over the last 30 to 60 s: median, 99th percentile, maximum',
      ['stat'],
    );
    this.#cpu = instruments.counter(
      'process_cpu_seconds_total',
      'User and system CPU time of the process',
    );
    this.#gauges = processGauges(instruments);
  }

  refresh(): void {
    setAll(this.#loopDelay, this.#loop.samples());
    const { user, system } = process.cpuUsage();
    countAll(this.#cpu, [{ value: (user + system) / 1e6 }]);
    for (const [gauge, read] of this.#gauges) {
      const value = read();
      if (value === undefined) gauge.remove();
      else gauge.set(value);
    }
  }

  close(): void {
    this.#gc.disconnect();
  }
}

function gcKind(entry: object): string {
  const detail: unknown = 'detail' in entry ? entry.detail : undefined;
  if (typeof detail !== 'object' || detail === null || !('kind' in detail)) return 'other';
  return (typeof detail.kind === 'number' && gcKinds.get(detail.kind)) || 'other';
}

type Reading = readonly [name: string, help: string, read: () => number | undefined];

function processGauges(instruments: Instruments): (readonly [Gauge, () => number | undefined])[] {
  const started = Math.round(Date.now() / 1000 - process.uptime());
  const filesMax = openFilesMax();
  const readings: readonly Reading[] = [
    ['process_start_time_seconds', 'Start of the process, Unix time', () => started],
    [
      'process_resident_memory_bytes',
      'Resident memory of the process',
      () => process.memoryUsage.rss(),
    ],
    ['process_open_fds', 'Open file descriptors', openFiles],
    ['process_max_fds', 'Limit on open file descriptors', () => filesMax],
    ['nodejs_heap_size_used_bytes', 'Used V8 heap', () => process.memoryUsage().heapUsed],
    ['nodejs_heap_size_total_bytes', 'Committed V8 heap', () => process.memoryUsage().heapTotal],
    [
      'nodejs_external_memory_bytes',
      'Memory outside the heap',
      () => process.memoryUsage().external,
    ],
  ];
  return readings.map(([name, help, read]) => [instruments.gauge(name, help), read]);
}
