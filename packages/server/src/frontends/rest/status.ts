/** How a failure is told in HTTP: its status by the stable code (RFC 9110, section 15). */
import {
  CallError,
  type CallFailure,
  type FailureCode,
  type OutcomeText,
  outcomeTexts,
} from '../shared/failure.js';

/** Codes of HTTP itself, beside those of every surface. */
type HttpCode =
  | 'UNKNOWN_ROUTE'
  | 'METHOD_NOT_ALLOWED'
  | 'NOT_ACCEPTABLE'
  | 'REQUEST_TIMEOUT'
  | 'PRECONDITION_FAILED'
  | 'UNSUPPORTED_MEDIA_TYPE'
  | 'HEAD_TOO_LARGE'
  | 'UNIMPLEMENTED'
  | 'INTERNAL';

export type HttpFailure = CallFailure<FailureCode | HttpCode>;

/** The request was refused for a reason that only HTTP has, before anything was done. */
export function rejectedByHttp(
  code: HttpCode,
  message: string,
  details?: HttpFailure['details'],
): CallError<HttpCode> {
  const failure = { code, outcome: 'notCommitted', message } as const;
  return new CallError(details === undefined ? failure : { ...failure, details });
}

/** What clients see; the engine's inner codes are folded into those of `publicCodes`. */
interface PublicFailure {
  readonly status: number;
  readonly code: PublicCode;
  readonly outcome: OutcomeText;
}

/** The stable list, with the HTTP status of each. */
export const publicCodes = {
  INVALID_ARGUMENT: 400,
  UNAUTHENTICATED: 401,
  PERMISSION_DENIED: 403,
  NOT_FOUND: 404,
  UNKNOWN_ROUTE: 404,
  METHOD_NOT_ALLOWED: 405,
  NOT_ACCEPTABLE: 406,
  REQUEST_TIMEOUT: 408,
  ABORTED: 409,
  CLUSTER_MISMATCH: 409,
  PRECONDITION_FAILED: 412,
  TOO_LARGE: 413,
  UNSUPPORTED_MEDIA_TYPE: 415,
  RESOURCE_EXHAUSTED: 429,
  HEAD_TOO_LARGE: 431,
  INTERNAL: 500,
  // Not 502 to 504, which proxies and libraries repeat by themselves: an unknown write may have
  // taken effect, and repeating it would be a second one (R29, three outcomes).
  UNKNOWN_OUTCOME: 500,
  UNIMPLEMENTED: 501,
  UNAVAILABLE: 503,
  DEADLINE_EXCEEDED: 504,
} as const;
export type PublicCode = keyof typeof publicCodes;

const folded: Readonly<Partial<Record<HttpFailure['code'], PublicCode>>> = {
  UNSPECIFIED: 'INTERNAL',
  OK: 'INTERNAL',
  NOT_LEADER: 'UNAVAILABLE',
  WRONG_GROUP: 'INVALID_ARGUMENT',
  BUSY: 'UNAVAILABLE',
  RETRY: 'UNAVAILABLE',
  CLOSED: 'UNAVAILABLE',
  SESSION_UNKNOWN: 'ABORTED',
  STALE: 'ABORTED',
  TOO_MANY: 'ABORTED',
  SESSION_CONFLICT: 'ABORTED',
  OUT_OF_ORDER: 'ABORTED',
  CONDITION_FAILED: 'PRECONDITION_FAILED',
};

export function publicFailure({ code, outcome }: HttpFailure): PublicFailure {
  const shown = folded[code] ?? (code in publicCodes ? (code as PublicCode) : 'INTERNAL');
  return { status: publicCodes[shown], code: shown, outcome: outcomeTexts[outcome] };
}
