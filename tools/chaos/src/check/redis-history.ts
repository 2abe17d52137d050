/**
 * Records and checks the counters and queues of the Redis workload. Every increment returns a
 * different value and every pushed element is unique. The results therefore reveal the order of the
 * calls, and linearizability can be checked without a search.
 */
import type { HistoryOutcome } from '@cashe/simulator';

export interface RedisCall {
  /** `count` reads a counter. Only the final pop of a queue may take more than one element. */
  readonly kind: 'increment' | 'count' | 'push' | 'pop';
  readonly key: string;
  readonly element?: string;
}

interface RedisReturn {
  readonly outcome: HistoryOutcome;
  readonly count?: number | undefined;
  readonly popped?: readonly string[];
}

interface RedisOp extends RedisCall, RedisReturn {
  /** Positions in the total order of all calls and returns. */
  readonly called: number;
  readonly returned: number;
}

export class RedisHistory {
  readonly #byKey: Map<string, RedisOp[]> = new Map();
  #order = 0;

  get keys(): readonly string[] {
    return [...this.#byKey.keys()];
  }

  get ops(): readonly RedisOp[] {
    return [...this.#byKey.values()].flat();
  }

  /** Records a call, and returns the function that records its return. */
  begin(call: RedisCall): (result: RedisReturn) => void {
    const called = this.#order++;
    const ops = this.#byKey.get(call.key) ?? [];
    this.#byKey.set(call.key, ops);
    return (result) => void ops.push({ ...call, ...result, called, returned: this.#order++ });
  }

  /** Describes the first violation on each key. Call it after all calls have returned. */
  violations(): string[] {
    return [...this.#byKey].flatMap(([key, all]) => {
      const ops = all.filter(({ outcome }) => outcome !== 'notCommitted');
      const isQueue = ops.some(({ kind }) => kind === 'push' || kind === 'pop');
      const violation = isQueue ? queueViolation(ops) : counterViolation(ops);
      return violation === undefined ? [] : [`${key}: ${violation}`];
    });
  }
}

function counterViolation(ops: readonly RedisOp[]): string | undefined {
  const increments = ops.filter(({ kind }) => kind === 'increment');
  const done = ops.filter(({ outcome }) => outcome === 'ok');
  const returned = new Set<number>();
  for (const op of done) {
    const { kind, count = Number.NaN } = op;
    const before = done.filter((other) => other.returned < op.called);
    const step = kind === 'increment' ? 1 : 0;
    const least = before.reduce((most, other) => Math.max(most, other.count ?? 0), 0) + step;
    const most = increments.filter(({ called }) => called < op.returned).length;
    if (!(count >= least && count <= most)) {
      return `call ${op.called} (${kind}) returned ${count}, expected ${least} to ${most}`;
    }
    if (step === 1 && returned.has(count)) return `two increments returned ${count}`;
    if (step === 1) returned.add(count);
  }
  return undefined;
}

function queueViolation(ops: readonly RedisOp[]): string | undefined {
  const pushes = ops.filter(({ kind }) => kind === 'push');
  const pops = ops.filter(({ kind, outcome }) => kind === 'pop' && outcome === 'ok');
  const popOf = new Map<string | undefined, RedisOp>();
  for (const pop of pops) {
    for (const element of pop.popped ?? []) {
      if (popOf.has(element)) return `${element} was popped twice`;
      popOf.set(element, pop);
      if (pushes.some((push) => push.element === element && push.called < pop.returned)) continue;
      return `${element} was popped, but not pushed`;
    }
  }
  const acknowledged = pushes.filter(({ outcome }) => outcome === 'ok');
  for (const pop of pops) {
    // These elements were certainly in the queue throughout the pop.
    const waiting = acknowledged.filter(({ element, returned }) => {
      return returned < pop.called && (popOf.get(element)?.called ?? 0) > pop.returned;
    });
    const [taken] = pop.popped ?? [];
    const pushedAt = pushes.find(({ element }) => element === taken)?.called ?? Infinity;
    const skipped = waiting.find(({ returned }) => returned < pushedAt);
    if (skipped !== undefined) return `a pop skipped ${skipped.element} and returned ${taken}`;
  }
  // Each pop with an unknown outcome may have taken one element.
  const unknown = ops.filter(({ kind, outcome }) => kind === 'pop' && outcome === 'unknown');
  const lost = acknowledged.filter(({ element }) => !popOf.has(element));
  if (lost.length <= unknown.length) return undefined;
  return `${lost.map(({ element }) => element)} lost, with ${unknown.length} unknown pops`;
}
