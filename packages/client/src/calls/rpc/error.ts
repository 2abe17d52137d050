/** The failure of one attempt at a call, and the CasheError that reports it. */
import {
  CasheError,
  type CasheErrorCode,
  type CasheErrorDetails,
  type CasheOutcome,
  shareInstances,
} from '@cashe/engine/api';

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

/** A call that has failed with a gRPC status. Its `cause` is an RpcError. */
export class CasheGrpcError extends CasheError {
  static {
    shareInstances(CasheGrpcError, 'CasheGrpcError');
  }

  /**
   * The most specific cause, such as `LOCK_HELD` or `WRONGTYPE`, if a node has reported a cause.
   */
  override readonly reason: GrpcErrorReason | undefined;

  constructor(code: CasheErrorCode, message: string, details: CasheErrorDetails, reason?: string) {
    super(code, message, details);
    this.reason = reason as GrpcErrorReason | undefined;
  }
}

/** The `cause` of the CasheError of a call that failed at a node, or on the way to it. */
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
  /** The response's headers and trailers, such as `cashe-code`. */
  readonly metadata: Readonly<Record<string, unknown>>;

  constructor(
    endpoint: string,
    status: string,
    details: string,
    outcome?: CasheOutcome,
    metadata: RpcError['metadata'] = {},
  ) {
    super(details);
    this.endpoint = endpoint;
    this.status = status;
    this.outcome = outcome;
    this.metadata = metadata;
  }
}

/** A failure that comes from a connection or a proxy, not from a node. Another route may work. */
export class RouteError extends RpcError {}

/**
 * Envoy reports a missing route as UNIMPLEMENTED, where other proxies send HTTP 404. A node's own
 * errors have a `cashe-reason`, except grpc-js's error for an unknown method.
 */
export function missingRouteOf(error: RpcError): RouteError | undefined {
  const { endpoint, status, message, metadata } = error;
  if (status !== 'UNIMPLEMENTED' || metadata['cashe-reason'] !== undefined) return undefined;
  if (message.startsWith('The server does not implement the method')) return undefined;
  const cause = 'a proxy has no route to a Cashe node, or the server is not a Cashe node';
  return new RouteError(endpoint, 'UNAVAILABLE', `got ${status}: ${cause}`, 'notCommitted');
}

export function statusName(status: number): string {
  return statuses[status]?.[0] ?? 'UNKNOWN';
}

export function codeOf({ status, message, metadata }: RpcError): CasheErrorCode {
  if (metadata['cashe-code'] === 'TOO_LARGE') return 'TOO_LARGE';
  if (status === 'FAILED_PRECONDITION') {
    if (message.startsWith('CLUSTER_MISMATCH')) return 'CLUSTER_MISMATCH';
    if (/^this port .* TLS/.test(message)) return 'UNAVAILABLE';
  }
  return statuses.find(([name]) => name === status)?.[1] ?? 'UNAVAILABLE';
}

/** True if another node, or the same one later, may succeed. */
export function isTransient(error: RpcError): boolean {
  if (error instanceof RouteError) return true;
  // A command's reply ends the call, as in a batch. A script's is recorded, and so would recur.
  if (error.metadata['cashe-reason'] === 'TRYAGAIN') return false;
  return ['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'CLUSTER_MISMATCH'].includes(codeOf(error));
}

/** The error codes that a call can get even though it has taken effect. */
const inconclusive: readonly CasheErrorCode[] = ['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'ABORTED'];

/**
 * Whether a write that was sent may have been applied. RESOURCE_EXHAUSTED is inconclusive, because
 * a proxy returns it for an oversized response.
 */
export function mayHaveApplied(error: RpcError): boolean {
  if (error.outcome !== undefined) return error.outcome !== 'notCommitted';
  if (error.status === 'FAILED_PRECONDITION') return false;
  return error.status === 'RESOURCE_EXHAUSTED' || inconclusive.includes(codeOf(error));
}

/** If the outcome is unknown, an inconclusive code becomes UNKNOWN_OUTCOME. Other codes stay. */
export function casheErrorOf(cause: RpcError, outcome: CasheOutcome, key?: string): CasheGrpcError {
  const { endpoint, message, metadata } = cause;
  const own = codeOf(cause);
  const code = outcome === 'unknown' && inconclusive.includes(own) ? 'UNKNOWN_OUTCOME' : own;
  const text = endpoint ? `${message} (${endpoint})` : message;
  return new CasheGrpcError(
    code,
    text,
    { outcome, key, cause },
    metadata['cashe-reason']?.toString(),
  );
}

/** The error codes of kv.proto that the SDK maps to more general codes. */
type NodeCode =
  | ('NOT_FOUND' | 'NOT_LEADER' | 'WRONG_GROUP' | 'BUSY' | 'RETRY' | 'INTERNAL' | 'UNIMPLEMENTED')
  | ('SESSION_UNKNOWN' | 'STALE' | 'TOO_MANY' | 'SESSION_CONFLICT' | 'OUT_OF_ORDER');

/** The first words of the error replies of Redis commands. */
type ReplyCode =
  | ('ERR' | 'WRONGTYPE' | 'OOM' | 'TRYAGAIN' | 'CLUSTERDOWN' | 'CROSSSLOT' | 'EXECABORT')
  | ('BUSYGROUP' | 'NOGROUP' | 'BUSYKEY' | 'INVALIDOBJ' | 'NOSCRIPT' | 'NOTBUSY' | 'UNBLOCKED')
  | ('UNKNOWN' | 'NOTRUN' | 'REPLYLOST');

/** The most specific cause of a failed call. Only a script's own error codes are not listed. */
export type GrpcErrorReason =
  | ('LOCK_HELD' | 'LOCK_LOST')
  | ('REQUEST_TOO_LARGE' | 'RESPONSE_TOO_LARGE' | 'QUEUE_FULL')
  | ('IDEMPOTENCY_KEY_REUSED' | 'IDEMPOTENCY_MEMORY_FULL' | 'IDEMPOTENCY_RESULT_TOO_LARGE')
  | Exclude<CasheErrorCode, 'INVALID_VALUE'>
  | NodeCode
  | ReplyCode;
