import type { Command } from '../command.js';
import { bitFieldCommands } from './bitfields.js';
import { bitCommands } from './bits.js';
import { counterCommands } from './counters.js';
import { lcsCommand } from './lcs.js';
import { rangeCommands } from './ranges.js';
import { valueCommands } from './values.js';

export const stringCommands: readonly Command[] = [
  ...valueCommands,
  ...counterCommands,
  ...rangeCommands,
  lcsCommand,
  ...bitCommands,
  ...bitFieldCommands,
];
