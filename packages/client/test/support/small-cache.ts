/**
 * A stub cluster with the operations that locks, elections and loads need. It runs on the test's
 * clock.
 */

import { DecodedOp, decodeTransaction, type Op } from '@cashe/codec';
import { type LockOps, lockClaim } from '@cashe/engine/api';
import type { CallOptions } from '../../src/calls/options.js';
import type { ValueFormat, ValueOf } from '../../src/calls/values.js';
import { CasheError } from '../../src/index.js';
import type { DeleteOptions, Entry, SetOptions, SetResult } from '../../src/keys/options.js';
import { Contender } from '../../src/locks/contender.js';
import { globalTime } from './global-time.js';

const failed = new CasheError('UNKNOWN_OUTCOME', 'no answer', { outcome: 'unknown' });

interface Kept {
  readonly value: string;
  readonly revision: number;
  readonly version: number;
  readonly dueMs: number;
  readonly tags: readonly string[];
}

export class SmallCache {
  readonly #kept = new Map<string, Kept>();
  #revision = 0;

  /** Creates a connection that can fail independently of the others. */
  caller(): SmallCaller {
    return new SmallCaller(this);
  }

  at(key: string): Kept | undefined {
    const kept = this.#kept.get(key);
    return kept !== undefined && kept.dueMs > performance.now() ? kept : undefined;
  }

  put(
    key: string,
    value: string,
    ttlMs = Number.POSITIVE_INFINITY,
    tags: readonly string[] = [],
  ): number {
    this.#revision += 1;
    const version = (this.at(key)?.version ?? 0) + 1;
    this.#kept.set(key, {
      value,
      tags,
      version,
      revision: this.#revision,
      dueMs: performance.now() + ttlMs,
    });
    return this.#revision;
  }

  touch(key: string, ttlMs: number): void {
    this.#kept.set(key, { ...this.#kept.get(key)!, dueMs: performance.now() + ttlMs });
  }

  remove(key: string): void {
    this.#kept.delete(key);
  }
}

export class SmallCaller {
  /** The number of upcoming sets and touches that are applied but whose responses are lost. */
  responsesToDrop = 0;
  isGone = false;
  mayRead = true;
  readonly #cache: SmallCache;

  constructor(cache: SmallCache) {
    this.#cache = cache;
  }

  contender(key: string, ttlMs: number): Contender {
    return new Contender(this, lockClaim(key, ttlMs, crypto.randomUUID()), globalTime);
  }

  /** Runs the ops as the methods below, which tests replace. */
  opsWith(options: CallOptions): LockOps {
    return {
      read: async (key) => {
        this.#requireRead();
        const entry = await this.getEntry(key, { ...options, as: 'bytes' });
        return { revision: 0, value: new Uint8Array(0), ...entry, found: entry !== undefined };
      },
      write: async (op) => {
        const { ifAbsent, key, kind, tags, ttlMs, value } = op;
        const ifRevision = op.ifRevision || undefined;
        if (kind === 'transaction') return (await this.transact(op, options)) ? 0 : undefined;
        if (kind === 'delete') return (await this.delete(key, { ifRevision })) ? 0 : undefined;
        const result = await this.set(key, value, {
          ...options,
          ifAbsent,
          ifRevision,
          tags,
          ttlMs,
        });
        return result.applied ? result.revision : undefined;
      },
    };
  }

  async transact(op: Op, _options: CallOptions): Promise<boolean> {
    if (this.isGone) throw failed;
    this.#requireRead();
    const { conditions, ops } = decodeTransaction(DecodedOp.of(op));
    const { key, revision, tag, value } = conditions[0]!;
    const kept = this.#cache.at(key);
    if (kept === undefined || (revision ?? kept.revision) !== kept.revision) return false;
    if (tag !== undefined && !kept.tags.includes(tag)) return false;
    if (value !== undefined && Buffer.from(value).toString() !== kept.value) return false;
    if (ops[0]?.kind === 'touch') return this.touchIf(key, kept.revision, ops[0].ttlMs);
    return ops.length === 0 || this.delete(key, {});
  }

  #requireRead(): void {
    if (!this.mayRead) throw new CasheError('PERMISSION_DENIED', 'no', { outcome: 'notCommitted' });
  }

  async set(key: string, value: string | Uint8Array, options: SetOptions): Promise<SetResult> {
    if (this.isGone) throw failed;
    const { ifAbsent, ifRevision, tags, ttlMs } = options;
    const there = this.#cache.at(key)?.revision ?? 0;
    const isAsExpected = ifAbsent ? there === 0 : ifRevision === undefined || there === ifRevision;
    if (!isAsExpected) return { revision: there, applied: false };
    const revision = this.#cache.put(key, Buffer.from(value).toString(), ttlMs ?? undefined, tags);
    this.#dropResponse();
    return { revision, applied: true };
  }

  async touchIf(key: string, revision: number, ttlMs: number): Promise<boolean> {
    if (this.isGone) throw failed;
    if (this.#cache.at(key)?.revision !== revision) return false;
    this.#cache.touch(key, ttlMs);
    this.#dropResponse();
    return true;
  }

  #dropResponse(): void {
    if (this.responsesToDrop === 0) return;
    this.responsesToDrop -= 1;
    throw failed;
  }

  async getEntry<A extends ValueFormat>(
    key: string,
    { as }: { readonly as: A },
  ): Promise<Entry<ValueOf<A>> | undefined> {
    if (this.isGone) throw failed;
    const kept = this.#cache.at(key);
    if (kept === undefined) return undefined;
    const { dueMs, tags: _, value: text, ...entry } = kept;
    const value = (as === 'bytes' ? Buffer.from(text) : text) as ValueOf<A>;
    const ttlMs = Number.isFinite(dueMs) ? dueMs - performance.now() : undefined;
    return { ...entry, ttlMs, value };
  }

  async delete(key: string, { ifRevision }: DeleteOptions): Promise<boolean> {
    if (this.isGone) throw failed;
    const there = this.#cache.at(key)?.revision;
    if (there === undefined || (ifRevision !== undefined && there !== ifRevision)) return false;
    this.#cache.remove(key);
    return true;
  }
}
