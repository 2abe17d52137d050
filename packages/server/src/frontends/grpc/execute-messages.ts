/** Decodes the request of KV.Execute and builds its response. */
import { numberOfDouble, pairsOf, partsOfError } from '@cashe/client/commands';
import {
  type Bytes,
  binaryOf,
  CodecError,
  createReader,
  isArrayReply,
  type Reply,
  textOfBinary,
  type WireReader,
} from '@cashe/codec';
import type { ExecuteResponse, Reply as ReplyMessage } from '@cashe/proto';
import type { ExecuteInput } from '../shared/commands/execute.js';

const ARGS = 0x0a;
const BINARY_ARGS = 0x12;
const TRANSACTION = 0x1a;
const WATCHES = 0x22;
const DATABASE = 0x28;

/** Hand-written, because one limit covers both lists of arguments. `args` may hold any bytes. */
export function decodeExecute(bytes: Uint8Array): ExecuteInput {
  const reader = createReader(bytes);
  const transaction: Bytes[][] = [];
  const watches: Bytes[] = [];
  let database = 0;
  const args = readArgs(reader, (tag) => {
    if (tag === TRANSACTION) {
      const outer = reader.enter();
      transaction.push(readArgs(reader, (other) => reader.skip(other)));
      reader.leave(outer);
    } else if (tag === WATCHES) watches.push(binaryOf(reader.view()));
    else if (tag === DATABASE) database = reader.uint32();
    else reader.skip(tag);
  });
  return { args, transaction, watches, database };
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
const ARGS_MAX = 500_000;

export function executeResponse({ args }: ExecuteInput, reply: Reply): ExecuteResponse {
  // WATCH replies with tokens that the client sends back in a bytes field, so return them as bytes.
  const isBinary = args[0]?.toLowerCase() === 'watch';
  return { reply: replyMessage(reply, isBinary) };
}

function replyMessage(reply: Reply, isBinary: boolean): ReplyMessage {
  return { kind: kindOf(reply, isBinary) };
}

function kindOf(reply: Reply, isBinary: boolean): ReplyMessage['kind'] {
  if (reply === null) return { $case: 'nil', value: true };
  if (typeof reply === 'boolean') return { $case: 'boolean', value: reply };
  if (typeof reply === 'string') {
    const text = isBinary ? undefined : textOfBinary(reply);
    if (text !== undefined) return { $case: 'text', value: text };
    return { $case: 'binary', value: Buffer.from(reply, 'latin1') };
  }
  if (typeof reply !== 'object') return { $case: 'integer', value: String(reply) };
  const convert = (item: Reply): ReplyMessage => replyMessage(item, isBinary);
  if (isArrayReply(reply)) return { $case: 'array', value: { items: reply.map(convert) } };
  switch (reply.kind) {
    case 'status':
      return { $case: 'status', value: textOfBinary(reply.text) ?? reply.text };
    case 'error':
      return { $case: 'error', value: partsOfError(reply.text) };
    case 'double':
      return { $case: 'number', value: numberOfDouble(reply.text) };
    case 'bigNumber':
      return kindOf(reply.text, false);
    case 'verbatim':
      return kindOf(reply.text.slice(4), false);
    case 'map': {
      const entries = pairsOf(reply.items.map(convert)).map(([key, value]) => ({ key, value }));
      return { $case: 'map', value: { entries } };
    }
    case 'set':
    case 'push':
      return kindOf(reply.items, isBinary);
    case 'nullArray':
      return kindOf(null, false);
  }
}
