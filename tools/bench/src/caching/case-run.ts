/** The rounds of one case of the caching benchmark, and its row in the table. */
import { GCProfiler } from 'node:v8';
import { grouped } from '../common/table.js';
import { mainThreadMicros } from '../common/thread-time.js';
import type { Servers } from './servers.js';
import { type Rates, READS_PER_REQUEST, Tally, type Workload } from './workload.js';

export const header: string[] = [
  'Case',
  'Reads',
  'Stale',
  'Median, ms',
  'p90, ms',
  'Queries',
  'Application CPU, µs',
  'Server CPU, µs',
  'Longest GC, ms',
];

export class CaseRun {
  readonly name: string;
  readonly servers: Servers;
  readonly workload: Workload;
  readonly tally: Tally = new Tally();
  #applicationMicros = 0;
  #serverMicros = 0;
  /** All instances of all cases share one heap, so its pauses grow with their number. */
  #gcMicrosMax = 0;

  constructor(name: string, servers: Servers, workload: Workload) {
    this.name = name;
    this.servers = servers;
    this.workload = workload;
  }

  async round(seconds: number, rates: Rates): Promise<void> {
    // The process's other threads include the one that delays the links.
    const [application, server] = [mainThreadMicros(process), this.servers.cpuMicros()];
    const profiler = new GCProfiler();
    profiler.start();
    await this.workload.run(seconds, rates, this.tally);
    for (const { cost } of profiler.stop().statistics) {
      this.#gcMicrosMax = Math.max(this.#gcMicrosMax, cost);
    }
    this.#applicationMicros += mainThreadMicros(process) - application;
    this.#serverMicros += this.servers.cpuMicros() - server;
  }

  cells(): string[] {
    const { requests, staleReads, queries } = this.tally;
    return [
      this.name,
      grouped(requests.count * READS_PER_REQUEST),
      grouped(staleReads),
      ...[50, 90].map((percentile) => requests.percentileMs(percentile).toFixed(2)),
      grouped(queries),
      grouped(this.#applicationMicros / requests.count),
      grouped(this.#serverMicros / requests.count),
      grouped(this.#gcMicrosMax / 1_000),
    ];
  }
}
