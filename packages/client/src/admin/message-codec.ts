/** Encodes and decodes protobuf messages by their generated schemas, and validates requests. */
import {
  createReader,
  createWriter,
  didYouMean,
  quoted,
  type WireReader,
  type WireWriter,
} from '@cashe/codec';
import { invalid } from '../options/known-options.js';
import { addEnumNames, enumNumberOf } from './enum-names.js';
import type { FieldSchema, MessageSchemas } from './types.js';

type Message = Record<string, unknown>;

const LENGTH_DELIMITED = 2;
const integerMax = { uint32: 2 ** 32 - 1, uint64: Number.MAX_SAFE_INTEGER, enum: 2 ** 31 - 1 };

export class MessageCodec {
  readonly #schemas: MessageSchemas;

  constructor(schemas: MessageSchemas) {
    this.#schemas = schemas;
  }

  /** Throws INVALID_ARGUMENT for an unknown field: ignoring it could change what a call does. */
  encode(type: string, message: unknown): Uint8Array {
    const writer = createWriter();
    this.#writeMessage(writer, type, message, type);
    return writer.finish();
  }

  decode(type: string, bytes: Uint8Array): unknown {
    return this.#readMessage(createReader(bytes), type);
  }

  #writeMessage(writer: WireWriter, type: string, message: unknown, path: string): void {
    const fields = this.#schemas[type] ?? [];
    const names = [...new Set(fields.map((field) => field.oneof ?? field.name))];
    if (typeof message !== 'object' || message === null || Array.isArray(message)) {
      throw invalid(`${path} must be an object: { ${names.join(', ')} }`);
    }
    for (const [name, value] of Object.entries(message)) {
      if (value === undefined) continue;
      const field = fields.find((one) =>
        one.oneof === undefined
          ? one.name === name
          : one.oneof === name && one.name === value?.$case,
      );
      if (field === undefined) {
        const hint = didYouMean(name, names) || `; its fields are { ${names.join(', ')} }`;
        throw invalid(`${path} has no field ${quoted(name)}${hint}`);
      }
      const content: unknown = field.oneof === undefined ? value : value.value;
      const items = field.isRepeated ? content : [content];
      if (!Array.isArray(items)) throw invalid(`${path}.${name} must be an array`);
      for (const item of items) this.#writeValue(writer, field, item, `${path}.${name}`);
    }
  }

  #writeValue(writer: WireWriter, field: FieldSchema, value: unknown, path: string): void {
    const { kind, number } = field;
    if (kind === 'message') {
      writer.begin(number);
      this.#writeMessage(writer, field.message ?? '', value, path);
      writer.end();
    } else if (kind === 'string') {
      if (typeof value !== 'string') throw invalid(`${path} must be a string`);
      writer.stringAlways(number, value);
    } else if (kind === 'bytes') {
      if (!ArrayBuffer.isView(value)) throw invalid(`${path} must be a Uint8Array`);
      writer.bytesAlways(number, new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
    } else if (kind === 'bool') {
      if (typeof value !== 'boolean') throw invalid(`${path} must be true or false`);
      writer.uintAlways(number, Number(value));
    } else {
      const max = integerMax[kind];
      const integer = typeof value === 'string' ? enumNumberOf(field, value) : value;
      if (
        typeof integer !== 'number' ||
        !Number.isInteger(integer) ||
        integer < 0 ||
        integer > max
      ) {
        const names = Object.values(field.names ?? {}).slice(1);
        const expected =
          kind === 'enum' ? `one of ${names.join(', ')}` : `an integer from 0 to ${max}`;
        throw invalid(`${path} must be ${expected}`);
      }
      writer.uintAlways(number, integer);
    }
  }

  #readMessage(reader: WireReader, type: string): Message {
    const fields = this.#schemas[type] ?? [];
    const message: Message = {};
    for (const field of fields) {
      if (!field.isOptional && field.oneof === undefined) message[field.name] = zeroValue(field);
    }
    for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
      const field = fields.find(({ number }) => number === tag >>> 3);
      if (field === undefined) reader.skip(tag);
      else if (field.isRepeated)
        this.#readItems(reader, field, tag, message[field.name] as unknown[]);
      else if (field.oneof === undefined) message[field.name] = this.#readValue(reader, field);
      else message[field.oneof] = { $case: field.name, value: this.#readValue(reader, field) };
    }
    addEnumNames(message, fields);
    return message;
  }

  #readItems(reader: WireReader, field: FieldSchema, tag: number, items: unknown[]): void {
    const isVarint = field.kind === 'bool' || field.kind in integerMax;
    if (!isVarint || tag % 8 !== LENGTH_DELIMITED) {
      items.push(this.#readValue(reader, field));
      return;
    }
    const packed: number[] = [];
    reader.packed(packed);
    for (const value of packed) items.push(field.kind === 'bool' ? value !== 0 : value);
  }

  #readValue(reader: WireReader, { kind, message = '' }: FieldSchema): unknown {
    if (kind === 'string') return reader.string();
    if (kind === 'bytes') return reader.view();
    if (kind === 'bool') return reader.bool();
    if (kind !== 'message') return reader.uint();
    const outer = reader.enter();
    const value = this.#readMessage(reader, message);
    reader.leave(outer);
    return value;
  }
}

function zeroValue({ kind, isRepeated }: FieldSchema): unknown {
  if (isRepeated) return [];
  if (kind === 'string') return '';
  if (kind === 'bytes') return Buffer.alloc(0);
  return kind === 'bool' ? false : 0;
}
