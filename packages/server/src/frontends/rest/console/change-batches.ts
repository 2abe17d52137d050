/** Collects the changes that one live view shows, within limits on memory and CPU time. */
import type { Bytes } from '@cashe/codec';
import { globMatches } from '@cashe/commands';
import type { ChangedKey } from '@cashe/host';

interface ChangeFilter {
  /** Undefined for all databases. */
  readonly database: number | undefined;
  /** Glob patterns, of which a key must match one. Empty for all keys. */
  readonly patterns: readonly Bytes[];
  mayRead(key: Bytes): boolean;
}

interface ChangeBatch {
  /** An unknown number of changes was missed. */
  readonly hasGap: boolean;
  /** The number of matching changes before `changes` that did not fit. */
  readonly skipped: number;
  readonly changes: readonly ChangedKey[];
}

/** The console shows no more than this many changes. */
const CHANGES_MAX = 200;

class OverBudget {}

export class ChangeBatches {
  readonly #filter: ChangeFilter;
  #changes: ChangedKey[] = [];
  #count = 0;
  #hasGap = false;
  #stepsLeft = 0;

  constructor(filter: ChangeFilter) {
    this.#filter = filter;
  }

  /** Sets the work, in the steps of `globMatches`, that matching may take until the next call. */
  allow(steps: number): void {
    this.#stepsLeft = steps;
  }

  changed(changes: readonly ChangedKey[]): void {
    try {
      for (const change of changes) if (this.#matches(change)) this.#add(change);
    } catch (error) {
      if (!(error instanceof OverBudget)) throw error;
      this.missed();
    }
  }

  missed(): void {
    this.#hasGap = true;
  }

  /** Returns what has happened since the last call, or undefined if nothing has. */
  take(): ChangeBatch | undefined {
    if (this.#count === 0 && !this.#hasGap) return undefined;
    const changes = this.#changes.slice(-CHANGES_MAX);
    const batch = { hasGap: this.#hasGap, skipped: this.#count - changes.length, changes };
    this.#changes = [];
    this.#count = 0;
    this.#hasGap = false;
    return batch;
  }

  #add(change: ChangedKey): void {
    this.#count += 1;
    if (this.#changes.push(change) === 2 * CHANGES_MAX) this.#changes.splice(0, CHANGES_MAX);
  }

  #matches({ kind, database, key }: ChangedKey): boolean {
    const filter = this.#filter;
    if (filter.database !== undefined && filter.database !== database) return false;
    if (kind === 'flush') return true;
    if (!filter.mayRead(key)) return false;
    const { patterns } = filter;
    return patterns.length === 0 || patterns.some((one) => globMatches(one, key, this.#charge));
  }

  readonly #charge = (steps: number): void => {
    this.#stepsLeft -= steps;
    if (this.#stepsLeft < 0) throw new OverBudget();
  };
}
