/** Helpers with which `apply` decodes an entry and classifies its command. */
import { CodecError, type EntryCommand } from '@cashe/codec';
import { decodeForApply } from './decoded-entry.js';
import { StateMachineError } from './error.js';
import type { DecodedEntry } from './types.js';

/** Commands that do not change cluster metadata (nodes, placement, settings or access policy). */
const dataCommands: ReadonlySet<EntryCommand['kind'] | undefined> = new Set([
  undefined,
  'openSession',
  'closeSession',
  'moveSlots',
  'moveKeys',
]);

export function isMeta(command: EntryCommand | undefined): boolean {
  return !dataCommands.has(command?.kind);
}

export function decodeCommitted(data: Uint8Array): DecodedEntry {
  try {
    return decodeForApply(data);
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    throw new StateMachineError(error.message, { cause: error });
  }
}
