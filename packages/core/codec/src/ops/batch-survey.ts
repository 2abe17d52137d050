/** Counts the requests of an encoded batch and finds its flushes, without decoding it. */
import { type Bytes, binaryOf } from '../commands/binary.js';
import { TAG_BYTES } from '../limits.js';
import { type Cursor, readLength, readVarint } from '../wire/varint.js';
import { type OpsKind, opRule } from './ops.js';

export interface BatchSurveyor {
  /** Grows by one for each op, or for each command of an op that carries commands. */
  ops: number;
  /** Called at least for the commands that flush, with the name as it was sent. */
  noteCommand(name: Bytes): void;
  noteClear(hasPrefix: boolean): void;
}

const COMMANDS_TAG = opRule('execute').tag;
const CLEAR_TAG = opRule('clear').tag;
/** The fields from a CommandOp down to a command: its request, the units, and their commands. */
const PATH_TO_COMMANDS: readonly number[] = [0x12, 0x1a, 0x0a];
const FIRST_FIELD_TAG = 0x0a;
const LOWER_F = 0x66;

/** Skips what is malformed, which the replica will reject. */
export function surveyBatch(bytes: Uint8Array, kind: OpsKind, surveyor: BatchSurveyor): void {
  const cursor = { bytes, pos: 0 };
  const end = kind === 'write' ? bytes.length - TAG_BYTES : bytes.length;
  while (cursor.pos < end) {
    const length = readLength(cursor, end);
    if (length <= 0) return;
    const opEnd = cursor.pos + length;
    const tag = bytes[cursor.pos++];
    if (tag !== COMMANDS_TAG) surveyor.ops += 1;
    else if (readLength(cursor, opEnd) > 0) surveyCommands(cursor, opEnd, 0, surveyor);
    if (tag === CLEAR_TAG && readLength(cursor, opEnd) >= 0) {
      surveyor.noteClear(seek(cursor, opEnd, FIRST_FIELD_TAG) > 0);
    }
    cursor.pos = opEnd;
  }
}

function surveyCommands(cursor: Cursor, end: number, depth: number, surveyor: BatchSurveyor): void {
  if (depth === PATH_TO_COMMANDS.length) {
    surveyor.ops += 1;
    const length = seek(cursor, end, FIRST_FIELD_TAG);
    const { bytes, pos } = cursor;
    if (length >= 7 && length <= 8 && (bytes[pos]! | 0x20) === LOWER_F) {
      surveyor.noteCommand(binaryOf(bytes, pos, pos + length));
    }
    return;
  }
  const tag = PATH_TO_COMMANDS[depth]!;
  for (let length = seek(cursor, end, tag); length >= 0; length = seek(cursor, end, tag)) {
    const fieldEnd = cursor.pos + length;
    surveyCommands(cursor, fieldEnd, depth + 1, surveyor);
    cursor.pos = fieldEnd;
  }
}

/** Moves to the content of the next field with the tag. Returns its length, or -1 without one. */
function seek(cursor: Cursor, end: number, wanted: number): number {
  while (cursor.pos < end) {
    const tag = readVarint(cursor, end);
    const hasLength = (tag & 7) === 2;
    const value = hasLength ? readLength(cursor, end) : readVarint(cursor, end);
    if (tag < 0 || value < 0) break;
    if (tag === wanted) return value;
    if (hasLength) cursor.pos += value;
  }
  return -1;
}
