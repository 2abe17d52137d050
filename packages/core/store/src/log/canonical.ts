/**
 * Strict decoding on top of generated protobuf code. Generated decoders skip unknown fields, let a
 * repeated field overwrite the first, truncate oversized integers and replace invalid UTF-8. Logs
 * and snapshots must reject all of that, so a value is accepted only if it re-encodes to the bytes
 * that it was decoded from.
 */
import { CodecError, compareBytes } from '@cashe/codec';

/** Throws a CodecError unless `bytes` is exactly what `encode` writes for the decoded value. */
export function decodeCanonical<T>(
  name: string,
  bytes: Uint8Array,
  decode: (bytes: Uint8Array) => T,
  encode: (value: T) => Uint8Array,
): T {
  const value = withCodecErrors(name, () => decode(bytes));
  if (
    compareBytes(
      withCodecErrors(name, () => encode(value)),
      bytes,
    ) === 0
  )
    return value;
  throw new CodecError(`${name}: a field is unknown, repeated or invalid`);
}

/** Converts the plain errors that generated code throws for bad data to CodecErrors. */
export function withCodecErrors<T>(name: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    if (error instanceof CodecError) throw error;
    throw new CodecError(`${name}: ${String(error)}`, { cause: error });
  }
}
