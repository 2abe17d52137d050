/**
 * Lets the reads of one state and one millisecond share an evaluator. They write nothing, so it
 * stays empty, and setting one up costs about as much as evaluating a GET.
 */
import type { Evaluator } from '@cashe/commands';
import type { StoreView } from '@cashe/host/executor';
import type { ReplicaCommands } from './replica-commands.js';

interface Owner {
  readonly store: StoreView;
  readonly commands: ReplicaCommands;
}

export class SharedEvaluator {
  readonly #replica: Owner;
  #evaluator: Evaluator | undefined;
  #appliedIndex = 0;
  #clusterTimeMs = 0;

  constructor(replica: Owner) {
    this.#replica = replica;
  }

  /** Returns an evaluator of the applied state that has met no unlogged expiry yet. */
  at(clusterTimeMs: number): Evaluator {
    const { commands, store } = this.#replica;
    const known = this.#evaluator;
    const isSame =
      store.appliedIndex === this.#appliedIndex && clusterTimeMs === this.#clusterTimeMs;
    if (isSame && known?.metUnloggedExpiry === false) return known;
    this.#appliedIndex = store.appliedIndex;
    this.#clusterTimeMs = clusterTimeMs;
    this.#evaluator = commands.evaluator(clusterTimeMs, store.hints);
    return this.#evaluator;
  }

  /** Lets go of the evaluator, which refers to a store that a snapshot may replace. */
  release(): void {
    this.#evaluator = undefined;
  }
}
