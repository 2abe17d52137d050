/**
 * Codec of `BatchOutcome`. For a batch of Redis commands, the log holds this message instead of the
 * ops: the leader has evaluated the commands, and logs only their results and the writes they made
 * (effects). See docs/internals/commands.md.
 */
import {
  allocate,
  type Bytes,
  binaryOf,
  bytesField,
  Code,
  CodecError,
  codeOf,
  createReader,
  type DecodedEffect,
  decodeEffects,
  type EffectList,
  effectListBytes,
  fieldBytes,
  type OmittedValue,
  pushed,
  uintField,
  type WireReader,
  writeBinary,
  writeHead,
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
  /** The stored values that `result` leaves out, in the order of their offsets. */
  readonly omitted?: readonly OmittedValue[] | undefined;
}

export type DecodedOutcome = OpOutcome<Uint8Array, readonly DecodedEffect[]>;

/** An upper bound on the encoded size of an op's outcome, excluding `result` and `changes`. */
export const OUTCOME_OVERHEAD_BYTES = 12;

/**
 * Encodes one batch's outcomes, and also returns what `decodeOutcomes` would. The list is empty if
 * the leader did not evaluate the batch. `bytes` must have exactly `outcomesBytes`.
 */
export function encodeOutcomes(
  outcomes: readonly OpOutcome<Bytes, EffectList>[],
  bytes: Uint8Array = allocate(outcomesBytes(outcomes)),
): {
  readonly bytes: Uint8Array;
  readonly decoded: DecodedOutcome[];
} {
  const { buffer, byteOffset } = bytes;
  let pos = 0;
  const decoded = outcomes.map((outcome) => {
    const { code, group, changes, omitted } = outcome;
    let result = noResult;
    pos = writeHead(1, outcomeBytes(outcome), bytes, pos);
    if (code === Code.OK) {
      const start = writeHead(1, outcome.result.length, bytes, pos);
      pos = writeBinary(outcome.result, bytes, start);
      result = new Uint8Array(buffer, byteOffset + start, pos - start);
    } else {
      pos = writeBinary(rejectionOf(outcome), bytes, pos);
    }
    for (const effects of changes) {
      pos = writeHead(2, effectListBytes(effects), bytes, pos);
      for (const effect of effects) pos = effect.moveTo(bytes, pos);
    }
    if (omitted !== undefined) pos = writeBinary(encodeOmitted(omitted), bytes, pos);
    return { code, group, result, changes, omitted };
  });
  return { bytes, decoded };
}

/** The size of the outcomes' encoding. */
export function outcomesBytes(outcomes: readonly OpOutcome<Bytes, EffectList>[]): number {
  let size = 0;
  for (const outcome of outcomes) size += fieldBytes(outcomeBytes(outcome));
  return size;
}

function outcomeBytes(outcome: OpOutcome<Bytes, EffectList>): number {
  const { code, result, changes, omitted } = outcome;
  let size = code === Code.OK ? fieldBytes(result.length) : rejectionOf(outcome).length;
  for (const change of changes) size += fieldBytes(effectListBytes(change));
  return omitted === undefined ? size : size + encodeOmitted(omitted).length;
}

function encodeOmitted(omitted: readonly OmittedValue[]): Bytes {
  return omitted
    .map(({ key, offset }) => bytesField(5, bytesField(1, key) + uintField(2, offset)))
    .join('');
}

function rejectionOf({ code, group }: OpOutcome<Bytes, EffectList>): Bytes {
  return uintField(3, code) + uintField(4, group);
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
  let changes: DecodedEffect[][] = [];
  let result = noResult;
  let code: Code | undefined = Code.OK;
  let group = 0;
  let omitted: OmittedValue[] | undefined;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) result = reader.view();
    else if (tag === 0x12)
      changes = pushed(changes, decodeEffects(batch, reader.start(), reader.pos));
    else if (tag === 0x18) code = codeOf(reader.uint32());
    else if (tag === 0x20) group = reader.uint32();
    else if (tag === 0x2a) omitted = pushed(omitted, readOmitted(reader));
    else throw new CodecError(`OpOutcome: tag ${tag} is unknown`);
  }
  reader.leave(outer);
  if (code === undefined || (code !== Code.OK && changes.length > 0)) {
    throw new CodecError(
      'a command result in a log entry has an unknown code, or is a rejection but changes keys',
    );
  }
  if (omitted !== undefined) checkOffsets(omitted, result.length);
  return { code, group, result, changes, omitted };
}

function readOmitted(reader: WireReader): OmittedValue {
  let [key, offset] = ['', 0];
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) key = binaryOf(reader.view());
    else if (tag === 0x10) offset = reader.uint32();
    else throw new CodecError(`OmittedValue: tag ${tag} is unknown`);
  }
  reader.leave(outer);
  return { key, offset };
}

function checkOffsets(omitted: readonly OmittedValue[], resultBytes: number): void {
  if (omitted.every(({ offset }, at) => offset <= (omitted[at + 1]?.offset ?? resultBytes))) return;
  throw new CodecError('a result in a log entry omits values out of order, or beyond its end');
}
