/** Encodes and decodes protobuf messages by their generated fields. */
import {
  CodecError,
  createReader,
  createWriter,
  type WireReader,
  type WireWriter,
} from '@cashe/codec';
import { addEnumNames } from './enum-names.js';
import type { MessageType, TypedField } from './message-type.js';
import type { Message } from './schema.js';

const LENGTH_DELIMITED = 2;

/** The message must come from `checkedRequest`. */
export function encodeMessage(type: MessageType, message: Message): Uint8Array {
  const writer = createWriter();
  writeMessage(writer, type, message);
  return writer.finish();
}

/** The result's `bytes` fields are views of the input. Throws a CodecError for malformed input. */
export function decodeMessage(type: MessageType, bytes: Uint8Array): Message {
  return readMessage(createReader(bytes), type);
}

function writeMessage(writer: WireWriter, type: MessageType, message: Message): void {
  for (const field of type.fields) {
    const value = message[field.oneof ?? field.name];
    if (value === undefined || value === field.zero) continue;
    if (field.isRepeated) for (const item of value as unknown[]) writeValue(writer, field, item);
    else if (field.oneof === undefined) writeValue(writer, field, value);
    else if ((value as Message)['$case'] === field.name) {
      writeValue(writer, field, (value as Message)['value']);
    }
  }
}

function writeValue(writer: WireWriter, { kind, number, type }: TypedField, value: unknown): void {
  if (kind === 'string') writer.stringAlways(number, value as string);
  else if (kind === 'bytes') writer.bytesAlways(number, value as Uint8Array);
  else if (kind === 'double') writer.doubleAlways(number, value as number);
  else if (kind === 'message') {
    writer.begin(number);
    writeMessage(writer, type!, value as Message);
    writer.end();
  } else {
    const integer = typeof value === 'string' ? BigInt(value) : Number(value);
    if (kind === 'sint32' || kind === 'sint64') writer.sint64Always(number, integer);
    else writer.int64Always(number, integer);
  }
}

function readMessage(reader: WireReader, type: MessageType): Message {
  const message = type.blank();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    const field = type.byNumber[tag >>> 3];
    if (field === undefined) reader.skip(tag);
    else if (field.isRepeated) readItems(reader, field, tag, message[field.name] as unknown[]);
    else if (field.oneof === undefined) message[field.name] = readValue(reader, field);
    else message[field.oneof] = { $case: field.name, value: readValue(reader, field) };
  }
  if (type.named.length > 0) addEnumNames(message, type.named);
  return message;
}

function readItems(reader: WireReader, field: TypedField, tag: number, items: unknown[]): void {
  const { kind } = field;
  const isNumber = kind !== 'message' && kind !== 'bytes' && kind !== 'string';
  if (isNumber && tag % 8 === LENGTH_DELIMITED) {
    const packed = createReader(reader.view());
    while (packed.pos < packed.bytes.length) items.push(readValue(packed, field));
  } else items.push(readValue(reader, field));
}

function readValue(reader: WireReader, field: TypedField): unknown {
  switch (field.kind) {
    case 'string':
      return reader.string();
    case 'bytes':
      return reader.view();
    case 'bool':
      return reader.bool();
    case 'double':
      return reader.double();
    case 'message': {
      const outer = reader.enter();
      const message = readMessage(reader, field.type!);
      reader.leave(outer);
      return message;
    }
    case 'sint32':
    case 'sint64': {
      const zigzag = BigInt.asUintN(64, BigInt(reader.int64()));
      return integerOf(field, (zigzag >> 1n) ^ -(zigzag & 1n));
    }
    case 'int32':
    case 'int64':
      return integerOf(field, reader.int64());
    default:
      return reader.uint(field.name);
  }
}

function integerOf({ isDecimal, name }: TypedField, value: number | bigint): number | string {
  if (isDecimal) return String(value);
  if (Number.isSafeInteger(Number(value))) return Number(value);
  throw new CodecError(`${name} is ${value}, which a JavaScript number cannot hold`);
}
