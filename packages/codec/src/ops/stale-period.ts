/**
 * An entry's stale period is the last part of its TTL, in which `getOrSet` loads it again. It is
 * stored as a reserved last tag, so it goes wherever tags go: into snapshots, other shards and
 * backups. Releases before `FeatureFormat.lateTags` take it for an ordinary tag.
 */

const PERIOD_TAG = /^<cashe-stale-ms=(\d{1,16})>$/;
const ASSUMED_TAG = /^<cashe-stale-ms=0\d{1,15}>$/;
const ASSUMED_MS_MAX: number = 10 ** 15 - 1;

export function withStalePeriod(tags: readonly string[], periodMs: number): readonly string[] {
  return [...withoutStalePeriod(tags), `<cashe-stale-ms=${Math.ceil(periodMs)}>`];
}

/**
 * For a write that keeps a TTL, and so cannot know whether that includes a stale period. The mark
 * is a leading zero, with which 0.10.0 still reads the period.
 */
export function withAssumedStalePeriod(
  tags: readonly string[],
  periodMs: number,
): readonly string[] {
  const digits = Math.min(Math.ceil(periodMs), ASSUMED_MS_MAX);
  return [...withoutStalePeriod(tags), `<cashe-stale-ms=0${digits}>`];
}

export function hasAssumedStalePeriod(tags: readonly string[]): boolean {
  return tags.length > 0 && ASSUMED_TAG.test(tags.at(-1)!);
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
