import { Code } from '@cashe/codec';

/** What became of an entry's command. Messages are part of answers: deterministic (R11). */
export interface CommandResponse {
  readonly code: Code;
  readonly message: string;
}

export const commandDone: CommandResponse = Object.freeze({ code: Code.OK, message: '' });
