import type { Command } from '../command.js';
import { hashCommands } from './hashes.js';
import { listEndCommands } from './list/ends.js';
import { listItemCommands } from './list/items.js';
import { setCommands } from './sets.js';

export const collectionCommands: readonly Command[] = [
  ...hashCommands,
  ...setCommands,
  ...listEndCommands,
  ...listItemCommands,
];
