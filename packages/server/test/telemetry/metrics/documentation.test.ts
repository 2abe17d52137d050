// The dashboard, alert rules and documentation must match what a node exports and logs, and omit
// nothing. Compares the repository's files with one real node.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { Metrics } from '../../../src/telemetry/metrics/metrics.js';
import { get, type ObservedNodes, startObserved } from '../../support/observed-nodes.js';
import { labelNames, metricNames } from '../../support/promql.js';

const root = join(__dirname, '../../../../..');
const docs = readFileSync(join(root, 'docs/operating/monitoring.md'), 'utf8');

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly labels: { readonly severity: string };
  readonly annotations: { readonly runbook: string; readonly summary: string };
}

const rules = (
  parse(readFileSync(join(root, 'deploy/alerts.yaml'), 'utf8')) as {
    groups: { rules: Rule[] }[];
  }
).groups.flatMap((group) => group.rules);

interface Panel {
  readonly id: number;
  readonly title: string;
  readonly targets?: readonly { readonly expr: string }[];
}

const dashboard = JSON.parse(readFileSync(join(root, 'deploy/grafana-dashboard.json'), 'utf8')) as {
  readonly panels: readonly Panel[];
  readonly templating: { readonly list: unknown };
};
const expressions = [
  ...rules.map(({ alert, expr }) => [alert, expr] as const),
  ...dashboard.panels.flatMap(({ title, targets = [] }) =>
    targets.map(({ expr }) => [title, expr] as const),
  ),
];

let cluster: ObservedNodes;
/** The type of each metric family, by name, as scraped. */
let exported: ReadonlyMap<string, string>;

beforeAll(async () => {
  cluster = await startObserved(1);
  const [node] = cluster.nodes;
  if (node === undefined) throw new Error('no node');
  const { body } = await get(node, '/metrics');
  const types = [...body.matchAll(/^# TYPE (\S+) (\S+)$/gm)];
  exported = new Map(types.map(([, name = '', type = '']) => [name, type]));
});
afterAll(async () => {
  await cluster?.stop();
});

/** `a_bucket`, `a_sum` and `a_count` belong to the histogram `a`. */
function isExported(name: string): boolean {
  if (exported.has(name) || name === 'up') return true;
  const family = name.replace(/_(bucket|sum|count)$/, '');
  return exported.get(family) === 'histogram';
}

describe('metricNames', () => {
  it.each<[string, string[]]>([
    [
      'sum by (le, job) (rate(a_total{x="y(z)"}[5m])) / on (job) group_left b > 0.8',
      ['a_total', 'b'],
    ],
    ['histogram_quantile(0.99, sum(rate(c_bucket[$__rate_interval])) by (le))', ['c_bucket']],
    ['a offset 5m and b unless c == bool 1e3', ['a', 'b', 'c']],
    ['d - time() < 14 * 86400', ['d']],
  ])('finds them in %s', (expression, names) => {
    expect(metricNames(expression).filter((name) => !/^\d/.test(name))).toEqual(names);
  });
});

describe('deploy/alerts.yaml and deploy/grafana-dashboard.json', () => {
  it('use only metrics that a node exports', () => {
    expect(expressions.length).toBeGreaterThan(50);
    const unknown = expressions.flatMap(([where, expression]) => {
      const names = metricNames(expression);
      expect(names).not.toEqual([]);
      return names.filter((name) => !isExported(name)).map((name) => `${where}: ${name}`);
    });
    expect(unknown).toEqual([]);
  });

  it('count single events only in series that start at 0', async () => {
    const { body } = await get(cluster.nodes[0]!, '/metrics');
    const series = rules.flatMap(({ expr }) => /increase\((.+)\[\w+\]\) > 0/.exec(expr)?.[1] ?? []);
    expect(series).not.toEqual([]);
    expect(series.filter((one) => !body.includes(`\n${one} 0\n`))).toEqual([]);
  });

  it('use only labels that the metrics have', () => {
    const known = new Set(['job', 'instance', 'le']);
    for (const { labels } of descriptions()) for (const label of labels) known.add(label);
    const unknown = expressions.flatMap(([where, expression]) =>
      labelNames(expression)
        .filter((name) => !known.has(name))
        .map((name) => `${where}: ${name}`),
    );
    expect(unknown).toEqual([]);
  });

  it('aggregate what every replica of a shard reports by shard or by node first', () => {
    const names = 'cashe_(?:keys|stored_bytes|sessions|evictions_total|expiries_total)';
    const aggregation = /(?:(\w+)(?: by \(([^)]*)\) )?\()?(?:rate\()?/.source;
    const replicated = new RegExp(`${aggregation}${names}\\b`, 'g');
    const uses = expressions.flatMap(([where, expression]) =>
      [...expression.matchAll(replicated)].map(([, operator, labels = '']) => ({
        where,
        operator,
        labels,
      })),
    );
    expect(uses.length).toBeGreaterThan(6);
    const wrong = uses.filter(
      ({ operator, labels }) => !labels.includes(operator === 'sum' ? 'instance' : 'group'),
    );
    expect(wrong).toEqual([]);
  });

  it('have unique panels, and a summary, a severity and a runbook for each alert', () => {
    const ids = dashboard.panels.map(({ id }) => id);
    expect(new Set(ids).size).toBe(ids.length);
    for (const { alert, labels, annotations } of rules) {
      expect(['info', 'warning', 'critical']).toContain(labels.severity);
      expect(annotations.summary).not.toBe('');
      expect(annotations.runbook).toBe(`docs/operating/monitoring.md#${alert.toLowerCase()}`);
    }
  });
});

/** Returns the metric descriptions, which are available without starting a node. */
function descriptions(): Metrics['descriptions'] {
  const never = (): never => {
    throw new Error('not asked');
  };
  const sources = { view: never, condition: never, peers: never, drops: never };
  const metrics = new Metrics(
    { ...sources, load: never, httpConnections: never, certificate: never, ending: never },
    { version: '', nodeVersion: '' },
  );
  metrics.close();
  return metrics.descriptions;
}

const namesIn = (cell = ''): string[] => cell.match(/\w+/g) ?? [];

describe('docs/operating/monitoring.md', () => {
  it('lists every metric with its type and labels, and no other', () => {
    const table = docs.matchAll(/^\| ([`\w, ]+) \| (gauge|counter|histogram) \|([^|]*)\|/gm);
    const rows = [...table].flatMap(([, names, type, labels]) =>
      namesIn(names).map((name) => `${name} ${type} ${namesIn(labels).join(', ')}`.trim()),
    );
    const made = descriptions().map(({ name, type, labels }) =>
      `${name} ${type} ${labels.join(', ')}`.trim(),
    );
    expect([...rows].sort()).toEqual([...made].sort());
    expect([...exported.keys()].sort()).toEqual(
      descriptions()
        .map(({ name }) => name)
        .sort(),
    );
  });

  it('lists every rejection reason, and no other', () => {
    const file = join(root, 'packages/server/src/net/rejections.ts');
    const source = readFileSync(file, 'utf8');
    const union = /export type RejectedCallReason =([^;]+);/.exec(source)?.[1] ?? '';
    const reasons = [...union.matchAll(/'(\w+)'/g)].map(([, reason]) => reason);
    const part = docs.slice(docs.indexOf('### Rejections'), docs.indexOf('\n## Alerts'));
    const rows = [...part.matchAll(/^\| (`[^|]+)/gm)].flatMap(([, cell]) => namesIn(cell));
    expect(rows.sort()).toEqual(reasons.sort());
  });

  it('describes every alert, and no other', () => {
    const part = docs.slice(docs.indexOf('\n## Alerts'), docs.indexOf('\n## Log messages'));
    const headings = [...part.matchAll(/^### (\w+)$/gm)].map(([, name]) => name);
    expect(headings.sort()).toEqual(rules.map(({ alert }) => alert).sort());
  });

  it('explains every warning and error', () => {
    const part = docs.slice(docs.indexOf('\n## Log messages'), docs.indexOf('\n## Traces'));
    const explained = new Set([...part.matchAll(/`([^`]+)`/g)].map(([, message]) => message));
    const missing = logMessages().filter((message) => !explained.has(message));
    expect(missing).toEqual([]);
  });
});

/** The warnings and errors that appear as string literals in the server's sources. */
function logMessages(): string[] {
  const src = join(root, 'packages/server/src');
  const files = readdirSync(src, { recursive: true, encoding: 'utf8' });
  const calls = /\blog(?:ger)?\.(?:error|warn)\(\s*'((?:[^'\\]|\\.)+)'/g;
  return files
    .filter((file) => file.endsWith('.ts'))
    .flatMap((file) => [...readFileSync(join(src, file), 'utf8').matchAll(calls)])
    .map(([, message = '']) => message);
}
