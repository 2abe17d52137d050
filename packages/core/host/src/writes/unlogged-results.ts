/**
 * The results of Redis commands that are too large for the log and the session table. Those hold an
 * error in place of each large reply, as the table may for a large previous value. The leader keeps
 * the real result in its memory, for the response and for retries that reach it soon. See
 * docs/internals/requests.md#large-payloads.
 */
import {
  type Bytes,
  bytesOfBinary,
  Code,
  type CommandResult,
  ENTRY_BYTES_FLOOR,
  encodeCommandResult,
  encodeReply,
  errorReply,
  type OpException,
  type WriteBatch,
} from '@cashe/codec';
import type { BatchResponse, StateMachine } from '@cashe/store';

/** How long a result is kept, unless its client acknowledges it or newer ones need the memory. */
const KEPT_MS = 10_000;
/** The results of earlier log entries are dropped, oldest first, while they exceed this. */
const KEPT_BYTES_MAX = 16 * 1024 * 1024;

/** The largest reply that is logged, and cached in the session table until it is acknowledged. */
export function keptReplyBytesMax(store: Pick<StateMachine, 'sessionBytesMax'>): number {
  return Math.min(ENTRY_BYTES_FLOOR, store.sessionBytesMax() / 4);
}

export interface UnloggedResult {
  readonly session: number;
  readonly sequence: number;
  /** The op's position in its batch. */
  readonly index: number;
  readonly result: Uint8Array;
}

/**
 * Encodes an op's result for the log. If a reply is larger than `bytesMax`, it is replaced with an
 * error, and the real result is added to `unlogged`.
 */
export function loggedResult(
  result: CommandResult,
  bytesMax: number,
  { session, sequence }: Pick<WriteBatch, 'session' | 'sequence'>,
  index: number,
  unlogged: UnloggedResult[],
): Bytes {
  const encoded = encodeCommandResult(result);
  if (encoded.length <= bytesMax || result.replies.every(({ length }) => length <= bytesMax)) {
    return encoded;
  }
  unlogged.push({ session, sequence, index, result: bytesOfBinary(encoded) });
  const replies = result.replies.map((reply) => (reply.length > bytesMax ? lost(reply) : reply));
  // The error is no longer the script's own.
  return encodeCommandResult({ ...result, replies, scriptWrites: undefined });
}

function lost({ length }: Bytes): Bytes {
  const text =
    `REPLYLOST the command has run, but its reply of ${length} bytes was too large ` +
    'to keep for a retry after a failover';
  return encodeReply(errorReply(text), 2);
}

interface Kept extends Omit<UnloggedResult, 'result'> {
  /** Replaces these fields of the cached result. */
  readonly real: Partial<OpException>;
  readonly bytes: number;
  /** Undefined until the next tick. */
  untilMs: number | undefined;
}

export class UnloggedResults {
  #kept: Kept[] = [];

  /** Call this when the results' log entry has taken effect, before `restore`. */
  keep(results: readonly UnloggedResult[]): void {
    this.#add(
      results.map(({ result, ...op }) => {
        return { ...op, real: { result }, bytes: result.length, untilMs: undefined };
      }),
    );
  }

  /** Keeps the previous values of a response that the session table has not cached whole. */
  keepPrevious({ session, sequence }: WriteBatch, { exceptions }: BatchResponse): void {
    this.#add(
      exceptions.flatMap((real) => {
        const bytes = real.previous?.value.length ?? 0;
        return bytes === 0
          ? []
          : { session, sequence, index: real.index, real, bytes, untilMs: undefined };
      }),
    );
  }

  #add(added: readonly Kept[]): void {
    let bytes = 0;
    const last = this.#kept.findLastIndex((kept) => {
      bytes += kept.bytes;
      return bytes > KEPT_BYTES_MAX;
    });
    this.#kept = [...this.#kept.slice(last + 1), ...added];
  }

  /** Returns the batch's response with its real results, as far as they are still kept. */
  restore(batch: WriteBatch, response: BatchResponse): BatchResponse {
    if (this.#kept.length === 0 || response.code !== Code.OK) return response;
    this.#kept = this.#kept.filter(({ session, sequence }) => {
      return session !== batch.session || sequence >= batch.firstOutstanding;
    });
    const own = this.#kept.filter(({ session, sequence }) => {
      return session === batch.session && sequence === batch.sequence;
    });
    if (own.length === 0) return response;
    const exceptions = response.exceptions.map((exception) => {
      const kept = own.find(({ index }) => index === exception.index);
      return kept === undefined ? exception : { ...exception, ...kept.real };
    });
    return { ...response, exceptions };
  }

  expire(nowMs: number): void {
    if (this.#kept.length === 0) return;
    for (const kept of this.#kept) kept.untilMs ??= nowMs + KEPT_MS;
    this.#kept = this.#kept.filter(({ untilMs = Infinity }) => untilMs > nowMs);
  }
}
