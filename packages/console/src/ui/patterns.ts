/** What the user types to select keys: a prefix or a glob pattern, with escapes for bytes. */
import { type Bytes, ESCAPE, escaped, hexOf, unescaped } from './bytes.js';

const WILDCARD = /[*?[]/g;

function literal(bytes: Bytes): Bytes {
  return bytes.replace(/[*?[\]\\]/g, '\\$&');
}

/** Returns undefined if the text has a wildcard. */
export function prefixOf(typed: string): Bytes | undefined {
  return typed.search(WILDCARD) < 0 ? unescaped(typed) : undefined;
}

/** Returns the text that selects exactly the keys with this prefix. */
export function typedPrefix(prefix: Bytes): string {
  return escaped(prefix).replace(WILDCARD, (wildcard) => `\\x${hexOf(wildcard)}`);
}

/**
 * Returns the glob patterns of which a key must match one. Text such as `/page?id=` or `row[1]`
 * could be meant either way, so it is both a prefix and a pattern.
 */
export function patternsOf(typed: string): Bytes[] {
  const asPrefix = `${literal(unescaped(typed))}*`;
  if (prefixOf(typed) !== undefined) return [asPrefix];
  const asPattern = typed
    .split(ESCAPE)
    .map((part, at) => (at % 2 === 0 ? unescaped(part) : literal(unescaped(part))))
    .join('');
  return typed.includes('*') ? [asPattern] : [asPrefix, asPattern];
}
