/** Converts error replies to the error codes and outcomes of the other APIs. */
import { type Bytes, type CommandUnit, textOfBinary } from '@cashe/codec';
import { CasheError, type CasheErrorCode, type CasheOutcome, type Failure } from '../core/error.js';

const codes: ReadonlyMap<string, CasheErrorCode> = new Map([
  ['NOPERM', 'PERMISSION_DENIED'],
  ['OOM', 'RESOURCE_EXHAUSTED'],
]);
/** After these errors, even a script has changed nothing. */
const rolledBack = /^(NOSCRIPT|CROSSSLOT|OOM|EXECABORT) /;

/** Splits an error reply into its code, which is ERR if it has none, and its whole text. */
export function partsOfError(reply: Bytes): { readonly code: string; readonly message: string } {
  const message = textOfBinary(reply) ?? reply.replace(/[\x80-\xff]/g, '\ufffd');
  return { code: /^[A-Z][A-Z0-9_]*(?= |$)/.exec(message)?.[0] ?? 'ERR', message };
}

/**
 * Describes the error reply of a whole unit. A failed command has changed nothing, except that a
 * script keeps its earlier writes, and so do the other shards of a write that `wasSplit`.
 */
export function failureOfReply(reply: Bytes, unit: CommandUnit, wasSplit: boolean): Failure {
  const isScript = !unit.isTransaction && /^eval(sha)?$/i.test(unit.commands[0]?.[0] ?? '');
  const isPartial = (isScript && !rolledBack.test(reply)) || wasSplit;
  const { code, message } = partsOfError(reply);
  // A rejected transaction names the error of the command that caused it.
  const cause = /^EXECABORT [^:]*: (\w+)/.exec(message)?.[1] ?? code;
  const outcome = isPartial ? 'unknown' : 'notCommitted';
  return { code: codes.get(cause) ?? 'INVALID_ARGUMENT', message, outcome };
}

export function errorOfReply(reply: Bytes, outcome: CasheOutcome): CasheError {
  const { code, message } = partsOfError(reply);
  const details = { outcome, replyCode: code };
  return new CasheError(codes.get(code) ?? 'INVALID_ARGUMENT', message, details);
}
