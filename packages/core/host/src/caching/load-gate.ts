/**
 * Decides which loaded values are stored. The leader passes its writes through here in log order,
 * so a value that is admitted before an invalidation also precedes it in the log. See
 * docs/internals/caching.md#load-tokens.
 */
import {
  type Bytes,
  binaryOf,
  Code,
  type DecodedOp,
  decodeClearRange,
  decodeTransaction,
  EffectKind,
  type OpException,
  type RejectedOp,
  unlessMalformed,
  wildcardsOf,
} from '@cashe/codec';
import type { DecodedEntry } from '@cashe/store';
import type { LoadMemory } from '../context/load-memory.js';
import type { QueuedWrite } from '../writes/queued-write.js';
import { LoadTokens } from './load-tokens.js';

type Ops = readonly (DecodedOp | undefined)[];

type Voider = Pick<LoadTokens, 'voidKey' | 'voidTag'>;

interface Entry {
  readonly writes: readonly Pick<QueuedWrite, 'ops'>[];
  readonly decoded?: Pick<DecodedEntry, 'outcomes'>;
}

/** Returns the entries that the leader has built but not applied. */
export type UnappliedEntries = () => Iterable<Entry>;

interface Names {
  readonly keys: Set<Bytes>;
  readonly tags: Set<string>;
  readonly flushes: boolean;
}

export class LoadGate {
  readonly tokens: LoadTokens;
  /** The number of loaded values that were rejected for their token. */
  rejectedCount = 0;
  readonly #epoch: () => string;
  readonly #unapplied: UnappliedEntries;
  /** The admitted batches with a loaded value that are not applied yet. */
  readonly #storing = new Set<Ops>();
  readonly #names = new WeakMap<Entry, Names>();
  /** The unapplied entries that invalidate tags, and were proposed before a token was issued. */
  readonly #overlapped = new Set<Entry>();

  /** `epoch` identifies this leadership, so that no other leader accepts its tokens. */
  constructor(memory: LoadMemory, epoch: () => string, unapplied: UnappliedEntries) {
    this.tokens = new LoadTokens(memory);
    this.#epoch = epoch;
    this.#unapplied = unapplied;
  }

  get hasLoads(): boolean {
    return !this.tokens.isEmpty;
  }

  /**
   * The token is void at once if an invalidation of the load is about to be applied. Until then,
   * its loader could still read other keys that the same batch, tag or flush removes.
   */
  issue(key: Bytes, tags: readonly string[], client: string, nowMs: number): string {
    const token = this.tokens.issue(key, tags, client, nowMs);
    for (const entry of this.#unapplied()) {
      const names = this.#namesIn(entry);
      if (names.tags.size > 0) this.#overlapped.add(entry);
      if (names.flushes) this.tokens.voidKey(key);
      if (names.keys.has(key) || tags.some((tag) => names.tags.has(tag))) this.tokens.voidKey(key);
    }
    return `${this.#epoch()}.${token}`;
  }

  /** The token of this moment, for a key that `issue` has just registered. */
  latest(): string {
    return `${this.#epoch()}.${this.tokens.latest}`;
  }

  /** Whether a `set` with this token and these tags would be admitted now. */
  accepts(token: string, key: Bytes, tags: readonly string[]): boolean {
    for (const entry of this.#overlapped) {
      const invalidated = this.#namesIn(entry).tags;
      if (tags.some((tag) => invalidated.has(tag))) return false;
    }
    return this.tokens.isValid(this.#numberOf(token), key, tags);
  }

  /** Voids the tags of the applied entries again, for the tokens that were issued meanwhile. */
  entriesApplied(): void {
    if (this.#overlapped.size === 0) return;
    const waiting = new Set(this.#unapplied());
    for (const entry of this.#overlapped) {
      if (waiting.has(entry)) continue;
      this.#overlapped.delete(entry);
      for (const tag of this.#namesIn(entry).tags) this.tokens.voidTag(tag);
    }
  }

  #namesIn(entry: Entry): Names {
    const known = this.#names.get(entry);
    if (known !== undefined) return known;
    const names: Names = { keys: new Set(), tags: new Set(), flushes: hasFlush(entry) };
    const collector: Voider = {
      voidKey: (key) => void names.keys.add(key),
      voidTag: (tag) => void names.tags.add(tag),
    };
    for (const { ops } of entry.writes) for (const op of ops) if (op) voidNames(op, collector);
    this.#names.set(entry, names);
    return names;
  }

  written(key: Bytes): void {
    if (key === '') this.tokens.voidKeys(() => true);
    else this.tokens.voidKey(key);
  }

  /** Voids the tokens that the op concerns, whether or not it will change anything. */
  voidFor(op: DecodedOp): void {
    if (!this.tokens.isEmpty) voidNames(op, this.tokens);
  }

  /** Returns the batch with each `set` rejected whose token is void. */
  check<Batch extends Pick<QueuedWrite, 'ops' | 'rejections'>>(batch: Batch): Batch {
    let rejections: RejectedOp[] | undefined;
    for (let index = 0; index < batch.ops.length; index++) {
      const op = batch.ops[index];
      if (op === undefined) continue;
      if (op.loadToken === undefined) this.voidFor(op);
      else if (!this.#hasValidToken(op)) {
        this.rejectedCount += 1;
        this.tokens.rejected(this.#numberOf(op.loadToken), keyOf(op));
        rejections ??= [...batch.rejections];
        rejections.push({ index, code: Code.CONDITION_FAILED, message: '' });
      }
    }
    if (rejections === undefined) return batch;
    const ops = [...batch.ops];
    for (const { index } of rejections) ops[index] = undefined;
    return { ...batch, ops, rejections: rejections.sort((a, b) => a.index - b.index) };
  }

  /** Like `check`, and follows the batch's loaded values until they are applied. */
  admit(given: QueuedWrite): QueuedWrite {
    const write = this.check(given);
    const { ops } = write;
    if (this.#storing.has(ops) || !ops.some(isLoaded)) return write;
    this.#storing.add(ops);
    return {
      ...write,
      released: () => {
        this.#storing.delete(ops);
        write.released();
      },
      done: (response) => {
        if (response.code === Code.OK) this.applied(ops, response.exceptions);
        write.done(response);
      },
    };
  }

  /** Ends the loads whose values were stored. */
  applied(ops: Ops, exceptions: readonly OpException[]): void {
    const failed = new Set(
      exceptions.flatMap(({ code, index }) => (code === Code.OK ? [] : index)),
    );
    for (const [index, op] of ops.entries()) {
      if (op && !failed.has(index) && this.#hasValidToken(op)) this.tokens.voidKey(keyOf(op));
    }
  }

  /**
   * Voids the ranges of the clears that begin in a read batch. Returns a test for whether they may
   * list their keys. A clear deletes only what it has listed, so the list must include the values
   * that were admitted until now.
   */
  beginClears(ops: Ops): () => boolean {
    const prefixes = ops.flatMap((op) => (op && beginsClear(op) ? keyOf(op) : []));
    if (prefixes.length === 0) return () => true;
    for (const prefix of new Set(prefixes)) this.tokens.voidPrefix(prefix);
    const admitted = [...this.#storing];
    return () => !admitted.some((one) => this.#storing.has(one));
  }

  #hasValidToken(op: DecodedOp): boolean {
    return op.loadToken !== undefined && this.accepts(op.loadToken, keyOf(op), op.tags);
  }

  /** Returns NaN for the token of another leader. */
  #numberOf(token: string): number {
    const prefix = `${this.#epoch()}.`;
    return token.startsWith(prefix) ? Number(token.slice(prefix.length)) : Number.NaN;
  }
}

/**
 * A loaded value voids nothing here, or two loaders could reject each other forever. Its
 * registration ends only when it is applied, so that the misses until then still share its load. A
 * new TTL, an expiry and an eviction void nothing, because none means that the original data has
 * changed.
 */
function voidNames(op: DecodedOp, voider: Voider): void {
  const { kind } = op;
  if (isLoaded(op)) return;
  if (kind === 'set' || kind === 'delete' || kind === 'increment') voider.voidKey(keyOf(op));
  else if (kind === 'invalidateTag') {
    voider.voidTag(op.key);
    for (const wildcard of wildcardsOf(op.key)) voider.voidTag(wildcard);
  } else if (kind === 'transaction') {
    const { elseOps, ops } = decodeTransaction(op);
    for (const step of [...ops, ...elseOps]) voidNames(step, voider);
  }
}

function hasFlush({ decoded }: Entry): boolean {
  return (decoded?.outcomes ?? [])
    .flat()
    .some(({ changes }) =>
      changes.flat().some(({ first, kind }) => kind === EffectKind.FLUSH && first === 0),
    );
}

function isLoaded(op: DecodedOp | undefined): boolean {
  return op?.loadToken !== undefined;
}

function beginsClear({ kind, value }: DecodedOp): boolean {
  return kind === 'clear' && unlessMalformed(() => decodeClearRange(value))?.start.length === 0;
}

export function keyOf({ bytes, keyEnd, keyStart }: DecodedOp): Bytes {
  return binaryOf(bytes, keyStart, keyEnd);
}
