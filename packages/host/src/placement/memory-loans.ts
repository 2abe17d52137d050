/**
 * Ends the loans of memory that a split leaves behind when one shard's data exceeds the share of
 * its slots. That shard returns to its share once its data fits again, and the lenders follow when
 * no shard has more than its share. A key group that grows later gets a loan too, and so does a
 * shard that would not fit after a node has left. See
 * docs/internals/sharding.md#memory-during-a-split.
 */
import { SLOT_COUNT } from '@cashe/codec';
import type { GroupsState } from '@cashe/store';
import type { Replica } from '../replica/replica.js';
import { borrowerOf, budgetFor, mayBorrow } from './group-growth.js';
import { isMoving, type ReportedGroup } from './group-heartbeats.js';
import { type Meta, memoryOf, nodeBudget, type ShardMemory } from './shard-memory.js';
import { shrinkBudgets, shrinkOf } from './shrink-loans.js';
import { setBudget } from './split-budget.js';

type Shard = Pick<Replica, 'group' | 'isSettled' | 'store' | 'proposeControl' | 'loanWait'>;

/** A shard returns a loan when its data fills at most this fraction of its own share. */
const RETURN_BELOW = 3 / 4;

export class MemoryLoans {
  readonly #reported: (group: number) => ReportedGroup | undefined;
  #isBusy = false;

  constructor(reported: (group: number) => ReportedGroup | undefined) {
    this.#reported = reported;
  }

  /** Begins or ends one loan of a shard that this node leads, if any is due. */
  step(meta: Meta, replicas: Iterable<Shard>): void {
    const groups = meta.groups();
    const mayLend = !meta.slots.keys.groups.isEmpty || shrinkOf(meta) !== undefined;
    const shards = mayLend ? memoryOf(meta, this.#reported) : [];
    for (const replica of replicas) {
      const own = shards.find(({ group }) => group === replica.group);
      replica.loanWait.mayBorrow = own !== undefined && mayBorrow(own, shards, nodeBudget(meta));
      if (this.#isBusy || groups.split !== undefined || !replica.isSettled) continue;
      const slots = abandonedBudget(replica, groups) ?? this.#nextBudget(replica, meta, shards);
      if (slots === undefined) continue;
      this.#isBusy = replica.proposeControl(setBudget(slots), Infinity, () => {
        this.#isBusy = false;
      });
    }
  }

  /** 0 ends a loan, and undefined leaves the budget as it is. */
  #nextBudget(replica: Shard, meta: Meta, shards: readonly ShardMemory[]): number | undefined {
    // What a slot is worth depends on the settings, so reports under different ones do not compare.
    const lags = ({ group }: ShardMemory): boolean =>
      this.#reported(group)?.settingsRevision !== meta.settingsRevision();
    if (shards.some(lags)) return undefined;
    const { group, store } = replica;
    const own = shards.find((one) => one.group === group);
    const isReported = own?.budget === (store.slots.state.grant?.slots ?? store.slots.count);
    const shrink = shrinkOf(meta);
    if (shrink) return isReported ? shrinkBudgets(shards, shrink).get(group) : undefined;
    const borrower = borrowerOf(shards, nodeBudget(meta));
    if (borrower === undefined) return this.#isDue(replica, meta.groups()) ? 0 : undefined;
    return isReported ? budgetFor(own, borrower, shards) : undefined;
  }

  #isDue({ store }: Shard, groups: GroupsState): boolean {
    const { state } = store.slots;
    if (state.grant === undefined || isMoving(state)) return false;
    const { count } = store.slots;
    if (state.grant.slots > count) return store.slotsNeeded() <= count * RETURN_BELOW;
    return [...new Set(groups.slots)].every((group) => {
      const reported = this.#reported(group);
      return reported?.isMovingSlots === false && reported.budgetSlots <= reported.slots;
    });
  }
}

/**
 * Returns the budget of a source that still names a partner although their split has ended, which
 * happens if single-node recovery lost its last entry. It would block the end of every loan.
 */
function abandonedBudget({ store }: Shard, groups: GroupsState): number | undefined {
  const { grant } = store.slots.state;
  if (grant === undefined || grant.partner === 0) return undefined;
  return groups.slots.includes(grant.partner) ? grant.slots : undefined;
}

/**
 * Returns each shard's budget, given its number of slots. After a restart some shards have not
 * reported yet. They may be lenders or borrowers, so they divide what the others leave.
 */
export function estimateBudgets(
  owned: ReadonlyMap<number, number>,
  reported: (group: number) => Pick<ReportedGroup, 'budgetSlots'> | undefined,
): ReadonlyMap<number, number> {
  const budgets = new Map<number, number>();
  let left = SLOT_COUNT;
  let unreportedSlots = 0;
  for (const [group, slots] of owned) {
    const report = reported(group);
    if (report === undefined) unreportedSlots += slots;
    else budgets.set(group, report.budgetSlots || slots);
    left -= budgets.get(group) ?? 0;
  }
  for (const [group, slots] of owned) {
    if (budgets.has(group)) continue;
    budgets.set(group, Math.max(1, Math.floor((left * slots) / unreportedSlots)));
  }
  return budgets;
}
