/** Formats comparison results as a text table. */
import { grouped, table } from '../common/table.js';
import type { CompareOp } from './options.js';
import { ratiosOf, spreadOf } from './ratios.js';
import { pairsOf, type Rival, type Subject, subjectsOf, subjectTitles } from './subjects.js';

export interface CompareCase {
  readonly op: CompareOp;
  readonly callers: number;
}

export interface Measured extends CompareCase {
  /** Throughput in ops/s, one value per round. */
  readonly rates: Readonly<Partial<Record<Subject, readonly number[]>>>;
}

/**
 * Shows median rates. Each ratio is the median of the per-round ratios, followed by their range.
 */
export function reportOf(results: readonly Measured[], rivals: readonly Rival[]): string {
  const subjects = subjectsOf(rivals);
  const pairs = pairsOf(rivals);
  const head = [
    'op',
    'callers',
    ...subjects.map((subject) => `${subjectTitles[subject]}/s`),
    ...pairs.map(({ ours, theirs }) => `${ours} : ${theirs}`),
  ];
  const rows = results.map(({ op, callers, rates }) => [
    op,
    String(callers),
    ...subjects.map((subject) => grouped(spreadOf(rates[subject] ?? []).median)),
    ...pairs.map(({ ours, theirs }) => ratioText(rates[ours] ?? [], rates[theirs] ?? [])),
  ]);
  return table([head, ...rows]);
}

function ratioText(ours: readonly number[], theirs: readonly number[]): string {
  const { median, min, max } = ratiosOf(ours, theirs);
  return `${median.toFixed(2)} (${min.toFixed(2)}-${max.toFixed(2)})`;
}
