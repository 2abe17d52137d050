import type { AccessPolicy, Op, OpException } from '@cashe/codec';
import {
  ChangesRange,
  ClearRange,
  CountRange,
  type OpException as GeneratedException,
  Op as GeneratedOp,
  type AccessPolicy as GeneratedPolicy,
  ScanRange,
  Step,
  TransactionRequest,
  TransactionResponse,
  Verb,
} from '@cashe/proto';

interface Case<K extends string, V> {
  readonly $case: K;
  readonly value: V;
}

/** Converts a message with a `kind` field to ts-proto's oneof shape. */
export function asCase<T extends { readonly kind: string }>({
  kind,
  ...value
}: T): Case<T['kind'], Omit<T, 'kind'>> {
  return { $case: kind, value };
}

/** Converts per-op results to ts-proto's shape. */
export function generatedExceptions(exceptions: readonly OpException[]): GeneratedException[] {
  return exceptions.map(({ counted, previous, result, ...one }) => {
    const count = counted === undefined ? '' : String(counted.count);
    const decoded = result && TransactionResponse.decode(result);
    const value = previous && { previous: Buffer.from(previous.value) };
    const previousRevision = previous?.revision ?? 0;
    const reported = { ...value, previousRevision, result: decoded };
    return { ...one, count, ttlMs: counted?.ttlMs, ...reported };
  });
}

export function generatedOp(op: Op): GeneratedOp {
  const { kind, key, value, keepTtl } = op;
  const ttlMs = op.ttlMs === 0 ? undefined : op.ttlMs;
  const noTtl = op.noTtl || undefined;
  const ifRevision = op.ifRevision || undefined;
  const returnPrevious = op.returnPrevious || undefined;
  if (kind === 'set') {
    const condition = {
      ifAbsent: op.ifAbsent || undefined,
      ifPresent: op.ifPresent || undefined,
      ifRevision,
    };
    const tags = op.tags.length === 0 ? undefined : { names: [...op.tags] };
    const set = { key, value, ttlMs, keepTtl, noTtl, ...condition, returnPrevious, tags };
    return { kind: { $case: kind, value: { ...set, lock: op.lock || undefined } } };
  }
  if (kind === 'delete') {
    const clearing = op.clearing || undefined;
    return { kind: { $case: kind, value: { key, ifRevision, returnPrevious, clearing } } };
  }
  if (kind === 'touch' || kind === 'getAndTouch') {
    return { kind: { $case: kind, value: { key, ttlMs, noTtl } } };
  }
  if (kind === 'clear') {
    const range = value.length === 0 ? undefined : ClearRange.decode(value);
    return { kind: { $case: kind, value: { prefix: key, range } } };
  }
  if (kind === 'count') {
    const range = value.length === 0 ? undefined : CountRange.decode(value);
    return { kind: { $case: kind, value: { prefix: key, range } } };
  }
  if (kind === 'increment') {
    const step = value.length === 0 ? undefined : Step.decode(value);
    return { kind: { $case: kind, value: { key, step, ttlMs, noTtl } } };
  }
  if (kind === 'transaction') {
    const transaction = value.length === 0 ? undefined : TransactionRequest.decode(value);
    return { kind: { $case: kind, value: { key, transaction } } };
  }
  if (kind === 'changes') {
    const range = value.length === 0 ? undefined : ChangesRange.decode(value);
    return { kind: { $case: kind, value: { prefix: key, range } } };
  }
  if (kind === 'invalidateTag') return { kind: { $case: kind, value: { tag: key } } };
  if (kind !== 'scan') return { kind: { $case: kind, value: { key } } };
  const range = value.length === 0 ? undefined : ScanRange.decode(value);
  return { kind: { $case: kind, value: { prefix: key, range } } };
}

export function generatedOpBytes(op: Op): Uint8Array {
  return GeneratedOp.encode(generatedOp(op)).finish();
}

const verbs = { read: Verb.READ, write: Verb.WRITE, admin: Verb.ADMIN } as const;

export function generatedPolicy({ roles, bindings, tokens }: AccessPolicy): GeneratedPolicy {
  return {
    roles: roles.map(({ name, grants }) => ({
      name,
      grants: grants.map(({ verb, prefix }) => ({ verb: verbs[verb], prefix })),
    })),
    bindings: bindings.map((binding) => ({ ...binding })),
    tokens: tokens.map((token) => ({ ...token })),
  };
}
