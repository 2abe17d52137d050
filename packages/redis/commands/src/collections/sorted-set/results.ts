/** Sorted sets that a command has computed. */
import type { Bytes } from '@cashe/codec';
import type { CommandContext } from '../../command.js';
import { clearDestination } from '../shared/destination.js';
import { chargeSort, compareBytes } from '../shared/names.js';
import { type Scored, SortedSet } from './sorted-set.js';

/** Sorts in place, by score and then by member. */
export function sortByScore(context: CommandContext, scored: Scored[]): Scored[] {
  chargeSort(
    context,
    scored.length,
    scored.reduce((sum, { member }) => sum + member.length, 0),
  );
  return scored.sort((a, b) => a.score - b.score || compareBytes(a.member, b.member));
}

/** Replaces the key with the members, and returns their number. */
export function storeResult(
  context: CommandContext,
  key: Bytes,
  scored: readonly Scored[],
  event: string,
): number {
  clearDestination(context, key, scored.length);
  new SortedSet(context, key).fill(scored, sortByScore(context, [...scored]));
  if (scored.length > 0) context.notify('z', event, key);
  return scored.length;
}
