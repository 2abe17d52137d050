import type { Command } from '../command.js';

export const collectionCommands: readonly Command[] = [];
