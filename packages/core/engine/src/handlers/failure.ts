/**
 * Protocol-independent call failures: a stable code, an outcome (committed, not committed or
 * unknown) and a message. Each frontend encodes them for its protocol and may add its own codes.
 */
import { type Code, type CodeName, codeName, Outcome } from '@cashe/codec';
import { CasheError, type CasheErrorCode, type CasheOutcome, OpLimitError } from '../error.js';

/** Excludes INVALID_VALUE, which only the SDK's client-side schema validation raises. */
export type FailureCode = CodeName | Exclude<CasheErrorCode, 'INVALID_VALUE'>;

export interface CallFailure<Code extends string = FailureCode> {
  readonly code: Code;
  readonly outcome: CasheOutcome;
  /** States what was wrong and what is allowed. */
  readonly message: string;
  /** Machine-readable details, sent if the protocol has a field for them. */
  readonly details?: Readonly<Record<string, unknown>>;
  /** Suggested delay before a retry, if known. */
  readonly retryAfterMs?: number;
  /** True for a quota that frees up when other calls end. A full cache has the same code. */
  readonly isTemporary?: boolean;
}

/** An expected failure of a call. Frontends report unexpected exceptions as internal errors. */
export class CallError<Code extends string = FailureCode> extends Error {
  override readonly name = 'CallError';
  readonly failure: CallFailure<Code>;

  constructor(failure: CallFailure<Code>) {
    super(failure.message);
    this.failure = failure;
  }
}

/** Builds the error for a call that was rejected before it had any effect. */
export function rejectedCall<Code extends string = FailureCode>(
  code: Code,
  message: string,
  details?: CallFailure['details'],
): CallError<Code> {
  const failure = { code, outcome: 'notCommitted', message } as const;
  return new CallError(details === undefined ? failure : { ...failure, details });
}

/** Builds the error for a request that every node would reject. */
export function invalidArgument(message: string, details?: CallFailure['details']): CallError {
  return rejectedCall('INVALID_ARGUMENT', message, details);
}

/** Extracts the failure from a thrown error; undefined if the error is unexpected (a bug). */
export function failureOf(error: unknown): CallFailure | undefined {
  if (error instanceof CallError) return error.failure;
  return error instanceof CasheError ? failureOfOp(error) : undefined;
}

/** Converts the SDK error of a failed op to a call failure. */
export function failureOfOp(error: CasheError): CallFailure {
  const { code, outcome, message, replyCode } = error;
  // Strip the "CODE: " prefix, since the failure has a separate field for the code.
  const text = message.replace(`${code}: `, '');
  const failure: CallFailure = {
    code: code === 'INVALID_VALUE' ? 'INVALID_ARGUMENT' : code,
    outcome,
    message: text,
  };
  if (error instanceof OpLimitError) return { ...failure, details: { reason: error.reason } };
  // An op's result has no field for the Redis error code, so find WRONGTYPE in the message. In a
  // transaction, the step's name comes first.
  const reply_code = replyCode ?? /(?:^|: )(WRONGTYPE) /.exec(text)?.[1];
  return reply_code === undefined ? failure : { ...failure, details: { reply_code } };
}

/** Converts a rejection from the host layer (protobuf code and outcome) to a call failure. */
export function hostFailure(code: Code, outcome: Outcome, message: string): CallFailure {
  return { code: codeName(code), outcome: outcomeOf(outcome), message };
}

/** An unspecified outcome must be treated as unknown: the write may have committed. */
function outcomeOf(outcome: Outcome): CasheOutcome {
  if (outcome === Outcome.COMMITTED) return 'committed';
  return outcome === Outcome.NOT_COMMITTED ? 'notCommitted' : 'unknown';
}

/** The most specific cause of a failure, such as LOCK_HELD or WRONGTYPE. */
export function reasonOf({ code, details }: CallFailure): string {
  const reason = String(details?.['reason'] ?? details?.['reply_code'] ?? code);
  // Report NOPERM under its general code, so that a denial has the same reason whether the command
  // or an earlier check raised it.
  return reason === 'NOPERM' ? code : reason;
}
