/**
 * What the user types to select keys. Text has one meaning: with `*` it is a pattern, and otherwise
 * a prefix. The other special characters of globs are common in keys, as in `row[1]`, `/page?id=`
 * and `App\User`, so they stand for themselves.
 */
import { type Bytes, escaped, lowerCase, textOf, unescaped } from './bytes.js';

/** Returns undefined if the text is a pattern. */
export function prefixOf(typed: string): Bytes | undefined {
  return typed.includes('*') ? undefined : unescaped(typed);
}

/** Returns the text that selects exactly the keys with this prefix. */
export function typedPrefix(prefix: Bytes): string {
  return escaped(prefix).replaceAll('*', '\\x2a');
}

/** Returns the glob pattern for the server. */
export function globOf(typed: string): Bytes {
  const parts = typed.split('*').map((part) => unescaped(part).replace(/[*?[\]\\]/g, '\\$&'));
  return parts.length === 1 ? `${parts[0]}*` : parts.join('*');
}

/** Returns a test of whether bytes contain what was typed. If that is text, case is ignored. */
export function containing(typed: string): (bytes: Bytes) => boolean {
  const wanted = unescaped(typed);
  if (wanted === '' || textOf(wanted) === undefined) return (bytes) => bytes.includes(wanted);
  const lower = lowerCase(wanted);
  return (bytes) => lowerCase(bytes).includes(lower);
}
