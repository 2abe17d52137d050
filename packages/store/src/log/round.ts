/**
 * Codec of `BatchOutcome`. For a batch of Redis commands, the log holds this message instead of the
 * ops: the leader has evaluated the commands, and logs only their results and the writes they made
 * (effects). See docs/internals.md#commands.
 */
import {
  type Bytes,
  bytesField,
  bytesOfBinary,
  Code,
  CodecError,
  codeOf,
  createReader,
  type DecodedEffect,
  decodeEffects,
  uintField,
  type WireReader,
} from '@cashe/codec';

export interface OpOutcome<Result, Change> {
  /** Any other code than OK means that the op was not evaluated. */
  readonly code: Code;
  /** With WRONG_GROUP, the group that owns the op's slot. */
  readonly group: number;
  /** An encoded `CommandResult`. */
  readonly result: Result;
  /** For each command or transaction that wrote, its primitive writes (effects). */
  readonly changes: readonly Change[];
}

export type DecodedOutcome = OpOutcome<Uint8Array, readonly DecodedEffect[]>;

/** An upper bound on the encoded size of an op's outcome, excluding `result` and `changes`. */
export const OUTCOME_OVERHEAD_BYTES = 12;

/** Encodes one batch's outcomes. The list is empty if the leader did not evaluate the batch. */
export function encodeOutcomes(outcomes: readonly OpOutcome<Bytes, Bytes>[]): Uint8Array {
  let message = '';
  for (const { code, group, result, changes } of outcomes) {
    let op = code === Code.OK ? bytesField(1, result) : uintField(3, code) + uintField(4, group);
    for (const change of changes) op += bytesField(2, change);
    message += bytesField(1, op);
  }
  return bytesOfBinary(message);
}

/** Results and effects are views into `batch`. Throws a CodecError if it is malformed. */
export function decodeOutcomes(batch: Uint8Array, opCount: number): DecodedOutcome[] {
  const reader = createReader(batch);
  const outcomes: DecodedOutcome[] = [];
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag !== 0x0a) throw new CodecError(`BatchOutcome: tag ${tag} is unknown`);
    outcomes.push(readOutcome(reader, batch));
  }
  if (outcomes.length > 0 && outcomes.length !== opCount) {
    throw new CodecError(`the batch has ${opCount} ops but ${outcomes.length} outcomes`);
  }
  return outcomes;
}

const noResult: Uint8Array = new Uint8Array(0);

function readOutcome(reader: WireReader, batch: Uint8Array): DecodedOutcome {
  const changes: DecodedEffect[][] = [];
  let result = noResult;
  let code: Code | undefined = Code.OK;
  let group = 0;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) result = reader.view();
    else if (tag === 0x12) changes.push(decodeEffects(batch, reader.start(), reader.pos));
    else if (tag === 0x18) code = codeOf(reader.uint32());
    else if (tag === 0x20) group = reader.uint32();
    else throw new CodecError(`OpOutcome: tag ${tag} is unknown`);
  }
  reader.leave(outer);
  if (code === undefined || (code !== Code.OK && changes.length > 0)) {
    throw new CodecError(
      'a command result in a log entry has an unknown code, or is a rejection but changes keys',
    );
  }
  return { code, group, result, changes };
}
