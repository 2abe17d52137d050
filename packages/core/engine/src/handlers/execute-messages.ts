/** Decodes the request of KV.Execute and encodes its response. */

import {
  allocate,
  type Bytes,
  binaryOf,
  CodecError,
  type CommandArgs,
  createRequestReader,
  createWriter,
  fieldHead,
  isArrayReply,
  type Reply,
  textOfBinary,
  type WireReader,
  type WireWriter,
  writeBinary,
} from '@cashe/codec';
import { partsOfError } from '../commands/reply-errors.js';
import { numberOfDouble, pairsOf } from '../commands/reply-json.js';

const ARGS = 0x0a;
const BINARY_ARGS = 0x12;
const TRANSACTION = 0x1a;
const WATCHES = 0x22;
const DATABASE = 0x28;
const BINARY_REPLIES = 0x30;

/** Exactly one of `args` and `transaction` is not empty. */
export interface ExecuteInput {
  readonly args: CommandArgs;
  readonly transaction: readonly CommandArgs[];
  readonly watches: readonly Bytes[];
  readonly database: number;
}

interface DecodedExecute extends ExecuteInput {
  readonly binaryReplies: boolean;
}

/** Hand-written, because one limit covers both lists of arguments. `args` may hold any bytes. */
export function decodeExecute(bytes: Uint8Array): DecodedExecute {
  const reader = createRequestReader(bytes);
  const transaction: Bytes[][] = [];
  const watches: Bytes[] = [];
  let database = 0;
  let binaryReplies = false;
  const args = readArgs(reader, (tag) => {
    if (tag === TRANSACTION) {
      const outer = reader.enter();
      transaction.push(readArgs(reader, (other) => reader.skip(other)));
      reader.leave(outer);
    } else if (tag === WATCHES) watches.push(binaryOf(reader.view()));
    else if (tag === DATABASE) database = reader.uint32('database');
    else if (tag === BINARY_REPLIES) binaryReplies = reader.bool();
    else reader.skip(tag);
  });
  return { args, transaction, watches, database, binaryReplies };
}

/** Reads the two fields that ExecuteRequest and ExecuteCommand share. */
function readArgs(reader: WireReader, readOther: (tag: number) => void): Bytes[] {
  const text: Bytes[] = [];
  const binary: Bytes[] = [];
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === ARGS) text.push(binaryOf(reader.view()));
    else if (tag === BINARY_ARGS) binary.push(binaryOf(reader.view()));
    else readOther(tag);
    if (text.length + binary.length > ARGS_MAX) {
      throw new CodecError(`a command has more than ${ARGS_MAX} arguments`);
    }
  }
  return text.concat(binary);
}

/** Bounds the time spent on decoding. No command could process this many arguments anyway. */
export const ARGS_MAX = 500_000;

/** Hand-written, because the generated encoder copies a value once for each level of nesting. */
export function encodeExecuteResponse(
  { args, binaryReplies }: DecodedExecute,
  reply: Reply,
): Uint8Array {
  // WATCH replies with tokens that the client sends back in a bytes field, so return them as bytes.
  const writer = new ReplyWriter(binaryReplies || args[0]?.toLowerCase() === 'watch');
  writer.field(1, reply);
  return writer.finish();
}

/** Field numbers of `Reply`. */
const [NIL, STATUS, TEXT, BINARY, INTEGER] = [1, 2, 3, 4, 5];
const [NUMBER, BOOLEAN, ARRAY, MAP, ERROR] = [6, 7, 8, 9, 10];

const FIXED64 = 1;
/** Room for a tag and a double. */
const doubleField = Buffer.alloc(9);

/** Collects a response as pieces, and copies each piece once. Field numbers are at most 15. */
export class ReplyWriter {
  readonly #isBinary: boolean;
  readonly #pieces: Bytes[] = [];
  #bytes = 0;

  constructor(isBinary: boolean) {
    this.#isBinary = isBinary;
  }

  field(field: number, reply: Reply): void {
    this.nested(field, () => this.#kind(reply));
  }

  bytes(field: number, value: Bytes): void {
    this.add(fieldHead(field, value.length));
    this.add(value);
  }

  double(field: number, text: Bytes): void {
    doubleField[0] = field * 8 + FIXED64;
    doubleField.writeDoubleLE(numberOfDouble(text), 1);
    this.add(binaryOf(doubleField));
  }

  finish(): Uint8Array {
    const bytes = allocate(this.#bytes);
    let pos = 0;
    for (const piece of this.#pieces) pos = writeBinary(piece, bytes, pos);
    return bytes;
  }

  #kind(reply: Reply): void {
    if (typeof reply === 'string') {
      const isText = !this.#isBinary && textOfBinary(reply) !== undefined;
      this.bytes(isText ? TEXT : BINARY, reply);
    } else if (reply === null) this.scalar((writer) => writer.boolAlways(NIL, true));
    else if (typeof reply === 'boolean') this.scalar((writer) => writer.boolAlways(BOOLEAN, reply));
    else if (typeof reply !== 'object')
      this.scalar((writer) => writer.sint64Always(INTEGER, reply));
    else if (isArrayReply(reply)) {
      this.nested(ARRAY, () => {
        for (const item of reply) this.field(1, item);
      });
    } else this.#tagged(reply);
  }

  #tagged(reply: Extract<Reply, { kind: string }>): void {
    if (reply.kind === 'status') {
      this.scalar((writer) => writer.stringAlways(STATUS, textOfBinary(reply.text) ?? reply.text));
    } else if (reply.kind === 'error') {
      const { code, message } = partsOfError(reply.text);
      this.nested(ERROR, () => {
        this.scalar((writer) => writer.string(1, code));
        this.scalar((writer) => writer.string(2, message));
      });
    } else if (reply.kind === 'double') {
      this.double(NUMBER, reply.text);
    } else if (reply.kind === 'bigNumber') this.#kind(reply.text);
    else if (reply.kind === 'verbatim') this.#kind(reply.text.slice(4));
    else if (reply.kind === 'map') this.nested(MAP, () => this.#entries(reply.items));
    else this.#kind('items' in reply ? reply.items : null);
  }

  #entries(items: readonly Reply[]): void {
    for (const [key, value] of pairsOf(items)) {
      this.nested(1, () => {
        this.field(1, key);
        this.field(2, value);
      });
    }
  }

  scalar(write: (writer: WireWriter) => void): void {
    const writer = createWriter(16);
    write(writer);
    this.add(binaryOf(writer.finish()));
  }

  nested(field: number, addContent: () => void): void {
    const [at, before] = [this.#pieces.push('') - 1, this.#bytes];
    addContent();
    const head = fieldHead(field, this.#bytes - before);
    this.#pieces[at] = head;
    this.#bytes += head.length;
  }

  add(piece: Bytes): void {
    this.#pieces.push(piece);
    this.#bytes += piece.length;
  }
}
