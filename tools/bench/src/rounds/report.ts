/** Formats the results of side-by-side runs as Markdown tables. */
import { grouped, markdownTable } from '../common/table.js';
import { ratiosOf, spreadOf } from './ratios.js';
import type { Series } from './rounds.js';
import type { Sample } from './trial.js';

/** The ratio of the medians, then its range over the rounds. Empty if a side is missing. */
export function ratioText(
  ours: Series | undefined,
  theirs: Series | undefined,
  field: keyof Sample = 'rate',
): string {
  const [above, below] = [valuesOf(ours, field), valuesOf(theirs, field)];
  if (above.length === 0 || below.length === 0) return '';
  const { min, max } = ratiosOf(above, below);
  return `${medianRatio(ours, theirs, field).toFixed(2)} (${min.toFixed(2)}-${max.toFixed(2)})`;
}

/** The ratio of the medians. */
export function medianRatio(
  ours: Series | undefined,
  theirs: Series | undefined,
  field: keyof Sample = 'rate',
): number {
  return spreadOf(valuesOf(ours, field)).median / spreadOf(valuesOf(theirs, field)).median;
}

interface RatioColumn {
  readonly title: string;
  /** Returns the cell's text. `find` looks up a system's results for this row's case. */
  cell(find: (system: string) => Series | undefined): string;
}

export function systemRatio(ours: string, theirs: string): RatioColumn {
  return { title: `${ours} : ${theirs}`, cell: (find) => ratioText(find(ours), find(theirs)) };
}

/** One row per case, with each system's median rate. Columns without any value are left out. */
export function rateTable(all: readonly Series[], ratios: readonly RatioColumn[]): string {
  const systems = [...new Set(all.map(({ system }) => system))];
  const rows = [...new Set(all.map(({ caseName }) => caseName))].map((caseName) => {
    const find = (system: string): Series | undefined =>
      all.find((one) => one.system === system && one.caseName === caseName);
    const rates = systems.map((system) => medianText(find(system), 'rate', grouped));
    return [caseName, ...rates, ...ratios.map((ratio) => ratio.cell(find))];
  });
  return filledColumns(['Case', ...systems, ...ratios.map(({ title }) => title)], rows);
}

/** One row per case and system, with the medians of latency and of CPU time per op. */
export function costTable(all: readonly Series[]): string {
  const ms = (value: number): string => value.toFixed(2);
  const micros = (value: number): string => value.toFixed(1);
  const cpuOf = ['Client', 'Leader', 'Each follower', 'Busiest node'];
  return filledColumns(
    ['Case', 'System', 'p50 ms', 'p99 ms', ...cpuOf.map((name) => `${name} µs/op`)],
    all.map((series) => [
      series.caseName,
      series.system,
      medianText(series, 'p50Ms', ms),
      medianText(series, 'p99Ms', ms),
      medianText(series, 'clientMicros', micros),
      medianText(series, 'leaderMicros', micros),
      medianText(series, 'followerMicros', micros),
      medianText(series, 'busiestMicros', micros),
    ]),
  );
}

function valuesOf(series: Series | undefined, field: keyof Sample): number[] {
  return series?.samples.flatMap((sample) => sample[field] ?? []) ?? [];
}

export function medianText(
  series: Series | undefined,
  field: keyof Sample,
  format: (value: number) => string,
): string {
  const values = valuesOf(series, field);
  return values.length === 0 ? '' : format(spreadOf(values).median);
}

function filledColumns(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const isFilled = head.map((_, column) => rows.some((row) => row[column] !== ''));
  return markdownTable([head, ...rows].map((row) => row.filter((_, column) => isFilled[column])));
}

/** Each system's first case is the one that starts cold. */
export function warmUpText(all: readonly Series[]): string {
  const lines = [...new Set(all.map(({ system }) => system))].map((system) => {
    const own = all.filter((one) => one.system === system);
    const times = own.map(({ caseName, coldSeconds }) => `${caseName} ${+coldSeconds.toFixed(1)}`);
    return `- ${system}: ${times.join(', ')}`;
  });
  return ['Seconds of load until 90 % of the steady rate:', ...lines].join('\n');
}
