/** `invalidateTag` and `invalidateTags`: their batches, and their retries after an outage. */

import { opFor } from '@cashe/codec/api';
import type { Backlog, Core, SubmittedOp } from '@cashe/engine';
import { CasheError, checkedOptions, type OptionTable, type Time } from '@cashe/engine/api';
import type { Calls } from '../calls/calls.js';
import type { CallOptions } from '../calls/options.js';
import { existence } from '../keys/conversions.js';
import { withNumericTag } from './functions/function-tags.js';
import { hasCode, isOutage, UnsentInvalidations } from './ops/unsent-invalidations.js';
import { cachingTables } from './options/tables.js';

/** With this many tags waiting for an outage to end, a further failed invalidation is final. */
const UNSENT_TAGS_MAX = 100_000;
/** A write batch holds at most this many tags, with about this many characters in total. */
const BATCH_TAGS_MAX = 1_000;
const BATCH_LENGTH_MAX = 300_000;

/** A client gets this class when it connects, so that importing the SDK stays cheap. */
export class Invalidations {
  readonly unsent: UnsentInvalidations;
  readonly #core: Core;
  readonly #calls: Calls;

  /** `count` reads a prefix on every shard. */
  constructor(core: Core, calls: Calls, time: Time, count: (prefix: string) => Promise<unknown>) {
    this.#core = core;
    this.#calls = calls;
    this.unsent = new UnsentInvalidations(time, UNSENT_TAGS_MAX, async (tags) => {
      // All later calls wait for an invalidation, so it must not be resent while a shard is down.
      await count(`${tags[0]} `).catch((error: unknown) => {
        if (isOutage(error)) throw error;
      });
      await this.#send(cachingTables.invalidateTags, tags, {});
    });
  }

  async invalidate(
    table: OptionTable,
    given: readonly string[],
    options: CallOptions,
  ): Promise<void> {
    checkedOptions(options, table);
    const tags = [...new Set(given.flatMap(withNumericTag))];
    try {
      await this.#send(table, tags, options, true);
    } catch (cause) {
      if (!isOutage(cause) && !hasCode(cause, 'RESOURCE_EXHAUSTED')) throw cause;
      const { code, key, message } = cause as CasheError;
      const retry = this.unsent.add(tags)
        ? 'the client retries the invalidation until it is closed'
        : 'the client has no room to retry the invalidation, so repeat it';
      throw new CasheError(code, `${message}; ${retry}`, { outcome: 'unknown', key, cause });
    }
  }

  /**
   * Commits one batch at a time, so that no number of tags fills the client's queue. Their waits
   * for leases overlap. With `keepsPlace`, all remaining batches are submitted before any later
   * call of the client.
   */
  async #send(
    table: OptionTable,
    tags: readonly string[],
    options: CallOptions,
    keepsPlace = false,
  ): Promise<void> {
    const batches = [...batchesOf(tags)];
    const sent: Promise<unknown>[] = [];
    const committed: Promise<unknown>[] = [];
    let next = 0;
    const submitNext = (exceedsQueue: boolean): void => {
      const at = next++;
      const invalidated = batches[at]!;
      const single = opFor.invalidateTag(invalidated[0]!);
      const op: SubmittedOp = tags.length === 1 ? single : { ...single, invalidated };
      committed[at] = new Promise<void>((onCommitted, reject) => {
        const submit: Core['submit'] = (caller, ...rest) =>
          this.#core.submit(Object.assign(caller, { backlog, exceedsQueue, onCommitted }), ...rest);
        sent[at] = this.#calls.single(table, op.key, () => op, existence, options, { submit });
        sent[at].then(() => onCommitted(), reject);
      });
      // Only the first failure is awaited.
      committed[at].catch(() => undefined);
    };
    const backlog: Backlog = {
      submitBefore: () => {
        const hasRest = next < batches.length;
        while (next < batches.length) submitNext(true);
        return hasRest;
      },
    };
    if (keepsPlace && batches.length > 1) this.#core.backlogs.add(backlog);
    try {
      for (const at of batches.keys()) {
        if (at === next) submitNext(false);
        await committed[at];
      }
      await Promise.all(sent);
    } catch (cause) {
      if (next < 2 || !(cause instanceof CasheError) || cause.outcome === 'unknown') throw cause;
      const message = `${cause.message}; it may have taken effect for some tags`;
      throw new CasheError(cause.code, message, { outcome: 'unknown', cause });
    } finally {
      if (batches.length > 1) this.#core.backlogs.delete(backlog);
    }
  }

  /** Makes a last attempt, which is in flight when the client begins to close. */
  close(): void {
    this.unsent.close();
    this.#send(cachingTables.invalidateTags, this.unsent.tags, {}).catch(() => {});
  }
}

function* batchesOf(tags: readonly string[]): Iterable<readonly string[]> {
  let batch: string[] = [];
  let length = 0;
  for (const tag of tags) {
    batch.push(tag);
    length += tag.length;
    if (batch.length < BATCH_TAGS_MAX && length < BATCH_LENGTH_MAX) continue;
    yield batch;
    batch = [];
    length = 0;
  }
  if (batch.length > 0) yield batch;
}
