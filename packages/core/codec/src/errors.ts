/** Thrown for malformed data. The message names the offending field or the violated rule. */
export class CodecError extends Error {
  override readonly name = 'CodecError';
}

export function unknownField(message: string, tag: number): CodecError {
  return new CodecError(`${message}: tag ${tag} is unknown`);
}

/** Returns undefined for malformed input, for callers to which that is a client's error. */
export function unlessMalformed<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch (error) {
    if (error instanceof CodecError) return undefined;
    throw error;
  }
}
