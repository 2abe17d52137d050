import { sizeText } from '@cashe/codec/units';
import type { VNode } from 'preact';
import type { Overview, Point } from '../api/overview.js';
import { compact, latency, percent } from '../ui/format.js';
import { Chart, type ChartSpec } from './chart.js';

const [INDIGO, TEAL, AMBER, PINK] = ['#7272ec', '#12a594', '#dd8a12', '#e0568c'] as const;

function single(color: string, spec: Omit<ChartSpec, 'series'>): ChartSpec {
  return { ...spec, series: [{ label: spec.title, color, value: spec.headline }] };
}

const p99 = (point: Point): number | null => point.latency_p99_us || null;

const throughput: ChartSpec = {
  title: 'Throughput',
  unit: 'ops/s',
  format: compact,
  headline: ({ reads, writes }) => reads + writes,
  series: [
    { label: 'reads', color: INDIGO, value: ({ reads }) => reads },
    { label: 'writes', color: TEAL, value: ({ writes }) => writes },
  ],
};

const latencies: ChartSpec = {
  title: 'Latency',
  unit: '99th percentile',
  format: latency,
  headline: p99,
  series: [
    { label: 'p99', color: AMBER, value: p99 },
    { label: 'median', color: INDIGO, value: (point) => point.latency_p50_us || null },
  ],
  top: (highest) => Math.max(1000, 1.15 * highest),
};

const hitRate = single(TEAL, {
  title: 'Hit rate',
  unit: 'of lookups',
  format: percent,
  headline: ({ hits, misses }) => (hits + misses === 0 ? null : (100 * hits) / (hits + misses)),
  top: () => 100,
});

const memory = single(INDIGO, {
  title: 'Memory of the fullest node',
  unit: '',
  format: sizeText,
  headline: ({ bytes }) => bytes,
  top: (highest) => Math.max(1024, 1.3 * highest),
  steps: Array.from({ length: 45 }, (_, power) => 2 ** power),
});

const evictions = single(PINK, {
  title: 'Evictions',
  unit: 'keys/s',
  format: compact,
  headline: (point) => point.evictions,
});

export function Charts({ overview }: { overview: Overview }): VNode {
  const data = { history: overview.history, endMs: overview.time_ms };
  return (
    <div class="charts">
      <Chart spec={throughput} {...data} />
      <Chart spec={latencies} {...data} />
      <Chart spec={hitRate} {...data} />
      {!overview.key_counts_hidden && (
        <Chart spec={memory} {...data} note={`of ${sizeText(overview.bytes_max)}`} />
      )}
      <Chart spec={evictions} {...data} />
    </div>
  );
}
