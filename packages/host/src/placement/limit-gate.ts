/** Runs on the meta group's leader, and delays new cache limits while shards are lending memory. */
import { shardsOf } from '@cashe/store';
import type { Clock, Logger } from '../ports.js';
import { type Meta, memoryOf, nodeBudget, type Reports, unassigned } from './shard-memory.js';
import { shrinkBudgets, shrinkOf } from './shrink-loans.js';

interface GateParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly reported: Reports;
}

/** A shard without a leader delays a removal only for this long. */
const LOWERING_WAIT_MS_MAX = 10_000;
/** Shards lend only after a migration. One that moves no slot for this long may be stuck. */
const MIGRATION_WAIT_MS_MAX = 60_000;
/** Lent memory that no shard has taken after this time is left over. */
const RAISING_WAIT_MS_MAX = 3_000;

export class LimitGate {
  readonly #parts: GateParts;
  /** The state of the migration when the wait began, or undefined if nothing is waiting. */
  #stage: string | undefined;
  #sinceMs = 0;

  constructor(parts: GateParts) {
    this.#parts = parts;
  }

  /** `perNode` is the planned `cluster.slots_per_node`, or undefined if no change is planned. */
  delays(meta: Meta, perNode: number | undefined): boolean {
    const { clock, log, reported } = this.#parts;
    const { split } = meta.groups();
    const stage = split === undefined ? '' : `${reported(split.group)?.slots}`;
    if (stage !== this.#stage) this.#sinceMs = clock.nowMs();
    this.#stage = perNode === undefined ? undefined : stage;
    if (perNode === undefined) return false;
    const waitedMs = clock.nowMs() - this.#sinceMs;
    const factor = perNode / nodeBudget(meta);
    const shards = memoryOf(meta, reported);
    // The nodes only seem to have room until the borrower takes its loan.
    if (factor <= 1)
      return shards.length > 0 && unassigned(shards) > 0 && waitedMs < RAISING_WAIT_MS_MAX;
    const overfull = shardsOf(meta.groups())
      .flatMap(({ group }) => reported(group) ?? [])
      .filter(({ budgetSlots, slots, usedSlots }) => usedSlots * factor > (budgetSlots || slots));
    if (overfull.length === 0 || !meta.nodes().some(({ leaving }) => leaving)) return false;
    const shrink = shrinkOf(meta);
    const mayLend = shrink && (shards.length === 0 || shrinkBudgets(shards, shrink).size > 0);
    const waitMs = split === undefined ? LOWERING_WAIT_MS_MAX : MIGRATION_WAIT_MS_MAX;
    if (mayLend && waitedMs < waitMs) return true;
    log.warn('the data does not fit the remaining nodes', {
      groups: overfull.map(({ group }) => group),
    });
    return false;
  }
}
