import {
  CasheError,
  type CasheErrorCode,
  type CasheErrorDetails,
  shareInstances,
} from '../core/error.js';

/** A call that has failed with a gRPC status. */
export class CasheGrpcError extends CasheError {
  static {
    shareInstances(CasheGrpcError, 'CasheGrpcError');
  }

  /** The most specific cause, such as `LOCK_HELD` or `WRONGTYPE`, if a node has named it. */
  readonly reason: string | undefined;

  constructor(code: CasheErrorCode, message: string, details: CasheErrorDetails, reason?: string) {
    super(code, message, details);
    this.reason = reason;
  }
}
