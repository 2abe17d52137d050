/**
 * A cached function's keys begin with `NAME:`. Its results, and the results that were built from
 * them, have the tag `NAME:<all>`. See docs/internals/caching.md#clears.
 */
const SUFFIX = ':<all>';

export function allTagOf(name: string): string {
  return name + SUFFIX;
}

export function isFunctionTag(tag: string): boolean {
  return tag.endsWith(SUFFIX);
}

/** Whether the tag is that of a cached function whose keys all have the prefix. */
export function isClearedFunction(tag: string, prefix: string): boolean {
  return isFunctionTag(tag) && tag.slice(0, 1 - SUFFIX.length).startsWith(prefix);
}
