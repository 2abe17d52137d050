/**
 * An entry's stale period is the last part of its TTL, in which `getOrSet` loads it again. It is
 * stored as a reserved last tag, so it goes wherever tags go: into snapshots, other shards and
 * backups. Releases before `FeatureFormat.lateTags` take it for an ordinary tag.
 */

const PERIOD_TAG = /^<cashe-stale-ms=(\d{1,16})>$/;
/** Reads as a period of 0, but differs from the tag of a write that has stated that period. */
const ASSUMED_TAG = '<cashe-stale-ms=00>';

export function withStalePeriod(tags: readonly string[], periodMs: number): readonly string[] {
  return [...withoutStalePeriod(tags), `<cashe-stale-ms=${Math.ceil(periodMs)}>`];
}

/** For a write that keeps a TTL, and so cannot know whether that includes a stale period. */
export function withAssumedStalePeriod(tags: readonly string[]): readonly string[] {
  return [...withoutStalePeriod(tags), ASSUMED_TAG];
}

export function hasAssumedStalePeriod(tags: readonly string[]): boolean {
  return tags.at(-1) === ASSUMED_TAG;
}

/** Returns the period in ms, or undefined if the tags record none. */
export function stalePeriodOf(tags: readonly string[]): number | undefined {
  const digits = tags.length === 0 ? undefined : PERIOD_TAG.exec(tags.at(-1)!)?.[1];
  return digits === undefined ? undefined : Math.min(Number(digits), Number.MAX_SAFE_INTEGER);
}

/** Returns the tags that the application has given. */
export function withoutStalePeriod(tags: readonly string[]): readonly string[] {
  return stalePeriodOf(tags) === undefined ? tags : tags.slice(0, -1);
}
