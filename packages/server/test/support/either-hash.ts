/**
 * Runs a test file under one value of `cluster.slot_hash`. Its name and TEST_SEED choose which, so
 * that each run covers both, and the next seed swaps them. TEST_SLOT_HASH overrides the choice.
 */
import { basename } from 'node:path';
import { groupOfSlot, noKeyGroups, slotOfKey } from '@cashe/codec';
import { expect } from '@jest/globals';
import { startRedisNodes } from './redis-nodes.js';

const choice = slotOfKey(basename(expect.getState().testPath)) + Number(process.env.TEST_SEED);
const slotHash = process.env.TEST_SLOT_HASH ?? (choice % 2 === 0 ? 'redis' : 'murmur3');
const slots = noKeyGroups.withHash(slotHash);

export const startWithEitherHash: typeof startRedisNodes = (count, options, configuration) =>
  startRedisNodes(count, { slotHash, ...options }, configuration);

export function groupOfKey(key: string, groupCount: number): number {
  return groupOfSlot(slots.slotOfText(key), groupCount);
}
