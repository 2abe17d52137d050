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
  const ratio = spreadOf(above).median / spreadOf(below).median;
  return `${ratio.toFixed(2)} (${min.toFixed(2)}-${max.toFixed(2)})`;
}

export interface RatioColumn {
  readonly title: string;
  /**
   * Returns the cell's text. `find` looks up a system's results, by default for this row's case.
   */
  cell(find: (system: string, caseName?: string) => Series | undefined, caseName: string): string;
}

export function systemRatio(ours: string, theirs: string): RatioColumn {
  return { title: `${ours} : ${theirs}`, cell: (find) => ratioText(find(ours), find(theirs)) };
}

/** One row per case, with each system's median rate. Columns without any value are left out. */
export function rateTable(all: readonly Series[], ratios: readonly RatioColumn[]): string {
  const systems = [...new Set(all.map(({ system }) => system))];
  const rows = [...new Set(all.map(({ caseName }) => caseName))].map((caseName) => {
    const find = (system: string, name = caseName): Series | undefined =>
      all.find((one) => one.system === system && one.caseName === name);
    const rates = systems.map((system) => medianText(find(system), 'rate', grouped));
    return [caseName, ...rates, ...ratios.map((ratio) => ratio.cell(find, caseName))];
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

const peerColumns = [
  ['rate', 'Per second', 0],
  ['p50Ms', 'p50 ms', 1],
  ['p99Ms', 'p99 ms', 1],
  ['hitRatio', 'Hit ratio', 3],
  ['clientMicros', 'Client µs/op', 0],
  ['serversMicros', 'Servers µs/op', 0],
] as const;

/** One row per case and system. Each `compared` column is followed by its ratio to the peer's. */
export function peerTable(
  all: readonly Series[],
  peer: string,
  compared: readonly (keyof Sample)[],
): string {
  const rows = all.map((series) => {
    const { caseName, system } = series;
    const theirs = all.find((one) => one.caseName === caseName && one.system === peer);
    const cells = peerColumns.flatMap(([field, , digits]) => [
      medianText(series, field, (value) => (digits === 0 ? grouped(value) : value.toFixed(digits))),
      compared.includes(field) && system !== peer ? ratioText(series, theirs, field) : '',
    ]);
    return [caseName, system, ...cells];
  });
  const titles = peerColumns.flatMap(([, title]) => [title, `: ${peer}`]);
  return filledColumns(['Case', 'System', ...titles], rows);
}

/** The main threads' CPU time per op, and its ratio to that of the `reference` system. */
export function mainThreadTable(all: readonly Series[], reference: string): string {
  const rows = all.map((series) => {
    const { caseName, system } = series;
    const theirs = all.find(
      (one) => one !== series && one.caseName === caseName && one.system === reference,
    );
    const cells = (['leaderMainMicros', 'followerMainMicros'] as const).flatMap((field) => [
      medianText(series, field, (micros) => micros.toFixed(1)),
      ratioText(series, theirs, field),
    ]);
    return [caseName, system, ...cells];
  });
  const titles = ['Leader', 'Follower'].flatMap((role) => [
    `${role}'s main thread µs/op`,
    `: ${reference}`,
  ]);
  return filledColumns(['Case', 'System', ...titles], rows);
}

function valuesOf(series: Series | undefined, field: keyof Sample): number[] {
  return series?.samples.flatMap((sample) => sample[field] ?? []) ?? [];
}

function medianText(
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
