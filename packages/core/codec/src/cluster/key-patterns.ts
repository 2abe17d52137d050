/**
 * The patterns of key groups and their text form. The text is printable ASCII, so it is safe in any
 * reply, log line or terminal, and within single quotes in a shell.
 */
import type { Bytes } from '../commands/binary.js';
import { DATABASE_COUNT } from '../commands/stored-key.js';
import { CodecError } from '../errors.js';

export interface KeyPattern {
  /** Written as `text`, `text*`, `*text*` and `db=text`. */
  readonly kind: 'name' | 'prefix' | 'part' | 'database';
  readonly text: Bytes;
}

/** Means "no key groups" where an empty string would mean "not set". */
export const NO_KEY_GROUPS = 'none';

const WORD = /^(\*?)((?:[^*%=']|%[0-9a-f]{2})+)(\*?)$/i;

/** Throws a CodecError. `word` is printable ASCII. */
export function parsePattern(word: string): KeyPattern {
  const database = /^db=(\d+)$/.exec(word)?.[1];
  if (database !== undefined) {
    if (Number(database) < DATABASE_COUNT) return { kind: 'database', text: `${Number(database)}` };
    throw new CodecError(`has ${word}, but the databases are 0 to ${DATABASE_COUNT - 1}`);
  }
  const [, before, escaped, after] = WORD.exec(word) ?? [];
  if (escaped === undefined || (before === '*' && after === '')) {
    throw new CodecError(
      `has the invalid pattern ${word}: use NAME, PREFIX*, *PART* or db=NUMBER, and write ` +
        `any of * % = ' in a key as %XX`,
    );
  }
  const text = escaped.replace(/%(..)/g, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
  return { kind: before === '*' ? 'part' : after === '*' ? 'prefix' : 'name', text };
}

function escapedKey(key: Bytes): string {
  return key.replace(/[^!-~]|[*%=',"\\]|^n(?=one$)/g, (byte) => {
    return `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`;
  });
}

export function groupText(patterns: readonly KeyPattern[]): string {
  const words = patterns.map(({ kind, text }) => {
    if (kind === 'database') return `db=${text}`;
    return `${kind === 'part' ? '*' : ''}${escapedKey(text)}${kind === 'name' ? '' : '*'}`;
  });
  return words.join(' ');
}

/** The shell command that adds these groups. A leading dash would be taken for an option. */
export function addGroupsCommand(text: string): string {
  return `cashe config set cluster.key_groups --add '${text.replace(/^-/, '%2D')}'`;
}

/** Whether a pattern other than a database matches the hashed part of a key. */
export function matchesTag({ kind, text }: KeyPattern, tag: Bytes): boolean {
  if (kind === 'prefix') return tag.startsWith(text);
  return kind === 'part' ? tag.includes(text) : tag === text;
}

/** Whether `wide` matches every key that `narrow` does. */
export function covers(wide: KeyPattern, narrow: KeyPattern): boolean {
  if (wide.kind === narrow.kind) return matchesTag(wide, narrow.text);
  if (wide.kind === 'database' || narrow.kind === 'database') return false;
  return (wide.kind === 'part' || narrow.kind === 'name') && matchesTag(wide, narrow.text);
}

/** Removes the patterns that others make redundant. */
export function withoutCovered(patterns: readonly KeyPattern[]): KeyPattern[] {
  let kept: KeyPattern[] = [];
  for (const pattern of patterns) {
    if (kept.some((wide) => covers(wide, pattern))) continue;
    kept = [...kept.filter((narrow) => !covers(pattern, narrow)), pattern];
  }
  return kept;
}
