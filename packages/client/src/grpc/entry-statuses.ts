/** Fails a call whose response says that some of its entries were rejected. */
import { Code, type Outcome } from '@cashe/codec';
import { CallError, hostFailure } from '@cashe/engine/handlers';
import { CasheGrpcError, type GrpcErrorReason } from '../calls/rpc/error.js';
import { grpcErrorOf } from './local-call.js';
import type { Message, Method } from './schema.js';

interface EntryStatus {
  readonly code: Code;
  readonly outcome: Outcome;
  readonly message: string;
  readonly reason?: GrpcErrorReason;
}

/**
 * Rejects if any entry has failed, and gives every CasheGrpcError an `errors` list with one item
 * per entry. `request` has not been validated, and may be malformed.
 */
export function withEntryErrors(
  { entryStatuses, routing = [] }: Method,
  request: unknown,
  pending: Promise<Message>,
): Promise<Message> {
  const lists = routing.map((path) => Object(request)[path.split('.')[0]!]);
  const count = lists.filter(Array.isArray).reduce((sum, { length }) => sum + length, 0);
  return pending.then(
    (response) => requireEntries(response, entryStatuses!),
    (error) => {
      throw error instanceof CasheGrpcError ? sharedBy(count, error) : error;
    },
  );
}

/** Reports the failure of the whole call as the failure of each of its `count` entries. */
function sharedBy(count: number, error: CasheGrpcError): CasheGrpcError {
  const { code, message, outcome, key, cause, reason } = error;
  const details = { outcome, key, cause, errors: Array<CasheGrpcError>(count).fill(error) };
  return new CasheGrpcError(code, message.replace(`${code}: `, ''), details, reason);
}

/** Returns the response if every entry of its list `name` has succeeded. */
function requireEntries(response: Message, name: string): Message {
  const entries = response[name] as readonly EntryStatus[];
  const index = entries.findIndex(({ code }) => code !== Code.OK);
  if (index < 0) return response;
  const errors = entries.map((entry) => (entry.code === Code.OK ? undefined : errorOf(entry)));
  const { code, reason } = errors[index]!;
  const count = errors.filter(Boolean).length;
  const first = `entry ${index}: ${entries[index]!.message}`;
  const message = `${count} of ${errors.length} entries failed; ${first}`;
  // Report `notCommitted` only if no entry was written: only then is retrying the whole call safe.
  const isUnwritten = errors.every((error) => error?.outcome === 'notCommitted');
  const outcome = isUnwritten ? 'notCommitted' : 'unknown';
  throw new CasheGrpcError(code, message, { outcome, errors }, reason);
}

function errorOf({ code, outcome, message, reason }: EntryStatus): CasheGrpcError {
  const failure = { ...hostFailure(code, outcome, message), details: { reason } };
  return grpcErrorOf(new CallError(failure)) as CasheGrpcError;
}
