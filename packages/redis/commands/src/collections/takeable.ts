/** What a key holds for the clients that wait to take something from it. */
import type { Bytes, StoredValue, ValueType } from '@cashe/codec';
import { undeliveredCount } from './stream/groups.js';

/**
 * Counts what a blocked command could take from a value: the items of a list or sorted set, or the
 * entries that a consumer group has yet to deliver. Returns undefined if that group does not exist.
 */
export function takeableCount(
  value: StoredValue | undefined,
  type: ValueType,
  group: Bytes | undefined,
): number | undefined {
  const elements = value?.type === type ? value.elements : undefined;
  if (group !== undefined) return elements && undeliveredCount(elements, group);
  // A sorted set stores each member twice.
  return (elements?.size ?? 0) / (type === 'zset' ? 2 : 1);
}
