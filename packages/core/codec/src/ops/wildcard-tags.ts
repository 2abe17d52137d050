// A wildcard tag stands for all tags with a prefix: invalidating any of them invalidates it too.
// The suffix and the depth are part of the log format.
import { KEY_TAGS_BYTES_MAX, TAG_NAME_BYTES_MAX } from '../limits.js';
import { quoted } from '../text/quoted.js';
import { utf8Bytes } from '../wire/utf8.js';

const WILDCARD_SUFFIX = '<cashe-any>';
/** The most colons in the prefix of a wildcard tag. */
const WILDCARD_DEPTH_MAX = 8;

/**
 * Returns a tag that is invalidated whenever a tag that starts with `prefix` is. The prefix is
 * empty or ends with a colon, and has at most eight colons. Otherwise this throws a `RangeError`.
 */
export function wildcardTag(prefix: string): string {
  const tag = prefix + WILDCARD_SUFFIX;
  if (wildcardsOf(tag).at(-1) === tag) return tag;
  throw new RangeError(
    `the prefix of a wildcard tag must be empty or end with a colon, and have at most ` +
      `${WILDCARD_DEPTH_MAX} colons: ${quoted(String(prefix))}`,
  );
}

/** Whether the tag ends like a wildcard tag. */
export function isWildcardTag(tag: string): boolean {
  return tag.endsWith(WILDCARD_SUFFIX);
}

/** Returns the wildcard tags that are invalidated with `tag`, the shortest first. */
export function wildcardsOf(tag: string): string[] {
  const wildcards = [WILDCARD_SUFFIX];
  let end = tag.indexOf(':') + 1;
  while (end > 0 && wildcards.length <= WILDCARD_DEPTH_MAX) {
    wildcards.push(tag.slice(0, end) + WILDCARD_SUFFIX);
    end = tag.indexOf(':', end) + 1;
  }
  return wildcards;
}

/** Tags that share a prefix, or a single tag. */
interface Family {
  readonly prefix: string;
  /** The number of colons in `prefix`. */
  readonly depth: number;
  readonly tags: string[];
}

/**
 * Returns at most `countMax` tags, but at least one, that fit one key and are invalidated whenever
 * one of the given valid tags is. Wildcard tags replace the largest families.
 */
export function coarsenTags(tags: Iterable<string>, countMax: number): string[] {
  const all = [...new Set(tags)];
  if (all.length <= countMax && bytesOf(all) <= KEY_TAGS_BYTES_MAX) return all;
  // Start with one tag for everything, and keep splitting the family that has the fewest parts.
  const kept: string[] = [];
  const candidates: { readonly tag: string; readonly parts: readonly Family[] }[] = [];
  let count = 0;
  let bytes = 0;
  const add = (family: Family): void => {
    const tag = tagOf(family);
    const parts = family.tags.includes(tag) ? undefined : partsOf(family, countMax);
    count += 1;
    bytes += utf8Bytes(tag);
    if (parts === undefined) kept.push(tag);
    else candidates.push({ tag, parts });
  };
  add({ prefix: '', depth: 0, tags: all });
  while (candidates.length > 0) {
    const { tag, parts } = candidates.sort((a, b) => b.parts.length - a.parts.length).pop()!;
    const bytesAfter = bytes - utf8Bytes(tag) + bytesOf(parts.map(tagOf));
    if (count - 1 + parts.length > countMax || bytesAfter > KEY_TAGS_BYTES_MAX) {
      kept.push(tag);
      continue;
    }
    count -= 1;
    bytes -= utf8Bytes(tag);
    for (const part of parts) add(part);
  }
  return kept;
}

function tagOf({ prefix, tags }: Family): string {
  return tags.length === 1 ? tags[0]! : prefix + WILDCARD_SUFFIX;
}

/** Splits a family at the next colon. Returns undefined if it has more than `countMax` parts. */
function partsOf(family: Family, countMax: number): Family[] | undefined {
  const parts = new Map<string, Family>();
  const depth = family.depth + 1;
  for (const tag of family.tags) {
    const shared = tag.slice(0, tag.indexOf(':', family.prefix.length) + 1);
    const prefix = shared !== '' && depth <= WILDCARD_DEPTH_MAX && fitsTag(shared) ? shared : tag;
    const part = parts.get(prefix);
    if (part !== undefined) part.tags.push(tag);
    else if (parts.size >= countMax) return undefined;
    else parts.set(prefix, { prefix, depth, tags: [tag] });
  }
  return [...parts.values()];
}

function fitsTag(prefix: string): boolean {
  const bytesMax = TAG_NAME_BYTES_MAX - WILDCARD_SUFFIX.length;
  return 3 * prefix.length <= bytesMax || utf8Bytes(prefix) <= bytesMax;
}

function bytesOf(tags: readonly string[]): number {
  return tags.reduce((bytes, tag) => bytes + utf8Bytes(tag), 0);
}
