/**
 * The results of ops that are too large for the log or the session table, which hold an error in
 * their place. The leader keeps the real result in its memory, for the response and for retries
 * that reach it soon. See docs/internals/requests.md#large-payloads.
 *
 * For a reply above 4 MiB, or a quarter of the shard's `sessions.bytes_max`, the log and the
 * session table hold a `REPLYLOST` error instead. The leader keeps the real reply for a few
 * seconds, so a retry usually gets the error only after a failover.
 */
import { Code, type OpException, type WriteBatch } from '@cashe/codec';
import type { BatchResponse } from '@cashe/store';

/** How long a result is kept, unless its client acknowledges it or newer ones need the memory. */
const KEPT_MS = 10_000;
/** The results of earlier log entries are dropped, oldest first, while they exceed this. */
const KEPT_BYTES_MAX = 16 * 1024 * 1024;

export interface UnloggedResult {
  readonly session: number;
  readonly sequence: number;
  /** The op's position in its batch. */
  readonly index: number;
  readonly result: Uint8Array;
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
