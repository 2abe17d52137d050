/**
 * An entry's stale period is the last part of its TTL, in which `getOrSet` loads it again. It is
 * stored as a reserved last tag, so it goes wherever tags go: into snapshots, other shards and
 * backups. Releases before `FeatureFormat.lateTags` take it for an ordinary tag.
 */

const PERIOD_TAG = /^<cashe-stale-ms=(\d{1,16})>$/;

export function withStalePeriod(tags: readonly string[], periodMs: number): readonly string[] {
  return [...withoutStalePeriod(tags), `<cashe-stale-ms=${Math.ceil(periodMs)}>`];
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
