/**
 * Codecs of `cashe.v1.CommandRequest` and `CommandResult`, the value and the result of the
 * `execute` and `query` ops. See docs/internals.md#commands.
 */
import { CodecError } from '../errors.js';
import { type Bytes, binaryOf, bytesOfBinary } from './binary.js';
import { bytesField, FieldReader, uintField } from './binary-fields.js';
import type { Protocol } from './reply.js';
import { DATABASE_COUNT } from './stored-key.js';

/** A command's name followed by its arguments. */
export type CommandArgs = readonly Bytes[];

/** One command or one transaction. It is atomic and gets one reply. */
export interface CommandUnit {
  /** Exactly one command, unless this is a transaction. */
  readonly commands: readonly CommandArgs[];
  /** The reply is an array with the reply of each command, as for EXEC. */
  readonly isTransaction: boolean;
  /** Tokens returned by WATCH. If one of their keys has changed, the transaction does not run. */
  readonly watches: readonly Bytes[];
}

export interface CommandRequest {
  readonly database: number;
  /** The version of RESP in which the replies are encoded. */
  readonly protocol: Protocol;
  /** The commands and transactions, which are evaluated in order. */
  readonly units: readonly CommandUnit[];
  /** Script sources that the leader loads first. */
  readonly scripts: readonly Bytes[];
  /**
   * Whether the caller can supply script sources. If so, the leader stops before a command or
   * transaction that needs an unknown script, and lists the script in `missingScripts` instead of
   * replying NOSCRIPT.
   */
  readonly suppliesScripts: boolean;
}

export interface CommandResult {
  /**
   * One RESP-encoded reply per evaluated command or transaction, in order. If there are fewer
   * replies than the request has `units`, the caller sends the rest again in a new request.
   */
  readonly replies: readonly Bytes[];
  /**
   * SHA-1 digests of the unknown scripts that the first unevaluated command or transaction needs.
   */
  readonly missingScripts: readonly Bytes[];
}

const none: readonly Bytes[] = Object.freeze([]);

/** Wraps a single command that is not part of a transaction. */
export function unitOf(args: CommandArgs): CommandUnit {
  return { commands: [args], isTransaction: false, watches: none };
}

export function encodeCommandRequest(request: CommandRequest): Uint8Array {
  let message = uintField(1, request.database) + uintField(2, request.protocol === 3 ? 1 : 0);
  for (const { commands, isTransaction, watches } of request.units) {
    let unit = '';
    for (const args of commands) {
      let command = '';
      for (const arg of args) command += bytesField(1, arg);
      unit += bytesField(1, command);
    }
    if (isTransaction) unit += uintField(2, 1);
    for (const token of watches) unit += bytesField(3, token);
    message += bytesField(3, unit);
  }
  for (const source of request.scripts) message += bytesField(4, source);
  return bytesOfBinary(message + uintField(5, request.suppliesScripts ? 1 : 0));
}

/** Throws a CodecError if the request is malformed. */
export function decodeCommandRequest(
  bytes: Uint8Array,
  start: number = 0,
  end: number = bytes.length,
): CommandRequest {
  const reader = new FieldReader(binaryOf(bytes, start, end));
  const units: CommandUnit[] = [];
  let scripts = none;
  let database = 0;
  let protocol: Protocol = 2;
  let suppliesScripts = false;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x1a) units.push(readUnit(reader));
    else if (tag === 0x08) database = reader.uint();
    else if (tag === 0x10) protocol = reader.uint() === 0 ? 2 : 3;
    else if (tag === 0x22) scripts = appended(scripts, reader.bytes());
    else if (tag === 0x28) suppliesScripts = reader.uint() !== 0;
    else throw unknownField('CommandRequest', tag);
  }
  if (database >= DATABASE_COUNT) {
    throw new CodecError(`the database must be from 0 to ${DATABASE_COUNT - 1}`);
  }
  return { database, protocol, units, scripts, suppliesScripts };
}

function readUnit(reader: FieldReader): CommandUnit {
  const commands: CommandArgs[] = [];
  let watches = none;
  let isTransaction = false;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) commands.push(readCommand(reader));
    else if (tag === 0x10) isTransaction = reader.uint() !== 0;
    else if (tag === 0x1a) watches = appended(watches, reader.bytes());
    else throw unknownField('CommandUnit', tag);
  }
  reader.leave(outer);
  if (!isTransaction && (commands.length !== 1 || watches.length > 0)) {
    throw new CodecError('only a transaction may have watches, or other than one command');
  }
  return { commands, isTransaction, watches };
}

function readCommand(reader: FieldReader): CommandArgs {
  const args: Bytes[] = [];
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag !== 0x0a) throw unknownField('Command', tag);
    args.push(reader.bytes());
  }
  reader.leave(outer);
  if (args.length === 0) throw new CodecError('a command has no name');
  return args;
}

export function encodeCommandResult({ replies, missingScripts }: CommandResult): Bytes {
  let message = '';
  for (const reply of replies) message += bytesField(1, reply);
  for (const digest of missingScripts) message += bytesField(2, digest);
  return message;
}

/** The result shares no memory with `bytes`. Throws a CodecError if they are malformed. */
export function decodeCommandResult(bytes: Uint8Array): CommandResult {
  const reader = new FieldReader(binaryOf(bytes));
  const replies: Bytes[] = [];
  let missingScripts = none;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) replies.push(reader.bytes());
    else if (tag === 0x12) missingScripts = appended(missingScripts, reader.bytes());
    else throw unknownField('CommandResult', tag);
  }
  return { replies, missingScripts };
}

/**
 * Appends to a list. Lists start as the shared, frozen `none`, so that most requests allocate no
 * array; the first item replaces it with a new one.
 */
function appended(list: readonly Bytes[], item: Bytes): readonly Bytes[] {
  if (list === none) return [item];
  (list as Bytes[]).push(item);
  return list;
}

function unknownField(message: string, tag: number): CodecError {
  return new CodecError(`${message}: tag ${tag} is unknown`);
}
