import { printable, redactSecrets } from '@cashe/codec/api';

/** The kind of failure that a CasheError reports. */
export type CasheErrorCode =
  | 'UNAVAILABLE'
  | 'DEADLINE_EXCEEDED'
  | 'UNKNOWN_OUTCOME'
  | 'INVALID_ARGUMENT'
  | 'INVALID_VALUE'
  | 'TOO_LARGE'
  | 'RESOURCE_EXHAUSTED'
  | 'CONDITION_FAILED'
  | 'ABORTED'
  | 'CLUSTER_MISMATCH'
  | 'CLOSED'
  | 'PERMISSION_DENIED'
  | 'UNAUTHENTICATED';

/**
 * Whether a write took effect. `notCommitted`: it did not and never will, so it is safe to retry.
 * `unknown`: it may have taken effect, or may still do so. A failed read is `notCommitted`.
 */
export type CasheOutcome = 'committed' | 'notCommitted' | 'unknown';

export interface CasheErrorDetails {
  readonly outcome: CasheOutcome;
  readonly key?: string | undefined;
  readonly cause?: unknown;
  readonly errors?: readonly (CasheError | undefined)[] | undefined;
  readonly reason?: string | undefined;
  readonly replyCode?: string | undefined;
  readonly replies?: readonly unknown[] | undefined;
}

/** The reasons that tell apart the limits that have the same error code. */
export type LimitReason =
  | ('REQUEST_TOO_LARGE' | 'RESPONSE_TOO_LARGE' | 'QUEUE_FULL')
  | ('IDEMPOTENCY_MEMORY_FULL' | 'IDEMPOTENCY_RESULT_TOO_LARGE');

/** The failure of one op. */
export interface Failure {
  readonly code: CasheErrorCode;
  readonly message: string;
  readonly outcome: CasheOutcome;
  readonly limit?: LimitReason;
}

/**
 * Makes `instanceof` accept the errors of every copy of the class. A process has several if it
 * loads both module formats, or if a test runner resets its modules before a part of the SDK loads.
 */
export function shareInstances(type: { readonly prototype: object }, name: string): void {
  const brand = Symbol.for(`cashe.${name}`);
  function hasInstance(this: unknown, value: unknown): boolean {
    if (this === type) return brand in Object(value);
    return Function.prototype[Symbol.hasInstance].call(this, value);
  }
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, { value: hasInstance });
}

/** The only error the client rejects with. */
export class CasheError extends Error {
  static {
    shareInstances(CasheError, 'CasheError');
  }

  readonly code: CasheErrorCode;
  readonly outcome: CasheOutcome;
  /** The key, for a single-key call. */
  readonly key: string | undefined;
  /**
   * For a multi-key call, each key's error in key order, or undefined where the key succeeded.
   * `code` is then that of the first failure. `outcome` is `unknown` if it is unknown for any key.
   */
  readonly errors: readonly (CasheError | undefined)[] | undefined;
  /** A more specific cause than `code`, such as `LOCK_HELD`. */
  declare readonly reason?: string | undefined;
  /** The Redis error code, such as `WRONGTYPE`, if a command got an error reply. */
  declare readonly replyCode?: string;
  /**
   * For a transaction in which only some commands failed, the reply of each command. For a write
   * whose reply is not UTF-8 text, such as a popped element, the replies as bytes.
   */
  declare readonly replies?: readonly unknown[];

  constructor(code: CasheErrorCode, message: string, details: CasheErrorDetails) {
    // Sanitize the message: it may quote keys, values or server text, and ends up in logs and
    // terminals.
    const safe = printable(redactSecrets(message));
    super(
      // A message from a node may already start with the code.
      safe.startsWith(`${code}: `) ? safe : `${code}: ${safe}`,
      details.cause === undefined ? undefined : { cause: details.cause },
    );
    this.name = 'CasheError';
    this.code = code;
    this.outcome = details.outcome;
    this.key = details.key;
    this.errors = details.errors;
    if (details.reason !== undefined) this.reason = details.reason;
    if (details.replyCode !== undefined) this.replyCode = details.replyCode;
    if (details.replies !== undefined) this.replies = details.replies;
  }
}

/** An op that a limit has rejected. gRPC and REST report `reason` to their callers. */
export class OpLimitError extends CasheError {
  override readonly reason: LimitReason;

  constructor(reason: LimitReason, message: string, key?: string) {
    super('RESOURCE_EXHAUSTED', message, { outcome: 'notCommitted', key });
    this.reason = reason;
  }
}

/** For an op whose key only routes it, and means nothing to the caller. */
export function withoutKey(error: CasheError): CasheError {
  const { code, message, outcome } = error;
  if (error instanceof OpLimitError) return new OpLimitError(error.reason, message);
  return new CasheError(code, message, { outcome });
}

export function isRejected(error: unknown, code: CasheError['code']): boolean {
  return error instanceof CasheError && error.code === code && error.outcome === 'notCommitted';
}

/** The message of any thrown value. Avoids instanceof, which fails for errors from other realms. */
export function messageOf(error: unknown): string {
  return String(Reflect.get(Object(error), 'message') ?? error);
}
