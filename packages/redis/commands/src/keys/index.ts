import type { Command } from '../command.js';
import { databaseCommands } from './database.js';
import { dumpCommands } from './dump.js';
import { expiryCommands } from './expiry.js';
import { introspectionCommands } from './introspection.js';
import { lifecycleCommands } from './lifecycle.js';
import { sortCommands } from './sort.js';
import { swapCommand } from './swap.js';
import { tagCommands } from './tags.js';

export const keyCommands: readonly Command[] = [
  ...lifecycleCommands,
  ...dumpCommands,
  ...expiryCommands,
  ...databaseCommands,
  swapCommand,
  ...sortCommands,
  ...introspectionCommands,
  ...tagCommands,
];
