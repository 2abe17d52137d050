/** A simple, independent model of key groups with names, prefixes and parts that do not overlap. */
import { hashTag, keyOfStored, slotOfKey } from '@cashe/codec';

/** Returns the function from a stored key to its slot under this value of `cluster.key_groups`. */
export function slotsUnder(keyGroups: string): (stored: string) => number {
  const groups = (keyGroups === '' ? [] : keyGroups.split(', ')).map((group) => ({
    pattern: new RegExp(`^(${group.replaceAll('*', '.*').replaceAll(' ', '|')})$`),
    name: group.replaceAll('*', '').split(' ')[0],
  }));
  return (stored) => {
    const key = keyOfStored(stored);
    return slotOfKey(groups.find(({ pattern }) => pattern.test(hashTag(key)))?.name ?? key);
  };
}
