/** Decodes a request of data.proto. */
import { type Bytes, binaryOf, CodecError, createReader, type WireReader } from '@cashe/codec';
import { ARGS_MAX } from '../execute-messages.js';
import type { RequestField, RequestScalar, RequestValues } from './data-call.js';

const [VARINT, FIXED64, LENGTH_DELIMITED] = [0, 1, 2];
/** A command would read any other text in the place of an ID as one of its options. */
const ID_CHARACTERS = /^[-+$>*(\d]*$/;

export function decodeRequest(fields: readonly RequestField[], bytes: Uint8Array): RequestValues {
  return readFields(fields, createReader(bytes));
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
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    const field = fields.find(({ number }) => number === tag >>> 3);
    if (field === undefined) {
      reader.skip(tag);
      continue;
    }
    const { name, type, label } = field;
    if (tag % 8 !== wireTypeOf(field)) throw new CodecError(`${name} has the wrong wire type`);
    const args =
      typeof type === 'string' ? [readScalar(name, type, reader)] : readMessage(type, reader);
    count += args.length;
    if (count > ARGS_MAX) throw new CodecError(`it has more than ${ARGS_MAX} values`);
    if (label === 'repeated' && values.has(name)) values.get(name)!.push(...args);
    else if (label === undefined && args[0] === zeroOf(field)) values.delete(name);
    else values.set(name, args);
  }
  return values;
}

function readMessage(fields: readonly RequestField[], reader: WireReader): Bytes[] {
  const outer = reader.enter();
  const values = readFields(fields, reader);
  reader.leave(outer);
  return fields.map((field) => values.get(field.name)?.[0] ?? zeroOf(field));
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
    case 'double':
      return String(reader.double()).replace('Infinity', 'inf');
  }
}
