/** Keys that share hash slots, but whose key groups place them in different shards. */
import { waitUntil } from '@cashe/bench';
import type { Cashe } from '@cashe/client';
import { slotOfKey } from '@cashe/codec';

export const range = (length: number): number[] => Array.from({ length }, (_, at) => at);

const prefixIn = (third: number): string =>
  range(99)
    .map((at) => `k${at}:`)
    .find((prefix) => Math.floor(slotOfKey(prefix) / 342) === third) ?? '';

/** The prefixes of the key groups in the first and the second shard. */
export const LOW: string = prefixIn(0);
export const MIDDLE: string = prefixIn(1);

function inSlot(prefix: string, slot: number): string {
  for (let at = 0; ; at++) if (slotOfKey(prefix + at) === slot) return prefix + at;
}

/** For each of two hash slots, one key per shard. */
export function collidingKeys(name: string): string[] {
  return [1000, 1001].flatMap((slot) => [LOW, MIDDLE, 'k-'].map((one) => inSlot(one + name, slot)));
}

export async function migrated({ admin }: Cashe): Promise<void> {
  await waitUntil('the migration', 200_000, async () => {
    return (await admin.listMembers({})).splitting === undefined || undefined;
  });
}

export async function splitWithGroups(cashe: Cashe): Promise<void> {
  await cashe.admin.changeSettings({ changes: { keyGroups: `${LOW}*, ${MIDDLE}*` } });
  await cashe.admin.splitGroup({ group: 0, into: 3 });
  await migrated(cashe);
}
