/** PostgreSQL's snapshots, which say whose commits a result can have seen. */

/** Transaction ids have 64 bits, but no server gets beyond the 53 that a number holds. */
export interface Snapshot {
  readonly text: string;
  /** The transactions from this id on had not ended. */
  readonly xmax: number;
  /** Nor had these, in ascending order. */
  readonly running: readonly number[];
  /** How many transactions had ended. A snapshot sees all that one of a lower rank sees. */
  readonly rank: number;
}

/** Committed transactions with ids from `min` to `max`, which all snapshots from `rank` on see. */
export interface Commits {
  readonly min: number;
  readonly max: number;
  readonly rank: number;
}

const SNAPSHOT = /^\d+:(\d+):([\d,]*)$/;

export function parseSnapshot(text: string): Snapshot | undefined {
  const [, end, list] = SNAPSHOT.exec(text) ?? [];
  if (end === undefined) return undefined;
  const running = list ? list.split(',').map(Number) : [];
  return { text, xmax: Number(end), running, rank: Number(end) - running.length };
}

/**
 * A snapshot sees the commits if its rank is high enough, or if their whole range had ended. The
 * first test keeps hits while a long transaction runs. The second accepts a result that another
 * process has loaded between two reads of this one. It may wrongly return false if an unrelated
 * transaction with an id in the range was running.
 */
export function sees(snapshot: Snapshot, commits: Commits | undefined): boolean {
  if (commits === undefined || snapshot.rank >= commits.rank) return true;
  const { min, max } = commits;
  return max < snapshot.xmax && !snapshot.running.some((xid) => min <= xid && xid <= max);
}

export function union(known: Commits | undefined, more: Commits): Commits {
  if (known === undefined) return more;
  return {
    min: Math.min(known.min, more.min),
    max: Math.max(known.max, more.max),
    rank: Math.max(known.rank, more.rank),
  };
}
