/** Validates request fields and builds ops from them, and converts op results for responses. */
import {
  BATCH_OPS_MAX,
  type Counted,
  cacheGet,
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
  opKinds,
  opRule,
  opWith,
  type ProvidedFields,
  type ReadResult,
  stepError,
  tagsError,
  unlessMalformed,
} from '@cashe/codec';
import type { CasheError } from '../error.js';
import { type CallFailure, failureOfOp, invalidArgument } from './failure.js';
import type { decodeSetRequest } from './gen/requests.js';

/** An op as given in a request. `opOf` checks that its fields are valid for its kind. */
interface OpInput extends ProvidedFields {
  readonly kind: OpKind;
  readonly key: string;
}

/** Locates an op within its request, for error messages. */
interface Place {
  /** Prefix for error messages, such as `entry 3: `. */
  readonly prefix?: string;
  readonly details?: CallFailure['details'];
  /** The name of the TTL field in this frontend. */
  readonly ttlName?: string;
}

const LOAD_TOKEN = /^[\w.]{1,128}$/;
const fields = Object.keys(opFields) as OpField[];
const fieldsNotOf = Object.fromEntries(
  opKinds.map((kind) => [kind, fields.filter((field) => !opRule(kind).takes.includes(field))]),
) as Record<OpKind, OpField[]>;
const expiries: readonly OpField[] = ['ttlMs', 'keepTtl', 'noTtl'];
const conditionFields: readonly OpField[] = ['ifAbsent', 'ifPresent', 'ifRevision'];

export function opOf(input: OpInput, place: Place = {}): Op {
  const { kind, key, ifRevision } = input;
  // Reads report revision 0 for a missing key, so ifRevision 0 means "only if absent".
  const isNew = ifRevision === 0 && opRule(kind).takes.includes('ifAbsent');
  const error = inputError(input, isNew, place.ttlName ?? 'ttl_ms');
  if (error !== undefined) throw invalidArgument(`${place.prefix ?? ''}${error}`, place.details);
  return opWith(kind, key, isNew ? { ...input, ifAbsent: true } : input);
}

function inputError(input: OpInput, isNew: boolean, ttlName: string): string | undefined {
  const { kind, value, ttlMs, ifRevision, loadToken, tags } = input;
  const nameOf = (field: OpField): string => (field === 'ttlMs' ? ttlName : opFields[field].name);
  const { takes } = opRule(kind);
  for (const field of fieldsNotOf[kind]) {
    if (input[field] !== undefined) return `${kind} does not take ${nameOf(field)}`;
  }
  if (value === undefined && takes.includes('value')) return `${kind} needs a value`;
  // Internally a TTL of 0 means "unset", so callers may not pass it.
  if (ttlMs !== undefined && ttlMs < 1) return `${ttlName} is ${ttlMs}; 1 to 2^53 - 1 is allowed`;
  if (Number(!!ttlMs) + Number(!!input.keepTtl) + Number(!!input.noTtl) > 1) {
    const given = expiries.filter((field) => input[field]).slice(0, 2);
    return `${given.map(nameOf).join(' and ')} cannot be combined`;
  }
  if (Number(!!input.ifAbsent) + Number(!!input.ifPresent) + Number(ifRevision !== undefined) > 1) {
    const given = conditionFields.filter((field) => input[field] || input[field] === 0);
    return `${given.map(nameOf).join(' and ')} cannot be combined`;
  }
  if (ifRevision !== undefined && ifRevision < 1 && !isNew) {
    return `if_revision is ${ifRevision}; 1 to 2^53 - 1 is allowed`;
  }
  const tagError = tags && tagsError(tags);
  if (tagError !== undefined || loadToken === undefined || LOAD_TOKEN.test(loadToken))
    return tagError;
  return 'the load token is malformed: pass the one that the miss has returned';
}

export function setOf(request: ReturnType<typeof decodeSetRequest>, prefix: string): Op {
  const { key, value, ttlMs, keepTtl, noTtl, ifAbsent, ifPresent, ifRevision } = request;
  const { returnPrevious, lock, loadToken } = request;
  const tags = request.tags?.names;
  // Spreading the request would take several times as long.
  // biome-ignore format: One line for each field would hide how little happens here.
  return opOf({
    kind: 'set', key, value, ttlMs, keepTtl, noTtl, ifAbsent, ifPresent, ifRevision,
    returnPrevious, lock, loadToken, tags,
  }, { prefix });
}

/** Builds a get whose miss returns a load token for a value with these tags. */
export function loadingGetOf(key: string, tags: readonly string[] = [], isStale = false): Op {
  const error = isStale ? 'a stale read cannot return a load token' : tagsError(tags);
  if (error !== undefined) throw invalidArgument(error);
  return cacheGet(key, { load: true, tags, staleWithinMs: 0, near: false });
}

export function requireOpCount(count: number, what: string): void {
  if (count <= BATCH_OPS_MAX) return;
  throw invalidArgument(`${count} ${what}; up to ${BATCH_OPS_MAX} are allowed in one call`);
}

/**
 * Splits ops into runs that must execute one after another. Within a session a read sees earlier
 * writes but may also see later ones, so a write to a key that was read earlier starts a new run.
 */
export function orderedRunsOf(ops: readonly Op[]): readonly (readonly Op[])[] {
  if (ops.length <= 1) return [ops];
  const runs: Op[][] = [[]];
  let read = new Set<string>();
  for (const op of ops) {
    const isRead = !isWrite(op.kind);
    if (!isRead && read.has(op.key)) {
      runs.push([]);
      read = new Set();
    }
    if (isRead) read.add(op.key);
    runs.at(-1)?.push(op);
  }
  return runs;
}

/** The result of one op. */
export type SettledOp =
  | ({
      readonly kind: 'written';
      readonly revision: number;
      readonly found: boolean;
      /** False if the op's condition failed; `revision` is then that of the current value. */
      readonly isApplied: boolean;
    } & OpPayload)
  | { readonly kind: 'read'; readonly result: ReadResult; readonly ageMs: number }
  | { readonly kind: 'failed'; readonly error: CasheError };

type Read = Extract<SettledOp, { kind: 'read' }>;
type Written = Extract<SettledOp, { kind: 'written' }>;

/** Returns a read's result, or throws its error. */
export function readOf(op: SettledOp | undefined): Read {
  if (op?.kind === 'failed') throw op.error;
  if (op?.kind !== 'read') throw new Error('expected a read result');
  return op;
}

/** Returns a write's result, or throws its error. */
export function writtenOf(op: SettledOp | undefined): Written {
  if (op?.kind === 'failed') throw op.error;
  if (op?.kind !== 'written') throw new Error('expected a write result');
  return op;
}

/** Returns an increment's result, or throws its error. */
export function countedOf(op: SettledOp | undefined): Counted & Written {
  const written = writtenOf(op);
  if (written.counted === undefined) throw new Error('an increment result has no count');
  return { ...written, ...written.counted };
}

/** Builds an increment op; throws INVALID_ARGUMENT if its arguments are invalid. */
export function incrementOf(
  key: string,
  step: IncrementInput,
  input: Pick<ProvidedFields, 'ttlMs' | 'noTtl'>,
  place: Place = {},
): Op {
  const error = stepError(step);
  const { details, prefix = '' } = place;
  if (error !== undefined) throw invalidArgument(`${prefix}${error}`, details);
  return opOf({ kind: 'increment', key, value: encodeStep(step), ...input }, place);
}

/** Builds the op for one batch of a clear. `next` is the cursor from the previous batch. */
export function clearOf(prefix: string, all: boolean, next: Uint8Array): Op {
  if (all === (prefix !== '')) throw invalidArgument('clear needs either a prefix or all');
  if (unlessMalformed(() => decodeClearRange(next)) === undefined) {
    throw invalidArgument('next must be the value returned by the previous clear response');
  }
  return opFor.clear(prefix, next);
}

/** Estimated per-result overhead in a response, in addition to the value. */
export const RESULT_BYTES = 64;

/** How a frontend encodes per-op results. */
interface ResultWriter<Result> {
  readonly onSuccess: (op: Read | Written, index: number) => Result;
  readonly onFailure: (failure: CallFailure) => Result;
}

/** Returns one result per op, in order. */
export function resultsOf<Result>(
  settled: readonly SettledOp[],
  { onSuccess, onFailure }: ResultWriter<Result>,
): Result[] {
  return settled.map((op, index) =>
    op.kind === 'failed' ? onFailure(failureOfOp(op.error)) : onSuccess(op, index),
  );
}
