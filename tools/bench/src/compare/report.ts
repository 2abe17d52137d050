/** Formats comparison results as Markdown tables. */
import { costTable, rateTable, systemRatio } from '../rounds/report.js';
import type { Series } from '../rounds/rounds.js';
import type { CompareOp } from './options.js';
import { counterpartOf, type Subject, subjectTitles } from './subjects.js';

export interface CompareCase {
  readonly op: CompareOp;
  readonly clients: number;
  /** Concurrent requests of all clients together. */
  readonly callers: number;
}

export interface Measured extends Omit<CompareCase, 'clients'> {
  /** Throughput in ops/s, one value per round. */
  readonly rates: Readonly<Partial<Record<Subject, readonly number[]>>>;
}

export function caseNameOf({ op, clients, callers }: CompareCase): string {
  return clients === 1 ? `${op}, 1 client × ${callers}` : `${op}, ${clients} clients × 1`;
}

export function reportOf(series: readonly Series[], subjects: readonly Subject[]): string {
  const ratios = subjects.flatMap((theirs) => {
    const ours = counterpartOf(theirs);
    return ours === undefined ? [] : [systemRatio(subjectTitles[ours], subjectTitles[theirs])];
  });
  if (subjects.includes('etcd')) ratios.push(systemRatio(subjectTitles.sdk, subjectTitles.etcd));
  return `${rateTable(series, ratios)}\n\n${costTable(series)}`;
}
