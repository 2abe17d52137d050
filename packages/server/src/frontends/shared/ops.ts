/** From what a caller states to an op, and from what became of the op to an answer. */
import type { CasheError } from '@cashe/client/core';
import {
  BATCH_OPS_MAX,
  CodecError,
  type Counted,
  decodeClearRange,
  encodeStep,
  type IncrementInput,
  isWrite,
  type Op,
  type OpField,
  type OpKind,
  type OpPayload,
  opFields,
  opFor,
  opRule,
  opWith,
  type ProvidedFields,
  type ReadResult,
  stepError,
  tagsError,
} from '@cashe/codec';
import { type CallFailure, failureOfOp, invalidArgument } from './failure.js';

/** An op as a caller states it; which fields a kind takes is checked here. */
interface OpInput extends ProvidedFields {
  readonly kind: OpKind;
  readonly key: string;
}

/** Where the op stands in its request, for whoever has to mend it. */
interface Place {
  /** `entry 3: ` before what is wrong. */
  readonly prefix?: string;
  readonly details?: CallFailure['details'];
  /** What the surface calls the TTL. */
  readonly ttlName?: string;
}

const fields = Object.keys(opFields) as OpField[];
const expiries: readonly OpField[] = ['ttlMs', 'keepTtl', 'noTtl'];
const conditionFields: readonly OpField[] = ['ifAbsent', 'ifPresent', 'ifRevision'];

export function opOf(stated: OpInput, place: Place = {}): Op {
  const { kind, key, value, ttlMs } = stated;
  const { prefix = '', details, ttlName = 'ttl_ms' } = place;
  const bad = (message: string): Error => invalidArgument(`${prefix}${message}`, details);
  const nameOf = (field: OpField): string => (field === 'ttlMs' ? ttlName : opFields[field].name);
  const { takes } = opRule(kind);
  const extra = fields.find((field) => stated[field] !== undefined && !takes.includes(field));
  if (extra !== undefined) throw bad(`${kind} does not take ${nameOf(extra)}`);
  if (value === undefined && takes.includes('value')) throw bad(`${kind} needs a value`);
  // 0 stands for "none stated" inside; for callers it is out of range.
  if (ttlMs !== undefined && ttlMs < 1) {
    throw bad(`${ttlName} is ${ttlMs}; 1 to 2^53 - 1 is allowed`);
  }
  const [first, second] = expiries.filter((field) => stated[field]);
  if (first !== undefined && second !== undefined) {
    throw bad(`${nameOf(first)} and ${nameOf(second)} are given; one of them is allowed`);
  }
  const conditions = conditionFields.filter((field) => stated[field] || stated[field] === 0);
  if (conditions.length > 1) {
    throw bad(`${conditions.map(nameOf).join(' and ')} are given; one of them is allowed`);
  }
  // Whoever read that there is no value was told revision 0.
  const isNew = stated.ifRevision === 0 && takes.includes('ifAbsent');
  if (stated.ifRevision !== undefined && stated.ifRevision < 1 && !isNew) {
    throw bad(`if_revision is ${stated.ifRevision}; 1 to 2^53 - 1 is allowed`);
  }
  const tagError = tagsError(stated.tags ?? []);
  if (tagError !== undefined) throw bad(tagError);
  return opWith(kind, key, isNew ? { ...stated, ifAbsent: true } : stated);
}

export function requireOpCount(count: number, what: string): void {
  if (count <= BATCH_OPS_MAX) return;
  throw invalidArgument(`${count} ${what}; up to ${BATCH_OPS_MAX} are allowed in one call`);
}

/**
 * A session's reads see the writes before them, and may see those after them, too: a write to a key
 * that was read before waits until that read is answered. Ops go in one piece where they can.
 */
export function piecesOf(ops: readonly Op[]): readonly (readonly Op[])[] {
  if (ops.length <= 1) return [ops];
  const pieces: Op[][] = [[]];
  let read = new Set<string>();
  for (const op of ops) {
    const isRead = !isWrite(op.kind);
    if (!isRead && read.has(op.key)) {
      pieces.push([]);
      read = new Set();
    }
    if (isRead) read.add(op.key);
    pieces.at(-1)?.push(op);
  }
  return pieces;
}

/** What became of one op. */
export type SettledOp =
  | ({
      readonly kind: 'written';
      readonly revision: number;
      readonly found: boolean;
      /** False: its condition did not hold; the revision is that of the value there. */
      readonly isApplied: boolean;
    } & OpPayload)
  | { readonly kind: 'read'; readonly result: ReadResult; readonly ageMs: number }
  | { readonly kind: 'failed'; readonly error: CasheError };

type Read = Extract<SettledOp, { kind: 'read' }>;
type Written = Extract<SettledOp, { kind: 'written' }>;

/** Throws what the op failed with. */
export function readOf(op: SettledOp | undefined): Read {
  if (op?.kind === 'failed') throw op.error;
  if (op?.kind !== 'read') throw new Error('a read was settled as something else');
  return op;
}

/** Throws what the op failed with. */
export function writtenOf(op: SettledOp | undefined): Written {
  if (op?.kind === 'failed') throw op.error;
  if (op?.kind !== 'written') throw new Error('a write was settled as something else');
  return op;
}

/** What an increment was answered with; throws what it failed with. */
export function countedOf(op: SettledOp | undefined): Counted & Written {
  const written = writtenOf(op);
  if (written.counted === undefined) throw new Error('an increment was settled without its count');
  return { ...written, ...written.counted };
}

/** The op of a stated step; throws what is wrong with that. */
export function incrementOf(
  key: string,
  step: IncrementInput,
  stated: Pick<ProvidedFields, 'ttlMs' | 'noTtl'>,
  place: Place = {},
): Op {
  const problem = stepError(step);
  const { details, prefix = '' } = place;
  if (problem !== undefined) throw invalidArgument(`${prefix}${problem}`, details);
  return opOf({ kind: 'increment', key, value: encodeStep(step), ...stated }, place);
}

/** One portion of clearing; `next` is what the one before said. */
export function clearOf(prefix: string, all: boolean, next: Uint8Array): Op {
  if (all === (prefix !== '')) throw invalidArgument('clear takes a prefix, or all for every key');
  try {
    decodeClearRange(next);
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    throw invalidArgument('next is what the portion before answered with');
  }
  return opFor.clear(prefix, next);
}

/** What an answer has beside each value. */
export const RESULT_BYTES = 64;

/** How a surface writes down what became of one op. */
interface ResultWriter<Result> {
  /** Of all values in the answer together; only answers to reads have some. */
  readonly bytesMax?: number;
  readonly show: (op: Read | Written, index: number) => Result;
  readonly refuse: (failure: CallFailure) => Result;
}

/**
 * A result for each op, in order. The answer is one message: values beyond `bytesMax` are refused,
 * each for itself, so that a caller gets what fits and knows what to ask for again. The first
 * always fits.
 */
export function resultsOf<Result>(
  settled: readonly SettledOp[],
  { bytesMax = Number.POSITIVE_INFINITY, show, refuse }: ResultWriter<Result>,
): Result[] {
  let bytes = 0;
  return settled.map((op, index) => {
    if (op.kind === 'failed') return refuse(failureOfOp(op.error));
    if (op.kind === 'read' && op.result.value.length > 0) {
      const isFirst = bytes === 0;
      bytes += RESULT_BYTES + op.result.value.length;
      if (bytes > bytesMax && !isFirst) return refuse(tooMuch(bytesMax));
    }
    return show(op, index);
  });
}

function tooMuch(bytesMax: number): CallFailure {
  const message = `the values have more than ${bytesMax} bytes together; ask for fewer keys`;
  return { code: 'RESOURCE_EXHAUSTED', outcome: 'notCommitted', message };
}
