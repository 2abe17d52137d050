/**
 * The text of `cluster.shard_budgets`, such as `17 soft 1=300-16 2=724`: the settings revision that
 * the plan was made at, and each shard's budget in slots. Under a soft plan, a shard keeps the
 * memory that it uses, except for the amount after the minus sign. A shard adopts a plan when the
 * text changes, so the revision makes a repeated plan count as new. See
 * docs/internals/sharding.md#memory.
 */
import { CodecError } from '../errors.js';
import { shardBytesMin } from '../limits.js';

/** Slots by group. */
type Amounts = ReadonlyMap<number, number>;

interface BudgetPlan {
  readonly budgets: Amounts;
  /** What each shard may evict. Undefined unless the plan is soft. */
  readonly evictions: Amounts | undefined;
}

const SOFT = 'soft';
const DIVIDED_VALUES_MIN = 3;
const KEPT_PART = 1 / 128;

export function encodeShardBudgets(revision: number, { budgets, evictions }: BudgetPlan): string {
  const items = [...budgets].map(([group, slots]) => {
    const evicted = evictions?.get(group) ?? 0;
    return evicted > 0 ? `${group}=${slots}-${evicted}` : `${group}=${slots}`;
  });
  return [revision, ...(evictions ? [SOFT] : []), ...items].join(' ');
}

/** Throws a CodecError if the text is malformed. */
export function decodeShardBudgets(text: string): BudgetPlan {
  const items = text.split(' ').slice(1);
  const budgets = new Map<number, number>();
  const evictions = items[0] === SOFT ? new Map<number, number>() : undefined;
  for (const item of items.slice(evictions ? 1 : 0)) {
    const [, group, slots, evicted = 0] = /^(\d{1,4})=([1-9]\d{0,3})(?:-(\d+))?$/.exec(item) ?? [];
    if (slots === undefined) throw new CodecError('a shard budget must have the form GROUP=SLOTS');
    budgets.set(Number(group), Number(slots));
    evictions?.set(Number(group), Number(evicted));
  }
  return { budgets, evictions };
}

/** A soft plan that lists no shard. Each keeps its data, even if the entry lowers its limits. */
export function emptyPlan(revision: number): string {
  return `${revision} ${SOFT}`;
}

export function isEmptyPlan(text: string): boolean {
  return text.endsWith(SOFT);
}

/**
 * The bytes that a shard may use, whatever its budget: room for one value. Under soft plans a write
 * can wait for that room instead, unless the cache is too small to be worth dividing.
 */
export function budgetBytesMin(
  settings: Readonly<{ bytesMax: number; shardBudgets: string; valueBytesMax: number }>,
  isSoft: boolean = settings.shardBudgets.includes(SOFT),
): number {
  const bytes = Math.min(settings.bytesMax, shardBytesMin(settings.valueBytesMax));
  const isDivided = isSoft && settings.bytesMax >= DIVIDED_VALUES_MIN * bytes;
  return isDivided ? Math.min(bytes, Math.floor(settings.bytesMax * KEPT_PART)) : bytes;
}
