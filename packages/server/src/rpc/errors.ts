import { CodecError } from '@cashe/codec';
import type { status } from '@grpc/grpc-js';
import { errorText } from '../system/errors.js';

/** The gRPC status with which a peer's call is rejected. */
export interface CallRejection {
  readonly code: status;
  readonly details: string;
}

/** Runs a decoder and returns any exception as a CodecError. */
export function tryDecode<T>(decode: () => T): T | CodecError {
  try {
    return decode();
  } catch (error) {
    return new CodecError(errorText(error));
  }
}

/** Runs a generated decoder, and throws any exception as a CodecError that names the message. */
export function decodeNamed<T>(name: string, decode: () => T): T {
  const result = tryDecode(decode);
  if (result instanceof CodecError) throw new CodecError(`${name}: ${result.message}`);
  return result;
}
