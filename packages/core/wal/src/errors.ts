import type { WalError, WalErrorKind } from '@cashe/host';

/** The error class for all storage failures. `WalError` documents the kinds. */
export class StorageError extends Error implements WalError {
  override readonly name: string = 'StorageError';
  readonly kind: WalErrorKind;
  readonly file: string;
  readonly offset: number;

  constructor(
    kind: WalErrorKind,
    message: string,
    place: { readonly file: string; readonly offset?: number; readonly cause?: unknown },
  ) {
    super(message, { cause: place.cause });
    this.kind = kind;
    this.file = place.file;
    this.offset = place.offset ?? 0;
  }
}

/** Creates the error for durable data that was found corrupt at `offset` in `file`. */
export function corrupt(file: string, offset: number, what: string): StorageError {
  return new StorageError('corrupt', `${file} is damaged at byte ${offset}: ${what}`, {
    file,
    offset,
  });
}

/** Wraps an operating system error. A full disk has the kind `noSpace`, anything else `io`. */
export function systemError(call: string, file: string, cause: unknown): StorageError {
  const code = errorCode(cause);
  const kind = code === 'ENOSPC' || code === 'EDQUOT' ? 'noSpace' : 'io';
  const detail = isObject(cause) && 'message' in cause ? String(cause.message) : code;
  return new StorageError(kind, `${call} ${file}: ${detail}`, { file, cause });
}

/** The `code` of a system error, or 'unknown' if it has none. */
export function errorCode(cause: unknown): string {
  if (isObject(cause) && 'code' in cause) return String(cause.code);
  return 'unknown';
}

/** Avoids `instanceof`, because errors from Node.js core may come from another realm. */
function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

/** Throws on a broken invariant. Crashing is safer than writing to a log in an unknown state. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionFailure(`assertion failed: ${message}`);
}

export class AssertionFailure extends Error {
  override readonly name: string = 'AssertionFailure';
}
