/** Statistics of one or more runs, as plain data that can be summed and passed between threads. */
export interface RunStats {
  readonly virtualMs: number;
  readonly events: number;
  readonly calls: number;
  readonly unknown: number;
  /** See `Groups.staleResponses`. */
  readonly staleResponses: number;
  readonly elections: number;
  /** Number of faults scheduled, whether injected or skipped. */
  readonly faultCount: number;
  readonly faults: ReadonlyMap<string, number>;
  /** The counts of `ShardCoverage`. */
  readonly sharding: ReadonlyMap<string, number>;
  /** Number of keys for which the linearizability check was inconclusive. */
  readonly undecided: number;
}

export const noStats: RunStats = {
  virtualMs: 0,
  events: 0,
  calls: 0,
  unknown: 0,
  staleResponses: 0,
  elections: 0,
  faultCount: 0,
  faults: new Map(),
  sharding: new Map(),
  undecided: 0,
};

export function addStats(one: RunStats, other: RunStats): RunStats {
  return {
    virtualMs: one.virtualMs + other.virtualMs,
    events: one.events + other.events,
    calls: one.calls + other.calls,
    unknown: one.unknown + other.unknown,
    staleResponses: one.staleResponses + other.staleResponses,
    elections: one.elections + other.elections,
    faultCount: one.faultCount + other.faultCount,
    faults: addCounts(one.faults, other.faults),
    sharding: addCounts(one.sharding, other.sharding),
    undecided: one.undecided + other.undecided,
  };
}

function addCounts(one: RunStats['faults'], other: RunStats['faults']): RunStats['faults'] {
  const sums = new Map(one);
  for (const [name, count] of other) sums.set(name, (sums.get(name) ?? 0) + count);
  return sums;
}

export function describeSharding({ sharding }: RunStats): string {
  return Array.from(sharding, ([name, count]) => `, ${count} ${name}`).join('');
}
