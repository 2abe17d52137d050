/** Formats the result of a trace replay next to that of the exact-LRU model. */
import { grouped, table } from '../common/table.js';

interface TraceOutcome {
  readonly requests: number;
  readonly hits: number;
  readonly evictions: number;
}

export function isEqual(a: TraceOutcome, b: TraceOutcome): boolean {
  return a.requests === b.requests && a.hits === b.hits && a.evictions === b.evictions;
}

export function traceReport(
  cluster: TraceOutcome,
  model: TraceOutcome,
  run: { readonly seconds: number; readonly callers: number },
): string {
  const rows = [
    ['', 'requests', 'hits', 'hit ratio', 'evictions', 'requests/s'],
    [...cells('cashe', cluster), grouped(cluster.requests / run.seconds)],
    cells('exact LRU', model),
  ];
  return `${table(rows)}\n${conclusion(cluster, model, run.callers)}`;
}

function cells(name: string, { requests, hits, evictions }: TraceOutcome): string[] {
  const ratio = requests === 0 ? 0 : hits / requests;
  return [name, grouped(requests), grouped(hits), ratio.toFixed(4), grouped(evictions)];
}

function conclusion(cluster: TraceOutcome, model: TraceOutcome, callers: number): string {
  if (isEqual(cluster, model)) return 'equal';
  const by =
    `differ by ${Math.abs(cluster.hits - model.hits)} hits ` +
    `and ${Math.abs(cluster.evictions - model.evictions)} evictions`;
  return callers === 1 ? by : `${by} (with ${callers} callers the order is not that of the file)`;
}
