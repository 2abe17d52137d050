import { Code } from '@cashe/codec';

/** The result of an entry's command. The message must be deterministic, like all of `apply`. */
export interface CommandResponse {
  readonly code: Code;
  readonly message: string;
}

export const commandDone: CommandResponse = Object.freeze({ code: Code.OK, message: '' });
