/** Samples the resource usage of the server processes and checks it for leaks. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterProcess, NodeProcess } from '@cashe/bench';
import { type Growth, growthOf } from './growth.js';

const mib = 2 ** 20;
/**
 * Growth per resource that does not count as a leak. Covers memory retained after GC, the log since
 * the last snapshot, and short-lived connections and timers.
 */
const allowances = {
  'resident MiB': 48,
  'heap MiB': 12,
  'outside the heap MiB': 24,
  'data on disk MiB': 96,
  sockets: 8,
  timers: 40,
  'open files': 12,
} as const;
type Resource = keyof typeof allowances;
type Holding = Readonly<Record<Resource, number>>;

export interface ResourceGrowth extends Growth {
  readonly node: string;
  readonly resource: Resource;
}

export class ResourceCheck {
  readonly #nodes: readonly NodeProcess[];
  readonly #holdings: Holding[][];

  constructor({ nodes }: Pick<ClusterProcess, 'nodes'>) {
    this.#nodes = nodes;
    this.#holdings = nodes.map(() => []);
  }

  /** Takes one sample per node, after forcing a GC. */
  async measure(): Promise<void> {
    const now = await Promise.all(this.#nodes.map(holdingOf));
    for (const [node, holding] of now.entries()) this.#holdings[node]?.push(holding);
  }

  /** All samples by node, for later inspection. */
  get holdings(): Readonly<Record<string, readonly Holding[]>> {
    return Object.fromEntries(this.#nodes.map(({ id }, node) => [id, this.#holdings[node] ?? []]));
  }

  growth(): ResourceGrowth[] {
    const resources = Object.keys(allowances) as Resource[];
    return this.#nodes.flatMap(({ id }, node) =>
      resources.map((resource) => {
        const values = (this.#holdings[node] ?? []).map((holding) => holding[resource]);
        return { node: id, resource, ...growthOf(values, allowances[resource]) };
      }),
    );
  }
}

async function holdingOf(node: NodeProcess): Promise<Holding> {
  const usage = await node.usage();
  return {
    'resident MiB': usage.rssBytes / mib,
    'heap MiB': usage.heapUsedBytes / mib,
    'outside the heap MiB': usage.externalBytes / mib,
    'data on disk MiB': bytesBelow(node.dataDir) / mib,
    sockets: usage.sockets,
    timers: usage.timers,
    'open files': usage.openFiles,
  };
}

function bytesBelow(dir: string): number {
  const files = readdirSync(dir, { recursive: true, encoding: 'utf8' });
  // A WAL segment may be deleted between listing and stat.
  const sizes = files.map((name) => statSync(join(dir, name), { throwIfNoEntry: false })?.size);
  return sizes.reduce<number>((sum, size) => sum + (size ?? 0), 0);
}
