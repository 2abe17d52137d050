/** How the parts of the `cashe` command, in `server` and `migration`, report failures. */

/** Exit codes of the client commands; `--help-all` lists them. */
export const exitCodes = {
  ok: 0,
  /** A negative result: a cache miss, a failed condition, or an unresponsive member. */
  negative: 1,
  usage: 2,
  /** No node served the request in time. A write did not take effect. */
  unavailable: 3,
  /** A write may or may not have taken effect. */
  unknownOutcome: 4,
  /** The cluster rejected the request: invalid, too large, out of space, or not permitted. */
  refused: 5,
  internal: 6,
} as const;
export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

/** An expected failure, printed as one line without a stack trace. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
  readonly exitCode: ExitCode;
  /** The gRPC status name, if the failure has one. */
  readonly code: string | undefined;

  constructor(exitCode: ExitCode, message: string, options?: ErrorOptions & { code?: string }) {
    super(message, options);
    this.exitCode = exitCode;
    this.code = options?.code;
  }
}

/** The message of any thrown value. Avoids instanceof, which fails for errors from other realms. */
export function errorText(error: unknown): string {
  if (typeof error === 'object' && error !== null && 'message' in error) {
    return String(error.message);
  }
  return String(error);
}

/** The error's `code`, such as `EADDRINUSE`, or undefined if it has none. */
export function errorCode(error: unknown): string | undefined {
  if (typeof error !== 'object' || error === null || !('code' in error)) return undefined;
  return typeof error.code === 'string' ? error.code : undefined;
}

const reasons: ReadonlyMap<string | undefined, string> = new Map([
  ['ENOENT', 'no such file'],
  ['EISDIR', 'it is a directory'],
  ['ENOTDIR', 'a part of the path is not a directory'],
  ['EACCES', 'permission denied'],
  ['EPERM', 'permission denied'],
  ['ENOSPC', 'the disk is full'],
  ['EDQUOT', 'the disk quota is used up'],
  ['EFBIG', 'the file is too large'],
  ['EROFS', 'the file system is read-only'],
  ['EMFILE', 'too many open files; raise the limit (ulimit -n)'],
  ['EADDRINUSE', 'the port is in use'],
  ['EADDRNOTAVAIL', 'not an address of this machine'],
  ['ENOTFOUND', 'the host name is not known'],
]);

/** The cause of a common error of the operating system, in plain words. */
export function systemReason(error: unknown): string | undefined {
  return reasons.get(errorCode(error));
}

/**
 * Describes an error of the operating system, which is a problem of the environment and not a bug.
 * Returns undefined for any other error.
 */
export function systemErrorText(error: unknown): string | undefined {
  const reason = systemReason(error);
  if (reason !== undefined) return `${reason} (${errorText(error)})`;
  return 'syscall' in Object(error) ? errorText(error) : undefined;
}

/** Describes a file system error without Node's message, which repeats the path. */
export function unreadable(error: unknown): string {
  const reason = systemReason(error);
  const code = errorCode(error) ?? 'unknown error';
  return `cannot be read (${code})${reason === undefined ? '' : `: ${reason}`}`;
}
