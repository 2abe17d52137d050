/**
 * What a cluster with one shard has learned about its commands, as `cluster.key_use` stores it.
 * Observations only add to it, so they may arrive repeatedly and in any order.
 */
import { CodecError } from '../errors.js';
import { commonPatterns } from './key-families.js';
import { KeyGroups, noKeyGroups } from './key-groups.js';
import { covers, type KeyPattern, withoutCovered } from './key-patterns.js';

export interface KeyUse {
  /** The Unix time at which the observation began, or 0. */
  readonly sinceMs: number;
  /** Recorded only for releases before 0.6.0, in which even a rare command needs its group. */
  readonly groups: KeyGroups;
  /** Those of `groups` that a split leaves out, because an SDK before 0.5.0 writes their keys. */
  readonly withheld: KeyGroups;
  /** Commands that the groups do not serve, each as `kind: example`. */
  readonly failures: readonly string[];
}

export const noKeyUse: KeyUse = {
  sinceMs: 0,
  groups: noKeyGroups,
  withheld: noKeyGroups,
  failures: [],
};

/** Half of what `cluster.key_groups` may hold, which leaves the rest to the operator. */
const PATTERNS_MAX = 256;
const GROUPS_LENGTH_MAX = 8192;
const FAILURES_MAX = 16;
const FAILURE_LENGTH_MAX = 240;
const OVERFLOW = 'more keys are used together than can be learned: set cluster.key_groups by hand';
/** It is kept among the failures, so that release 0.5.0 can still decode the text. */
export const OLDER_SDK = 'an SDK before 0.6.0 has connected: even rare commands get a key group';

export function encodeKeyUse({ sinceMs, groups, withheld, failures }: KeyUse): string {
  const isEmpty = sinceMs === 0 && groups.isEmpty && failures.length === 0;
  return isEmpty ? '' : JSON.stringify([sinceMs, groups.text, withheld.text, ...failures]);
}

/** Throws a CodecError. */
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
  return {
    sinceMs: Number(sinceMs),
    groups: KeyGroups.parse(groups),
    withheld: KeyGroups.parse(withheld),
    failures,
  };
}

function itemsOf(text: string): unknown[] {
  try {
    const items: unknown = JSON.parse(text);
    return Array.isArray(items) ? items : [];
  } catch {
    return [];
  }
}

/** Whether no further group is learned. */
export function isOverflowing({ failures }: KeyUse): boolean {
  return failures[0] === OVERFLOW;
}

/** Returns `use` itself if `added` has nothing new. */
export function joinKeyUse(use: KeyUse, added: KeyUse): KeyUse {
  let { groups, failures } = use;
  if (!added.groups.isEmpty && !isOverflowing(use)) {
    const both = joinKeyGroups(groups, added.groups);
    const families = commonPatterns(both.patterns.flat()).map((pattern) => [pattern]);
    const all = joinKeyGroups(both, new KeyGroups(families));
    const fits = all.text.length <= GROUPS_LENGTH_MAX && all.patterns.flat().length <= PATTERNS_MAX;
    if (!fits) failures = withFailure(failures, OVERFLOW);
    else if (all.text !== groups.text) groups = all;
  }
  for (const failure of added.failures) failures = withFailure(failures, failure);
  const sinceMs = use.sinceMs || added.sinceMs;
  const isSame = sinceMs === use.sinceMs && groups === use.groups && failures === use.failures;
  if (isSame && added.withheld.isEmpty) return use;
  const withheld = groupsWith(
    groups,
    [...use.withheld.patterns, ...added.withheld.patterns].flat(),
  );
  return isSame && withheld.text === use.withheld.text
    ? use
    : { sinceMs, groups, withheld, failures };
}

/** The groups that cover one of the patterns. */
function groupsWith(groups: KeyGroups, patterns: readonly KeyPattern[]): KeyGroups {
  const coversOne = (wide: KeyPattern): boolean => patterns.some((one) => covers(wide, one));
  return new KeyGroups(groups.patterns.filter((group) => group.some(coversOne)));
}

/** The learned and suggested groups that are applied unless the operator says otherwise. */
export function groupsToApply(
  { groups, withheld }: KeyUse,
  suggested: KeyGroups = noKeyGroups,
): KeyGroups {
  const isWithheld = (one: KeyPattern): boolean =>
    withheld.patterns.flat().some((other) => covers(one, other) || covers(other, one));
  const allowed = ({ patterns }: KeyGroups): KeyGroups =>
    new KeyGroups(patterns.filter((group) => !group.some(isWithheld)));
  return joinKeyGroups(allowed(groups), allowed(suggested));
}

function withFailure(failures: readonly string[], failure: string): readonly string[] {
  const text = failure.slice(0, FAILURE_LENGTH_MAX);
  // Half of the list is kept for the first example of other kinds.
  const same = failures.length < FAILURES_MAX / 2 ? text : text.slice(0, text.indexOf(':') + 1);
  if (failures.some((known) => known.startsWith(same))) return failures;
  if (failure === OVERFLOW) return [failure, ...failures].slice(0, FAILURES_MAX);
  if (failure === OLDER_SDK) return [...failures.slice(0, FAILURES_MAX - 1), failure];
  if (failures.length === FAILURES_MAX) return failures;
  return [...failures, text];
}

/** The groups that keep together whatever either of these does. */
export function joinKeyGroups(one: KeyGroups, other: KeyGroups): KeyGroups {
  if (other.isEmpty) return one;
  const { patterns } = new KeyGroups([...one.patterns, ...other.patterns]);
  return new KeyGroups(patterns.map(withoutCovered), one.hash);
}
