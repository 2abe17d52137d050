import type { Command } from '../command.js';
import { counterCommands } from './counters.js';
import { valueCommands } from './values.js';

export const stringCommands: readonly Command[] = [...valueCommands, ...counterCommands];
