/**
 * Checks a history of transactions over several keys. It knows nothing of shards or of two-phase
 * commit, only what the clients saw and the order of each key's values.
 *
 * - A transaction writes all of its keys once, or none, as its outcome says.
 * - The dependencies between transactions and their order in real time and in pipelines form no
 *   cycle, so the history is strictly serializable.
 * - A read that is no transaction, such as MGET, is linearizable per key, and sees all writes of a
 *   transaction to its keys or none.
 */

export interface KeyVersion {
  /** Null if the key is absent. Values are unique. */
  readonly value: string | null;
  /** Undefined if the cluster removed the key, and for its initial absence. */
  readonly writer: string | undefined;
  /** A read may find such a key absent before its removal is recorded. */
  readonly hasTtl: boolean;
  /** When it was stored, on the same counter as the calls. */
  readonly at: number;
}

export interface MultiKeyCall {
  readonly id: string;
  readonly isTransaction: boolean;
  readonly calledAt: number;
  readonly writes: readonly string[];
  /** What the call saw of each key, before its own write. */
  readonly reads: Map<string, string | null>;
  /** A value that it must have stored, because it has derived that from what it read. */
  stored?: { readonly key: string; readonly value: string };
  /** The transaction that ran before this one in the same pipeline. */
  follows?: string | undefined;
  returnedAt: number;
  outcome: 'committed' | 'notCommitted' | 'unknown';
}

type Versions = ReadonlyMap<string, readonly KeyVersion[]>;

/** The first and the last version that a read may have seen. They differ only for an absent key. */
interface Seen {
  readonly key: string;
  readonly first: number;
  readonly last: number;
}

/** Returns the description of a violation. Each key's versions must begin with its absence. */
export function checkTransactions(
  calls: readonly MultiKeyCall[],
  versions: Versions,
): string | undefined {
  const graph = new Graph();
  const nodeOf = (key: string, at: number): string =>
    versions.get(key)?.[at]?.writer ?? `version ${at} of ${key}`;
  for (const [key, { length }] of versions) {
    for (let at = 1; at < length; at++) graph.add(nodeOf(key, at - 1), nodeOf(key, at));
  }
  const times = [...new Set(calls.flatMap((one) => [one.calledAt, one.returnedAt]))];
  times.sort((a, b) => a - b);
  for (let at = 1; at < times.length; at++) graph.add(`@${times[at - 1]}`, `@${times[at]}`);
  for (const call of calls) {
    const seen = [...call.reads].map(([key, value]) => seenBy(call, key, value, versions));
    const error = checkWrites(call, versions) ?? checkReads(call, seen, versions);
    if (error !== undefined) return `${call.id} ${error}`;
    if (call.follows !== undefined) graph.add(call.follows, call.id);
    const nodes = call.isTransaction ? [call.id] : seen.map(({ key }) => `${call.id} on ${key}`);
    for (const node of nodes) {
      graph.add(`@${call.calledAt}`, node);
      if (call.outcome === 'committed') graph.add(node, `@${call.returnedAt}`);
    }
    for (const [at, { key, first, last }] of seen.entries()) {
      graph.add(nodeOf(key, first), nodes[at] ?? call.id);
      graph.add(nodes[at] ?? call.id, nodeOf(key, last + 1));
    }
  }
  const cycle = graph.cycle()?.filter((node) => !node.startsWith('@'));
  return cycle && `no serial order explains ${cycle.slice(0, 12).join(' < ')}`;
}

function checkWrites(
  { id, outcome, stored, writes }: MultiKeyCall,
  versions: Versions,
): string | undefined {
  const own = stored && versions.get(stored.key)?.find(({ writer }) => writer === id);
  if (own && own.value !== stored.value) return `stored ${own.value} instead of ${stored.value}`;
  const counts = writes.map((key) => versions.get(key)?.filter((one) => one.writer === id).length);
  const allowed = { committed: [1], notCommitted: [0], unknown: [0, 1] }[outcome];
  if (allowed.some((times) => counts.every((count = 0) => count === times))) return undefined;
  return `(${outcome}) wrote ${writes.join(', ')} this often: ${counts.join(', ')}`;
}

function seenBy(call: MultiKeyCall, key: string, value: string | null, versions: Versions): Seen {
  const all = versions.get(key) ?? [];
  const own = all.findIndex(({ writer }) => writer === call.id);
  const fits = (version: KeyVersion, at: number): boolean => {
    if (own >= 0 && at !== own - 1) return false;
    if (value !== null) return version.value === value;
    if (version.value !== null && !version.hasTtl) return false;
    // A removal may be recorded after the read that found the key absent.
    const since = version.value === null ? (all[at - 1]?.at ?? 0) : version.at;
    const isInTime = since < call.returnedAt && (all[at + 1]?.at ?? Infinity) > call.calledAt;
    return own >= 0 || isInTime;
  };
  return { key, first: all.findIndex(fits), last: all.findLastIndex(fits) };
}

function checkReads(
  { reads }: MultiKeyCall,
  seen: readonly Seen[],
  versions: Versions,
): string | undefined {
  const missed = new Map<string | undefined, string>();
  for (const { key, last } of seen) {
    if (last < 0) return `read ${key} as ${reads.get(key)}, which it was not at that time`;
    for (const { writer } of versions.get(key)?.slice(last + 1) ?? []) missed.set(writer, key);
  }
  missed.delete(undefined);
  for (const { key, first } of seen) {
    const half = versions.get(key)?.find(({ writer }, at) => at <= first && missed.has(writer));
    if (half) return `saw half of ${half.writer}: ${key}, but not ${missed.get(half.writer)}`;
  }
  return undefined;
}

class Graph {
  readonly #before = new Map<string, string[]>();

  add(earlier: string, later: string): void {
    if (earlier === later) return;
    if (!this.#before.has(later)) this.#before.set(later, []);
    this.#before.get(later)?.push(earlier);
  }

  /** A depth-first search without recursion, which uses up the edges. */
  cycle(): string[] | undefined {
    for (const start of this.#before.keys()) {
      const path = [start];
      const onPath = new Set(path);
      for (let node = path.at(-1); node !== undefined; node = path.at(-1)) {
        const next = this.#before.get(node)?.pop();
        if (next === undefined) onPath.delete(path.pop() as string);
        else if (onPath.has(next)) return path.slice(path.indexOf(next)).reverse();
        else {
          path.push(next);
          onPath.add(next);
        }
      }
    }
    return undefined;
  }
}
