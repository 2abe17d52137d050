import { type Code, CodecError, codeOf } from '@cashe/codec';

/** Stored data is read strictly, so a code from a newer release is an error. */
export function knownCode(number: number): Code {
  const code = codeOf(number);
  if (code === undefined) throw new CodecError(`${number} is not a known status code`);
  return code;
}
