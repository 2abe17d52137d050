import type { Command } from '../command.js';
import { expiryCommands } from './expiry.js';
import { lifecycleCommands } from './lifecycle.js';

export const keyCommands: readonly Command[] = [...lifecycleCommands, ...expiryCommands];
