import type { Op } from '@cashe/codec';

/** Of one key; without increments (see counter.ts): the ledger tells sets apart by their values. */
export type CallKind = Exclude<
  Op['kind'],
  'scan' | 'count' | 'clear' | 'changes' | 'increment' | 'transaction' | 'invalidateTag'
>;

/** The `code` of a set whose condition did not hold. */
export const CONDITION_FAILED = 'CONDITION_FAILED';

/** What a caller asks for one key. */
export interface CallSpec {
  readonly kind: CallKind;
  readonly key: string;
  /** 0: none. */
  readonly ttlMs: number;
  readonly keepTtl: boolean;
  readonly noTtl?: boolean;
  /** Of a set with a TTL: the key becomes a lock. */
  readonly lock?: boolean;
  /** Of a set: only when there is no such key. */
  readonly ifAbsent?: boolean;
  /** Of a set: only when there is such a key. */
  readonly ifPresent?: boolean;
  /** Of a set: only over the value that this revision wrote. */
  readonly ifRevision?: number;
  /** Of a write: to be told what it found. */
  readonly returnPrevious?: boolean;
  readonly isStale: boolean;
}

/** One call for one key as its caller saw it. */
export interface CallRecord extends CallSpec {
  readonly client: string;
  /** What a set writes; every set of a run has another value. */
  readonly value: string;
  readonly invokedMs: number;
  readonly deadlineMs: number;
  /** How far the log was applied somewhere when it was called. */
  readonly fromIndex: number;
  /** Infinity: not yet. */
  settledMs: number;
  outcome: 'committed' | 'notCommitted' | 'unknown';
  /** Why it failed; empty: it did not. */
  code: string;
  /** Of a read, and of a delete. */
  found: boolean;
  /** What a read saw, or why a call failed. */
  readValue: string;
  revision: number;
  /** Of a read that found something. */
  version: number;
  /** What a write was told that it found. */
  previous?: { readonly value: string; readonly revision: number } | undefined;
}

export function describe(record: CallRecord): string {
  const { client, kind, key, value, outcome, code, found, revision, invokedMs } = record;
  const what = value === '' ? key : `${key}=${unpadded(value)}`;
  const ttl = record.ttlMs > 0 ? ` ttl ${record.ttlMs}` : '';
  const how = `${record.isStale ? ' stale' : ''}${ttl}${conditionText(record)}`;
  const was = record.previous && ` over ${unpadded(record.previous.value)}`;
  const text = `${unpadded(record.readValue)}${was ?? ''}`;
  const seen = `${code}${found ? 'found' : 'none'} ${text} @${revision}`;
  return `${client} ${kind} ${what}${how} (from ${invokedMs.toFixed(2)}): ${outcome} ${seen}`;
}

function conditionText({ ifAbsent, ifPresent, ifRevision = 0 }: CallRecord): string {
  if (ifAbsent) return ' if absent';
  if (ifPresent) return ' if present';
  return ifRevision > 0 ? ` if @${ifRevision}` : '';
}

function unpadded(value: string): string {
  return value.replace(/\.+$/, '');
}
