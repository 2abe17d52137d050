/** The tables and the summary of `npm run bench -- grpc`. */
import { grouped, markdownTable } from '../common/table.js';
import { medianRatio, medianText, ratioText } from '../rounds/report.js';
import type { Series } from '../rounds/rounds.js';
import { type ClientCase, UNARY_OPS, type UnaryCase } from './cases.js';

const OP_TITLES = { set: 'Set', get: 'Quorum get', lease: 'Lease get' } as const;

function seriesOf(all: readonly Series[], name: string, system: string): Series | undefined {
  return all.find((one) => one.caseName === name && one.system === system);
}

/** etcd has no lease reads, so Cashe's are compared with its ordinary ones. */
export function rivalCaseName({ name, op, load }: UnaryCase, rival: string): string {
  return op === 'lease' && rival === 'etcd' ? `get-${load.id}` : name;
}

function pairOf(
  all: readonly Series[],
  one: UnaryCase,
  rival: string,
): [Series | undefined, Series | undefined] {
  return [seriesOf(all, one.name, 'Cashe'), seriesOf(all, rivalCaseName(one, rival), rival)];
}

/** One row per load. Each op has Cashe's median, the rival's, and their ratio. */
export function unaryTable(
  all: readonly Series[],
  cases: readonly UnaryCase[],
  rival: string,
  field: 'rate' | 'serversMicros',
): string {
  const ops = UNARY_OPS.filter((op) => cases.some((one) => one.op === op));
  const repeatsRival = rival === 'etcd' && ops.includes('get');
  const columns = (op: UnaryCase['op'], cells: readonly string[]): readonly string[] =>
    op === 'lease' && repeatsRival ? cells.toSpliced(1, 1) : cells;
  const rows = [...new Set(cases.map(({ load }) => load))].map((load) => [
    load.title,
    ...ops.flatMap((op) => {
      const one = cases.find((other) => other.load === load && other.op === op);
      const [ours, theirs] = one === undefined ? [] : pairOf(all, one, rival);
      const medians = [ours, theirs].map((series) => medianText(series, field, grouped));
      return columns(op, [...medians, ratioText(ours, theirs, field)]);
    }),
  ]);
  const head = ops.flatMap((op) => columns(op, [`${OP_TITLES[op]}: Cashe`, rival, 'Ratio']));
  return markdownTable([['Calls', ...head], ...rows]);
}

/** The range of the ratios and the lost cases, apart for lease reads, which rely on clocks. */
export function summary(
  all: readonly Series[],
  cases: readonly UnaryCase[],
  rival: string,
): string {
  const parts = [
    ['Sets and quorum gets', cases.filter(({ op }) => op !== 'lease')],
    ['Lease gets', cases.filter(({ op }) => op === 'lease')],
  ] as const;
  const lines = parts.flatMap(([title, part]) => {
    if (part.length === 0) return [];
    const results = part.map((one) => ({ one, ratio: medianRatio(...pairOf(all, one, rival)) }));
    const ratios = results.map(({ ratio }) => ratio);
    const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
    const lost = results.filter(({ ratio }) => ratio < 1);
    const tally = `Cashe loses ${lost.length} of ${part.length}.`;
    return [
      `${title}: ${range} times the rate of ${rival}. ${tally}`,
      ...lost.map(
        ({ one, ratio }) => `- ${OP_TITLES[one.op]}, ${one.load.title}: ${ratio.toFixed(2)}`,
      ),
    ];
  });
  return lines.join('\n');
}

/** One row per case. A cell has the rate, and the CPU time of all servers per call. */
export function clientTable(all: readonly Series[], cases: readonly ClientCase[]): string {
  const systems = [...new Set(all.map(({ system }) => system))];
  const rows = cases.map(({ name, op, load }) => [
    `${op} ${load.title}`,
    ...systems.map((system) => {
      const series = seriesOf(all, name, system);
      const micros = medianText(series, 'serversMicros', grouped);
      return `${medianText(series, 'rate', grouped)} (${micros})`;
    }),
  ]);
  return markdownTable([['Calls', ...systems], ...rows]);
}
