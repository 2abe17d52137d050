import type { Command } from '../command.js';
import { fieldTtlCommands } from './hash/ttls.js';
import { hashCommands } from './hashes.js';
import { listEndCommands } from './list/ends.js';
import { listItemCommands } from './list/items.js';
import { setCommands } from './sets.js';
import { sortedSetAlgebraCommands } from './sorted-set/algebra.js';
import { sortedSetMemberCommands } from './sorted-set/members.js';
import { sortedSetPopCommands } from './sorted-set/pops.js';
import { sortedSetRangeCommands } from './sorted-set/ranges.js';
import { claimCommands } from './stream/claims.js';
import { deliveryCommands } from './stream/deliveries.js';
import { groupCommand } from './stream/group-admin.js';
import { streamInfoCommand } from './stream/info.js';
import { streamReadCommands } from './stream/reads.js';
import { streamWriteCommands } from './stream/writes.js';

export const collectionCommands: readonly Command[] = [
  ...hashCommands,
  ...fieldTtlCommands,
  ...setCommands,
  ...sortedSetMemberCommands,
  ...sortedSetRangeCommands,
  ...sortedSetPopCommands,
  ...sortedSetAlgebraCommands,
  ...listEndCommands,
  ...listItemCommands,
  ...streamWriteCommands,
  ...streamReadCommands,
  groupCommand,
  ...deliveryCommands,
  ...claimCommands,
  streamInfoCommand,
];
