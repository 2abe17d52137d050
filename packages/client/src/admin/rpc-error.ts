/** The failure of one attempt at an admin call, and the CasheError that reports it. */
import {
  CasheError,
  type CasheErrorCode,
  type CasheOutcome,
  shareInstances,
} from '../core/error.js';

/** Indexed by gRPC status number: its name, and the closest error code of the SDK. */
const statuses: readonly (readonly [string, CasheErrorCode])[] = [
  ['OK', 'UNAVAILABLE'],
  ['CANCELLED', 'UNAVAILABLE'],
  ['UNKNOWN', 'UNAVAILABLE'],
  ['INVALID_ARGUMENT', 'INVALID_ARGUMENT'],
  ['DEADLINE_EXCEEDED', 'DEADLINE_EXCEEDED'],
  ['NOT_FOUND', 'CONDITION_FAILED'],
  ['ALREADY_EXISTS', 'CONDITION_FAILED'],
  ['PERMISSION_DENIED', 'PERMISSION_DENIED'],
  ['RESOURCE_EXHAUSTED', 'RESOURCE_EXHAUSTED'],
  ['FAILED_PRECONDITION', 'CONDITION_FAILED'],
  ['ABORTED', 'ABORTED'],
  ['OUT_OF_RANGE', 'INVALID_ARGUMENT'],
  ['UNIMPLEMENTED', 'INVALID_ARGUMENT'],
  ['INTERNAL', 'UNAVAILABLE'],
  ['UNAVAILABLE', 'UNAVAILABLE'],
  ['DATA_LOSS', 'UNAVAILABLE'],
  ['UNAUTHENTICATED', 'UNAUTHENTICATED'],
];

/** The `cause` of the CasheError of an admin call that failed at a node, or on the way to it. */
export class RpcError extends Error {
  static {
    shareInstances(RpcError, 'RpcError');
  }

  override readonly name = 'RpcError';
  readonly endpoint: string;
  /** The name of the gRPC status, such as NOT_FOUND. */
  readonly status: string;
  /** The outcome that the node reported, if any. */
  readonly outcome: CasheOutcome | undefined;

  constructor(endpoint: string, status: string, details: string, outcome?: CasheOutcome) {
    super(details);
    this.endpoint = endpoint;
    this.status = status;
    this.outcome = outcome;
  }
}

/** A proxy has denied the call. Unlike a node's denial, that says nothing about other endpoints. */
export class ProxyDenial extends RpcError {
  readonly isFromProxy = true;
}

export function statusName(status: number): string {
  return statuses[status]?.[0] ?? 'UNKNOWN';
}

export function codeOf({ status, message }: RpcError): CasheErrorCode {
  if (status === 'FAILED_PRECONDITION') {
    if (message.startsWith('CLUSTER_MISMATCH')) return 'CLUSTER_MISMATCH';
    if (/^this port .* TLS/.test(message)) return 'UNAVAILABLE';
  }
  return statuses.find(([name]) => name === status)?.[1] ?? 'UNAVAILABLE';
}

/** True if another node, or the same one later, may succeed. */
export function isTransient(error: RpcError): boolean {
  if ('isFromProxy' in error) return true;
  return ['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'CLUSTER_MISMATCH'].includes(codeOf(error));
}

/**
 * The outcome of a write that was sent and failed. Unless the node reported an outcome, it is
 * `notCommitted` for an explicit rejection and `unknown` otherwise.
 */
export function writeOutcome(error: RpcError): CasheOutcome {
  const isRejection =
    error.status === 'FAILED_PRECONDITION' || (!isTransient(error) && error.status !== 'ABORTED');
  return error.outcome ?? (isRejection ? 'notCommitted' : 'unknown');
}

export function casheErrorOf(cause: RpcError, outcome: CasheOutcome): CasheError {
  const code = outcome === 'unknown' ? 'UNKNOWN_OUTCOME' : codeOf(cause);
  return new CasheError(code, `${cause.message} (${cause.endpoint})`, { outcome, cause });
}
