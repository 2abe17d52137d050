/** Converts the errors of grpc-js. */
import type { Metadata } from '@cashe/proto';
import { codeOf, RpcError, statusName } from '../admin/rpc-error.js';
import type { CasheError, CasheOutcome } from '../core/error.js';
import { CasheGrpcError } from './error.js';

/** A `ServiceError` of grpc-js. */
interface StatusError {
  readonly code: number;
  readonly details: string;
  readonly metadata?: Metadata;
}

const outcomes: Readonly<Record<string, CasheOutcome>> = {
  committed: 'committed',
  not_committed: 'notCommitted',
  unknown: 'unknown',
};

/** Its `cause` is the original error. */
export function rpcErrorOf(cause: unknown, address: string): RpcError {
  const { code, details } = cause as StatusError;
  // A node that resets an overloaded connection has not rejected this call.
  const status = /^Bandwidth exhausted/.test(details) ? 'UNAVAILABLE' : statusName(code);
  const outcome = outcomes[trailerOf(cause, 'cashe-outcome') ?? ''];
  return Object.assign(new RpcError(address, status, details, outcome), { cause });
}

/** The end of an accepted stream. If its credentials were retired, a new one may have new ones. */
export function lossOf(cause: unknown, address: string): RpcError {
  const error = rpcErrorOf(cause, address);
  if (error.status !== 'UNAUTHENTICATED') return error;
  return Object.assign(new RpcError(address, 'UNAVAILABLE', error.message), { cause });
}

/** Only a rejection keeps its own code if the outcome is unknown. */
export function callErrorOf(error: RpcError, outcome: CasheOutcome, key?: string): CasheError {
  const { cause = error, endpoint, message } = error;
  const own = trailerOf(cause, 'cashe-code') === 'TOO_LARGE' ? 'TOO_LARGE' : codeOf(error);
  const isRejection = !['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'ABORTED'].includes(own);
  const code = outcome === 'unknown' && !isRejection ? 'UNKNOWN_OUTCOME' : own;
  const text = endpoint ? `${message} (${endpoint})` : message;
  return new CasheGrpcError(code, text, { outcome, key, cause }, trailerOf(cause, 'cashe-reason'));
}

export function trailerOf(cause: unknown, name: string): string | undefined {
  return (cause as StatusError | undefined)?.metadata?.get(name)[0]?.toString();
}
