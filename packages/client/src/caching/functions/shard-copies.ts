/**
 * An outer load may use only the results on its own shard. So an inner function keeps a copy of its
 * result there, with the same tags. A delete names only the function's own key (the original), so a
 * copy also has a tag that identifies the original's state before the copy's run.
 *
 * A hash tag or key group that covers only the inner function ties its results to one shard, so it
 * runs uncached for the outer results of other shards.
 *
 * That tag records the original's revision, or the original's generation if that key is missing.
 * The copy is used only while this number is unchanged, or while copy and original have equal
 * values.
 */
import { createHash } from 'node:crypto';
import { type CacheRead, hashTag } from '@cashe/codec/api';
import type { Time } from '@cashe/engine/api';
import type { KeyReader } from '../loading/key-reader.js';
import type { Found, Result } from '../loading/source.js';
import { valueIn } from './stored-form.js';

/** The search for a suffix fails if the shard has very few slots, or if the key has a hash tag. */
const SUFFIXES_MAX = 512;
const COPY_MARK = ':<cashe-copy-of>';
/** If reading an original takes longer than this, calls skip its shard for twice this time. */
const READ_MS_MAX = 1_000;
/** After that pause, a call waits only this long, until the shard has responded again. */
const PROBE_MS = 100;
/** The generation of a miss changes with any write that names the key, even a delete. */
const originalRead: CacheRead = { load: true, tags: [], staleWithinMs: 0, near: true };

/** Returns a key on that shard if there is one. Processes with the same routes agree on it. */
export function keyOnShard(key: string, group: number, groupOf: (key: string) => number): string {
  if (groupOf(key) === group || hashTag(key) !== key) return key;
  for (let suffix = 0; suffix < SUFFIXES_MAX; suffix++) {
    const copy = `${key}~${suffix}`;
    if (groupOf(copy) === group) return copy;
  }
  return key;
}

export function isCopyTag(tag: string): boolean {
  return tag.includes(COPY_MARK);
}

/** The state of an original, as one call has read it. */
export class Original {
  readonly tag: string;
  readonly #bytes: Uint8Array | undefined;

  constructor(name: string, found: Found) {
    const { revision, value } = found?.entry ?? {};
    // A result that is still being stored has no revision.
    const state = revision === 0 ? value! : `${revision ?? found?.generation}`;
    this.tag = name + COPY_MARK + createHash('sha256').update(state).digest('hex').slice(0, 16);
    this.#bytes = value;
  }

  /** Whether the original has not changed since the copy's run, or has the same value. */
  confirms({ bytes, tags }: Result): boolean {
    if (tags.includes(this.tag)) return true;
    if (bytes === undefined || this.#bytes === undefined) return false;
    return Buffer.compare(valueIn(bytes), valueIn(this.#bytes)) === 0;
  }
}

/** Reads originals. "Unavailable" counts as a state, so copies can be served during an outage. */
export class Originals {
  readonly #time: Time;
  readonly #silentUntilMs = new Map<number, number>();

  constructor(time: Time) {
    this.#time = time;
  }

  read(reader: KeyReader, key: string, group: number): Found | Promise<Found> {
    const nowMs = this.#time.nowMs();
    const reads = reader.find([key], {
      policy: { deadlineMs: nowMs + READ_MS_MAX, isStale: false, failsOpen: false },
      options: {},
      graceMs: 0,
      failsOpen: true,
      queryOf: () => originalRead,
      failsOpenOn: () => true,
    });
    if (Array.isArray(reads)) return reads[0];
    const read = reads.then(([found]) => {
      if (found !== undefined) this.#silentUntilMs.delete(group);
      else this.#silentUntilMs.set(group, this.#time.nowMs() + 2 * READ_MS_MAX);
      return found;
    });
    const silentUntilMs = this.#silentUntilMs.get(group);
    if (silentUntilMs === undefined) return read;
    if (nowMs < silentUntilMs) return undefined;
    return new Promise((resolve, reject) => {
      const cancel = this.#time.after(PROBE_MS, () => resolve(undefined));
      void read.then(resolve, reject).then(cancel);
    });
  }
}
