/** Formats fatal errors: one line for an operational error, plus a stack trace for a bug. */

import { systemErrorText, systemReason } from '@cashe/codec/failures';
import { AddressInUseError, BindError } from '../system/errors.js';
import { ConfigError } from './errors.js';

interface Failure {
  readonly line: string;
  readonly exitCode: 1 | 2;
  /** The stack trace, set only for unexpected errors. */
  readonly trace: string | undefined;
}

export function describeFailure(error: unknown): Failure {
  if (error instanceof ConfigError) return { line: error.message, exitCode: 2, trace: undefined };
  if (error instanceof AddressInUseError || error instanceof BindError) {
    return { line: bindError(error), exitCode: 1, trace: undefined };
  }
  if (!isErrorLike(error)) return { line: String(error), exitCode: 1, trace: undefined };
  const system = systemErrorText(error);
  if (system !== undefined) return { line: system, exitCode: 1, trace: undefined };
  // Cashe's own error classes have user-facing messages. Built-in errors indicate a bug.
  const isForeseen = !unforeseenErrors.has(error.name);
  return { line: error.message, exitCode: 1, trace: isForeseen ? undefined : error.stack };
}

/** Names of errors that indicate a bug: the built-in errors and Cashe's assertion failures. */
const unforeseenErrors: ReadonlySet<string> = new Set([
  'InvariantError',
  'AssertionFailure',
  'Error',
  'AggregateError',
  'AssertionError',
  'EvalError',
  'RangeError',
  'ReferenceError',
  'SyntaxError',
  'TypeError',
]);

interface ErrorLike {
  readonly name: string;
  readonly message: string;
  readonly stack: string | undefined;
}

/** Avoids `instanceof`, because errors from Node.js core may come from another realm. */
function isErrorLike(error: unknown): error is ErrorLike {
  return typeof error === 'object' && error !== null && 'message' in error && 'name' in error;
}

function bindError(error: AddressInUseError | BindError): string {
  const reason = systemReason(error.cause);
  if (error instanceof AddressInUseError || reason === undefined) return error.message;
  return `cannot listen on ${error.address}: ${reason}`;
}
