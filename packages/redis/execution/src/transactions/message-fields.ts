/** Reads the fields of a message of two-phase commit. Each throws a CodecError for another type. */
import { type Bytes, CodecError, isArrayReply, type Reply, textOfBinary } from '@cashe/codec';

export function listOf(value: Reply | undefined): readonly Reply[] {
  if (value === undefined || !isArrayReply(value)) throw malformed();
  return value;
}

export function countOf(value: Reply | undefined): number {
  if (typeof value !== 'number' || value < 0) throw malformed();
  return value;
}

export function bytesOf(value: Reply | undefined): Bytes {
  if (typeof value !== 'string') throw malformed();
  return value;
}

export function textOf(value: Reply | undefined): string {
  return textOfBinary(bytesOf(value)) ?? '';
}

export function malformed(): CodecError {
  return new CodecError('a message of two-phase commit is malformed');
}
