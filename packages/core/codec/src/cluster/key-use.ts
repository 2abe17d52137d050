/**
 * What a cluster with one shard has learned about its commands, as `cluster.key_use` stores it.
 * Observations only add to it, so they may arrive repeatedly and in any order.
 */
import { CodecError } from '../errors.js';
import { KeyGroups } from './key-groups.js';
import { withoutCovered } from './key-patterns.js';

export interface KeyUse {
  /** The Unix time at which the observation began, or 0. */
  readonly sinceMs: number;
  /** Commands that would fail with several shards, each as `kind: example`. */
  readonly failures: readonly string[];
}

export const noKeyUse: KeyUse = { sinceMs: 0, failures: [] };

const FAILURES_MAX = 16;
const FAILURE_LENGTH_MAX = 240;
/** Stored records also name commands that run across shards today. */
const FAILS_ACROSS_SHARDS = /^(flushdb|flushall|function) in a script or transaction:/;

export function encodeKeyUse({ sinceMs, failures }: KeyUse): string {
  const isEmpty = sinceMs === 0 && failures.length === 0;
  return isEmpty ? '' : JSON.stringify([sinceMs, '', '', ...failures]);
}

/** Throws a CodecError. A stored record has two lists of key groups, which are only validated. */
export function decodeKeyUse(text: string): KeyUse {
  if (text === '') return noKeyUse;
  const [sinceMs, groups, withheld, ...failures] = itemsOf(text);
  const isFailure = (item: unknown): item is string =>
    typeof item === 'string' && item.length <= FAILURE_LENGTH_MAX && !/[^ -~]/.test(item);
  if (
    !Number.isSafeInteger(sinceMs) ||
    typeof groups !== 'string' ||
    typeof withheld !== 'string' ||
    failures.length > FAILURES_MAX ||
    !failures.every(isFailure)
  ) {
    throw new CodecError('is malformed');
  }
  KeyGroups.parse(groups);
  KeyGroups.parse(withheld);
  return joinKeyUse(noKeyUse, { sinceMs: Number(sinceMs), failures });
}

function itemsOf(text: string): unknown[] {
  try {
    const items: unknown = JSON.parse(text);
    return Array.isArray(items) ? items : [];
  } catch {
    return [];
  }
}

/** Returns `use` itself if `added` has nothing new. */
export function joinKeyUse(use: KeyUse, added: KeyUse): KeyUse {
  const sinceMs = use.sinceMs || added.sinceMs;
  const failing = added.failures.filter((one) => FAILS_ACROSS_SHARDS.test(one));
  const failures = [...new Set([...use.failures, ...failing])].slice(0, FAILURES_MAX);
  const isSame = sinceMs === use.sinceMs && failures.length === use.failures.length;
  return isSame ? use : { sinceMs, failures };
}

/** The groups that keep together whatever either of these does. */
export function joinKeyGroups(one: KeyGroups, other: KeyGroups): KeyGroups {
  if (other.isEmpty) return one;
  const { patterns } = new KeyGroups([...one.patterns, ...other.patterns]);
  return new KeyGroups(patterns.map(withoutCovered), one.hash);
}
