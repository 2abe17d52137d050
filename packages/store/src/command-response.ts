import { Code, type EntryCommand } from '@cashe/codec';

/** The result of an entry's command. The message must be deterministic, like all of `apply`. */
export interface CommandResponse {
  readonly code: Code;
  readonly message: string;
}

export const commandDone: CommandResponse = Object.freeze({ code: Code.OK, message: '' });

/** Commands that do not change cluster metadata (nodes, placement, settings or access policy). */
const dataCommands: ReadonlySet<EntryCommand['kind'] | undefined> = new Set([
  undefined,
  'openSession',
  'closeSession',
  'moveSlots',
  'moveKeys',
  'setBudget',
]);

export function isMeta(command: EntryCommand | undefined): boolean {
  return !dataCommands.has(command?.kind);
}
