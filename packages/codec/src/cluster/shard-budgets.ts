/**
 * The text of `cluster.shard_budgets`, such as `17 1=300 2=724`: the settings revision that the
 * plan was made at, and each shard's budget in slots. A shard adopts a plan when the text changes,
 * so the revision makes a repeated plan count as new. See docs/internals/sharding.md#memory.
 */
import { CodecError } from '../errors.js';

export function encodeShardBudgets(revision: number, budgets: ReadonlyMap<number, number>): string {
  return [revision, ...[...budgets].map(([group, slots]) => `${group}=${slots}`)].join(' ');
}

/** Returns the budgets by group. Throws a CodecError if the text is malformed. */
export function decodeShardBudgets(text: string): ReadonlyMap<number, number> {
  const budgets = new Map<number, number>();
  for (const item of text.split(' ').slice(1)) {
    const [, group, slots] = /^(\d{1,4})=([1-9]\d{0,3})$/.exec(item) ?? [];
    if (slots === undefined) throw new CodecError('a shard budget must have the form GROUP=SLOTS');
    budgets.set(Number(group), Number(slots));
  }
  return budgets;
}
