/** Decodes a request of data.proto. */
import {
  type Bytes,
  binaryOf,
  CodecError,
  createRequestReader,
  type WireReader,
} from '@cashe/codec';
import { ARGS_MAX } from '../execute-messages.js';
import type { RequestField, RequestScalar, RequestValues } from './data-call.js';

const [VARINT, FIXED64, LENGTH_DELIMITED] = [0, 1, 2];
/** A command would read any other text in the place of an ID as one of its options. */
const ID_CHARACTERS = /^[-+$>*(\d]*$/;

export function decodeRequest(fields: readonly RequestField[], bytes: Uint8Array): RequestValues {
  return readFields(fields, createRequestReader(bytes));
}

/** The argument for a singular field that is not set. */
export function zeroOf(field: RequestField): Bytes {
  return wireTypeOf(field) === LENGTH_DELIMITED ? '' : '0';
}

function wireTypeOf({ type }: RequestField): number {
  if (typeof type !== 'string' || type === 'bytes' || type === 'string' || type === 'id') {
    return LENGTH_DELIMITED;
  }
  return type === 'double' ? FIXED64 : VARINT;
}

function readFields(fields: readonly RequestField[], reader: WireReader): RequestValues {
  const values: RequestValues = new Map();
  let count = 0;
  for (let at = nextField(fields, reader); at >= 0; at = nextField(fields, reader)) {
    const field = fields[at]!;
    const { name, type, label } = field;
    const args = (label === 'repeated' && values.get(name)) || [];
    count += typeof type === 'string' ? 1 : type.length;
    if (typeof type === 'string') args.push(readScalar(name, type, reader));
    else readMessage(type, reader, args);
    if (count > ARGS_MAX) throw new CodecError(`it has more than ${ARGS_MAX} values`);
    if (label === undefined && args[0] === zeroOf(field)) values.delete(name);
    else values.set(name, args);
  }
  return values;
}

/** Skips unknown fields. Returns the index of the next known one, or -1 at the message's end. */
function nextField(fields: readonly RequestField[], reader: WireReader): number {
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    for (let at = 0; at < fields.length; at++) {
      const field = fields[at]!;
      if (field.number !== tag >>> 3) continue;
      if (tag % 8 === wireTypeOf(field)) return at;
      throw new CodecError(`${field.name} has the wrong wire type`);
    }
    reader.skip(tag);
  }
  return -1;
}

/** Appends one argument for each field. A nested message has only singular scalars. */
function readMessage(fields: readonly RequestField[], reader: WireReader, args: Bytes[]): void {
  const first = args.length;
  for (const field of fields) args.push(zeroOf(field));
  const outer = reader.enter();
  for (let at = nextField(fields, reader); at >= 0; at = nextField(fields, reader)) {
    const { name, type } = fields[at]!;
    args[first + at] = readScalar(name, type as RequestScalar, reader);
  }
  reader.leave(outer);
}

function readScalar(name: string, type: RequestScalar, reader: WireReader): Bytes {
  const { bytes } = reader;
  switch (type) {
    case 'bytes':
      return binaryOf(bytes, reader.start(), reader.pos);
    case 'string':
      return binaryOf(bytes, reader.key().keyStart, reader.pos);
    case 'id': {
      const id = reader.string();
      if (!ID_CHARACTERS.test(id)) throw new CodecError(`${name} needs a stream ID, such as 5-0`);
      return id;
    }
    default:
      try {
        return readNumber(type, reader);
      } catch (error) {
        throw error instanceof CodecError ? new CodecError(`${name}: ${error.message}`) : error;
      }
  }
}

function readNumber(
  type: Exclude<RequestScalar, 'bytes' | 'string' | 'id'>,
  reader: WireReader,
): Bytes {
  switch (type) {
    case 'bool':
    case 'uint64':
      return String(reader.uint());
    case 'uint32':
      return String(reader.uint32());
    case 'seconds':
      return String(reader.uint32() / 1000);
    case 'int64':
    case 'long':
      return String(reader.int64());
    case 'double': {
      const value = reader.double();
      return Number.isFinite(value) ? String(value) : String(value).replace('Infinity', 'inf');
    }
  }
}
