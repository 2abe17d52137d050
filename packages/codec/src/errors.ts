/** Thrown for malformed data. The message names the offending field or the violated rule. */
export class CodecError extends Error {
  override readonly name = 'CodecError';
}
