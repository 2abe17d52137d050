import type { Op } from '@cashe/codec';

/**
 * The single-key ops of the random workload. Increments are tested separately in counter.ts,
 * because the checks identify each write by its unique value.
 */
export type CallKind = Exclude<
  Op['kind'],
  | 'scan'
  | 'count'
  | 'clear'
  | 'changes'
  | 'increment'
  | 'transaction'
  | 'invalidateTag'
  | 'execute'
  | 'record'
  | 'query'
>;

/** The `code` of a conditional set whose condition failed. */
export const CONDITION_FAILED = 'CONDITION_FAILED';

/** Describes a single-key request. */
export interface CallSpec {
  readonly kind: CallKind;
  readonly key: string;
  /** 0 means no TTL. */
  readonly ttlMs: number;
  readonly keepTtl: boolean;
  readonly noTtl?: boolean;
  /** For a set with a TTL: write the key as a lock, which is never evicted. */
  readonly lock?: boolean;
  /** For a set: write only if the key does not exist. */
  readonly ifAbsent?: boolean;
  /** For a set: write only if the key exists. */
  readonly ifPresent?: boolean;
  /** For a set: write only if the key has this revision. */
  readonly ifRevision?: number;
  /** For a write: return the previous value. */
  readonly returnPrevious?: boolean;
  readonly isStale: boolean;
}

/** A single-key request and its result, as the client saw it. */
export interface CallRecord extends CallSpec {
  readonly client: string;
  /** The value of a set. Unique within a run. */
  readonly value: string;
  readonly invokedMs: number;
  readonly deadlineMs: number;
  /** The highest log index that any replica had applied when the call started. */
  readonly fromIndex: number;
  /** Like `fromIndex`, for each group. */
  readonly fromIndexes: readonly number[];
  /** Infinity while the call is pending. */
  settledMs: number;
  outcome: 'committed' | 'notCommitted' | 'unknown';
  /** Error code, or empty if the call did not fail. */
  code: string;
  /** Whether a read or delete found the key. */
  found: boolean;
  /** The value read, or the error message if the call failed. */
  readValue: string;
  revision: number;
  /** The key's version, if a read found the key. */
  version: number;
  /** The previous value that a write returned. */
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
