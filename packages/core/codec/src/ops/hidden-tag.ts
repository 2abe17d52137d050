/**
 * An entry's last tag may be a reserved one, which applications do not see. It goes wherever tags
 * go: into snapshots, other shards and backups. It records two facts:
 *
 * - The stale period: the last part of the TTL, in which `getOrSet` loads the entry again.
 * - The load mark: the value is a copy of other data, so a restore must not bring it back. Releases
 *   before `FeatureFormat.loadMarks` take it for an ordinary tag.
 */

const PERIOD_TAG = /^<cashe-(?:loaded-)?stale-ms=(\d{1,16})>$/;
/** Reads as a period of 0, but differs from the tag of a write that has stated that period. */
const ASSUMED_TAG = '<cashe-stale-ms=00>';
const LOADED_PREFIX = '<cashe-loaded';
const LOADED_TAG = '<cashe-loaded>';

export function withStalePeriod(tags: readonly string[], periodMs: number): readonly string[] {
  return [...withoutHiddenTag(tags), `<cashe-stale-ms=${Math.ceil(periodMs)}>`];
}

/** For a write that keeps a TTL, and so cannot know whether that includes a stale period. */
export function withAssumedStalePeriod(tags: readonly string[]): readonly string[] {
  return [...withoutHiddenTag(tags), ASSUMED_TAG];
}

export function hasAssumedStalePeriod(tags: readonly string[]): boolean {
  return tags.at(-1) === ASSUMED_TAG;
}

/** Returns the period in ms, or undefined if the tags record none. */
export function stalePeriodOf(tags: readonly string[]): number | undefined {
  const digits = tags.length === 0 ? undefined : PERIOD_TAG.exec(tags.at(-1)!)?.[1];
  return digits === undefined ? undefined : Math.min(Number(digits), Number.MAX_SAFE_INTEGER);
}

/** Keeps the stale period. The tags stay distinct, as the store requires. */
export function withLoadMark(tags: readonly string[]): readonly string[] {
  const periodMs = stalePeriodOf(tags);
  const mark = periodMs === undefined ? LOADED_TAG : `${LOADED_PREFIX}-stale-ms=${periodMs}>`;
  return [...withoutHiddenTag(tags).filter((tag) => tag !== mark), mark];
}

export function hasLoadMark(tags: readonly string[]): boolean {
  return hasHiddenTag(tags) && tags.at(-1)!.startsWith(LOADED_PREFIX);
}

function hasHiddenTag(tags: readonly string[]): boolean {
  return tags.at(-1) === LOADED_TAG || stalePeriodOf(tags) !== undefined;
}

/** Returns the tags that the application has given. */
export function withoutHiddenTag(tags: readonly string[]): readonly string[] {
  return hasHiddenTag(tags) ? tags.slice(0, -1) : tags;
}
