/** Counts what a run has done with shards, so that a search can show what it has checked. */
import { isKeyMove, type StateMachine } from '@cashe/store';

type ShardEvent =
  | 'splits'
  | 'merges'
  | 'regroupings'
  | 'key moves'
  | 'gathered during key moves'
  | 'commits during key moves'
  | 'cross-shard commits'
  | 'gathered commits'
  | 'gathered during splits'
  | 'gathered during merges'
  | 'commits during splits'
  | 'commits during merges';

export class ShardCoverage {
  readonly counts: Map<ShardEvent, number> = new Map();
  #index = 0;
  #running: 'splits' | 'merges' | 'key moves' | undefined;
  #keyGroups: string | undefined;
  /** The shards in which each transaction has written. */
  readonly #shards = new Map<string, Set<number>>();

  get mergesBegun(): number {
    return (this.counts.get('merges') ?? 0) + (this.#running === 'merges' ? 1 : 0);
  }

  /** Called whenever a replica of the meta group has applied an entry. */
  applied(meta: StateMachine): void {
    if (meta.appliedIndex <= this.#index) return;
    this.#index = meta.appliedIndex;
    const { keyGroups } = meta.settings();
    if (keyGroups !== (this.#keyGroups ?? keyGroups)) this.#count('regroupings');
    this.#keyGroups = keyGroups;
    const { slots, split } = meta.groups();
    if (split === undefined) {
      if (this.#running !== undefined) this.#count(this.#running);
      this.#running = undefined;
    } else if (isKeyMove(split)) {
      this.#running = 'key moves';
    } else {
      const isMerge = split.parts.some(
        ({ group }) => group !== split.group && slots.includes(group),
      );
      this.#running ??= isMerge ? 'merges' : 'splits';
    }
  }

  written(transaction: string, group: number): void {
    const shards = this.#shards.get(transaction) ?? new Set();
    if (shards.size === 1 && !shards.has(group)) {
      this.#count('cross-shard commits');
      if (this.#running !== undefined) this.#count(`commits during ${this.#running}`);
    }
    this.#shards.set(transaction, shards.add(group));
  }

  /** Called when the coordinator has committed a script, a RENAME or a COPY. */
  gathered(): void {
    this.#count('gathered commits');
    if (this.#running !== undefined) this.#count(`gathered during ${this.#running}`);
  }

  #count(event: ShardEvent): void {
    this.counts.set(event, (this.counts.get(event) ?? 0) + 1);
  }
}
