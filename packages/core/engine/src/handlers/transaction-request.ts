/**
 * Turns the request of KV.Transaction into an op. The request may be any valid protobuf, but the
 * log takes only the canonical encoding, so each nested op is decoded and encoded again.
 */
import {
  CodecError,
  createRequestReader,
  DecodedOp,
  decodeTransaction,
  encodeTransaction,
  type KeyCondition,
  kindOfTag,
  type Op,
  type OpKind,
  opFor,
  stepName,
  type WireReader,
} from '@cashe/codec';
import { transactionOp } from '../calls/transaction-op.js';
import { invalidArgument } from './failure.js';
import * as requests from './gen/requests.js';
import { incrementOf, opOf, setOf } from './ops.js';

interface StepForm<Request = object> {
  read(reader: WireReader, earlier?: Request): Request;
  /** Throws INVALID_ARGUMENT, with `prefix` before the cause. */
  op(request: Request, prefix: string): Op;
}

const form = <Request>(own: StepForm<Request>): StepForm => own as StepForm;

const forms: Readonly<Partial<Record<OpKind, StepForm>>> = {
  get: form({ read: requests.readOpKey, op: ({ key }) => opFor.get(key) }),
  set: form({ read: requests.readSetRequest, op: setOf }),
  delete: form({
    read: requests.readDeleteRequest,
    op: (request, prefix) => opOf({ kind: 'delete', ...request }, { prefix }),
  }),
  touch: form({
    read: requests.readTouchRequest,
    op: (request, prefix) => opOf({ kind: 'touch', ...request }, { prefix }),
  }),
  increment: form({
    read: requests.readIncrementRequest,
    op: ({ key, step = {}, ttlMs, noTtl }, prefix) =>
      incrementOf(key, step, { ttlMs, noTtl }, { prefix }),
  }),
};

/** The case of an `Op`. `request` is undefined if a transaction cannot run that kind. */
interface Step {
  readonly kind: OpKind | undefined;
  readonly request: object | undefined;
}

interface TransactionRequest {
  readonly conditions: readonly KeyCondition[];
  readonly ops: readonly Step[];
  readonly elseOps: readonly Step[];
}

export function decodeTransactionRequest(bytes: Uint8Array): TransactionRequest {
  const { conditions, ops, elseOps } = requests.decodeTransactionRequest(bytes);
  return { conditions, ops: ops.map(decodeStep), elseOps: elseOps.map(decodeStep) };
}

/** In a oneof the last case counts, and its adjacent occurrences are merged. */
function decodeStep(bytes: Uint8Array): Step {
  const reader = createRequestReader(bytes);
  let step: Step = { kind: undefined, request: undefined };
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    const kind = kindOfTag(tag);
    const request =
      kind && forms[kind]?.read(reader, kind === step.kind ? step.request : undefined);
    if (request === undefined) reader.skip(tag);
    // The op `record` is no field of the message.
    if (kind !== undefined && kind !== 'record') step = { kind, request };
  }
  return step;
}

export function transactionOpOf({ conditions, ops, elseOps }: TransactionRequest): Op {
  const encoded = encodeTransaction({
    conditions,
    ops: ops.map((step, index) => opOfStep(step, stepName(false, index))),
    elseOps: elseOps.map((step, index) => opOfStep(step, stepName(true, index))),
  });
  try {
    // The replicas' parser has the remaining rules, such as the limits on keys.
    return transactionOp(decodeTransaction(DecodedOp.of(opFor.transaction('', encoded))));
  } catch (error) {
    throw error instanceof CodecError ? invalidArgument(error.message) : error;
  }
}

function opOfStep({ kind, request }: Step, name: string): Op {
  if (kind === undefined) throw invalidArgument(`${name}: the op is empty or of an unknown kind`);
  if (request === undefined) throw invalidArgument(`${kind} is not allowed in a transaction`);
  return forms[kind]!.op(request, `${name}: `);
}
