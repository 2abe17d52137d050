/**
 * Groups keys under patterns such as `user:*:cart`. See docs/operating/console.md#prefixes.
 *
 * A name is split at `:`, `/`, `|` and `#` into at most six segments, and those that are ids become
 * `*`. A segment is an id if it is long, if it has digits (except in names such as `v2:`), or if it
 * is a rare one among many, such as a user name.
 */
import { type Bytes, databaseOfStored, detached, keyOfStored } from '@cashe/codec';
import type { KeyScopes } from './key-scopes.js';

const AMOUNTS = ['keys', 'bytes', 'keysWithoutTtl', 'opsPerMinute', 'hits', 'misses'] as const;

export interface PatternRow extends Record<(typeof AMOUNTS)[number], number> {
  readonly database: number;
  readonly pattern: string;
  /** A granted prefix that all the row's keys have. Sums of rows have none. */
  readonly scope?: Bytes;
}

/** A part is a segment of a name with the separator after it. */
const PARTS = /[^:/|#]*[:/|#]|[^:/|#]+$/g;
const PARTS_MAX = 6;
const PART_LENGTH_MAX = 40;
/** A full table folds its patterns into at most PATTERNS_KEPT. */
const PATTERNS_MAX = 512;
const PATTERNS_KEPT = 256;
/** More different segments than this in one place are probably ids, such as user names. */
const FIRST_SEGMENTS_MAX = 64;
const SEGMENTS_MAX = 16;
/** Among ids, a segment keeps its name if it has a large share, or a small one and many keys. */
const LARGE_SHARE = 0.1;
const SMALL_SHARE = 0.01;
const MANY_KEYS = 20;
const STRAY_SHARE = 0.03;

export class PatternTable {
  readonly #rows = new Map<string, PatternRow>();
  readonly #scopes: KeyScopes | undefined;
  readonly #scoped = new Map<Bytes, PatternTable>();

  constructor(scopes?: KeyScopes) {
    this.#scopes = scopes;
  }

  /** Returns the row of a key as the store holds it. The row is valid until the next call. */
  rowOf(stored: Bytes): PatternRow {
    const scope = this.#scopes?.of(keyOfStored(stored));
    if (scope) {
      if (!this.#scoped.has(scope)) this.#scoped.set(scope, new PatternTable());
      return this.#scoped.get(scope)!.rowOf(stored);
    }
    if (this.#rows.size >= PATTERNS_MAX) this.#fold();
    const database = databaseOfStored(stored);
    const pattern = patternOf(keyOfStored(stored));
    return this.#rows.get(idOf(database, pattern)) ?? this.#add(database, detached(pattern));
  }

  rows(): PatternRow[] {
    const scoped = [...this.#scoped].flatMap(([scope, table]) =>
      table.rows().map((row) => ({ ...row, scope })),
    );
    return [...this.#rows.values(), ...scoped];
  }

  /** `update` may change a row, and returns whether to keep it. */
  retain(update: (row: PatternRow) => boolean): void {
    for (const [id, row] of this.#rows) if (!update(row)) this.#rows.delete(id);
    for (const [scope, table] of this.#scoped) {
      table.retain(update);
      if (table.#rows.size === 0) this.#scoped.delete(scope);
    }
  }

  #fold(): void {
    const rows = folded([...this.#rows.values()]);
    this.#rows.clear();
    for (const row of rows) this.#rows.set(idOf(row.database, row.pattern), row);
  }

  #add(database: number, pattern: string): PatternRow {
    const row = emptyRow(database, pattern);
    this.#rows.set(idOf(database, pattern), row);
    return row;
  }
}

/** Replaces what looks like an id by itself. */
function patternOf(key: Bytes): string {
  const parts = key.slice(0, PARTS_MAX * PART_LENGTH_MAX).match(PARTS) ?? [];
  let pattern = '';
  let length = 0;
  for (const part of parts.slice(0, PARTS_MAX)) {
    length += part.length;
    if (length === PARTS_MAX * PART_LENGTH_MAX) return `${pattern}*`;
    pattern += isName(part) ? part : `${wordBeforeId(part, parts.length)}*${separatorOf(part)}`;
  }
  return parts.length > PARTS_MAX ? `${pattern}*` : pattern;
}

/** Before a separator, a name may have a short number, as in `v2:` or `i18n:`. */
function isName(part: string): boolean {
  return part.length <= PART_LENGTH_MAX && /^(\D*|[a-z]\D*\d\d?\D*[:/|#])$/i.test(part);
}

/** The start of `sess_4f2a` or `item42`. */
function wordBeforeId(part: string, partCount: number): string {
  const [word = ''] = /^(?:[a-z]{2,12}[-_.]){1,3}|^[a-z]{1,24}(?=\d+[:/|#]?$)/i.exec(part) ?? [];
  const mayBeChance = /^[a-f]*-?$/i.test(word) || (word.length < 3 && partCount > 1);
  return mayBeChance ? '' : word;
}

function separatorOf(part: string): string {
  const last = part.slice(-1);
  return ':/|#'.includes(last) ? last : '';
}

/** Every key of the pattern starts with this. */
export function literalStartOf(pattern: string): string {
  return pattern.split('*', 1)[0]!;
}

/** Sums the rows of equal patterns, and folds them only if there are too many. */
export function bounded(rows: readonly PatternRow[]): PatternRow[] {
  const all = merged(rows);
  return all.length <= PATTERNS_KEPT ? all : folded(all);
}

/** The rows as they are shown, largest first. Single keys join their prefix. */
export function asPrefixes(rows: readonly PatternRow[]): PatternRow[] {
  const prefixes = folded(merged(rows)).map((row) => {
    const pattern = row.pattern.includes('*')
      ? row.pattern.replace(/\*([:/|#]\*?)+$/, '*')
      : row.pattern.replace(/(?<=[:/|#])[^:/|#]*$/, '*');
    return { ...row, pattern };
  });
  const all = merged(prefixes).sort((a, b) => a.pattern.length - b.pattern.length);
  const joined = all.map((row) => {
    const { pattern } = all.find((wider) => absorbs(wider, row)) ?? row;
    return { ...row, pattern };
  });
  return merged(joined).sort((a, b) => b.bytes - a.bytes || b.opsPerMinute - a.opsPerMinute);
}

/** Ids that contain a separator, as in Base64, leave stray patterns below their prefix. */
function absorbs(wider: PatternRow, row: PatternRow): boolean {
  const { database, pattern } = wider;
  if (database !== row.database || pattern === '*' || !pattern.endsWith('*')) return false;
  return row.pattern.startsWith(pattern.slice(0, -1)) && shareOf(row, wider) < STRAY_SHARE;
}

interface SplitRow {
  readonly row: PatternRow;
  readonly parts: string[];
}

/** Replaces the segments that are ids by their number. What still does not fit becomes `*`. */
function folded(rows: readonly PatternRow[]): PatternRow[] {
  const split = rows.map((row) => ({ row, parts: [...(row.pattern.match(PARTS) ?? [])] }));
  for (const same of groupsOf(split, ({ row }) => row.database).values()) foldAt(same, 0);
  const all = merged(split.map(({ parts, row }) => ({ ...row, pattern: parts.join('') })));
  if (all.length <= PATTERNS_KEPT) return all;
  const total = sumOf(all);
  all.sort((a, b) => shareOf(b, total) - shareOf(a, total));
  // Each database may need a row for the rest.
  const kept = PATTERNS_KEPT - new Set(all.map(({ database }) => database)).size;
  return merged(all.map((row, at) => (at < kept ? row : { ...row, pattern: '*' })));
}

/** The rows agree in their parts before `depth`. */
function foldAt(rows: readonly SplitRow[], depth: number): void {
  const longer = rows.filter(({ parts }) => depth < parts.length);
  if (longer.length < 2) return;
  const partOf = ({ parts }: SplitRow): string => parts[depth]!;
  for (const [separator, alike] of groupsOf(longer, (one) => separatorOf(partOf(one)))) {
    const wildcard = `*${separator}`;
    const siblings = groupsOf(alike, partOf);
    const areIds =
      depth === 0
        ? siblings.size > FIRST_SEGMENTS_MAX
        : siblings.size > SEGMENTS_MAX || siblings.has(wildcard);
    if (!areIds) continue;
    const total = sumOf(alike.map(({ row }) => row));
    for (const members of siblings.values()) {
      if (!isNotable(members, total)) for (const { parts } of members) parts[depth] = wildcard;
    }
  }
  for (const same of groupsOf(longer, partOf).values()) foldAt(same, depth + 1);
}

function isNotable(members: readonly SplitRow[], total: PatternRow): boolean {
  const sum = sumOf(members.map(({ row }) => row));
  // A single key that is merely hot has a list of its own.
  if (!members.some(({ row }) => row.pattern.includes('*'))) sum.opsPerMinute = 0;
  return shareOf(sum, total) >= (sum.keys >= MANY_KEYS ? SMALL_SHARE : LARGE_SHARE);
}

function shareOf(row: PatternRow, total: PatternRow): number {
  const share = (name: 'keys' | 'bytes' | 'opsPerMinute'): number => row[name] / total[name] || 0;
  return Math.max(share('keys'), share('bytes'), share('opsPerMinute'));
}

function merged(rows: readonly PatternRow[]): PatternRow[] {
  return [...groupsOf(rows, (row) => idOf(row.database, row.pattern)).values()].map(sumOf);
}

/** The sum has the first row's pattern. */
function sumOf(rows: readonly PatternRow[]): PatternRow {
  const sum = emptyRow(rows[0]!.database, rows[0]!.pattern);
  for (const row of rows) for (const name of AMOUNTS) sum[name] += row[name];
  return sum;
}

/** Returns a copy with `convert` applied to each amount. */
export function converted(row: PatternRow, convert: (amount: number) => number): PatternRow {
  const copy = { ...row };
  for (const name of AMOUNTS) copy[name] = convert(row[name]);
  return copy;
}

function emptyRow(database: number, pattern: string): PatternRow {
  return {
    database,
    pattern,
    keys: 0,
    bytes: 0,
    keysWithoutTtl: 0,
    opsPerMinute: 0,
    hits: 0,
    misses: 0,
  };
}

function idOf(database: number, pattern: string): string {
  return `${database} ${pattern}`;
}

function groupsOf<Item, Key>(items: readonly Item[], keyOf: (item: Item) => Key): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (groups.get(key)?.push(item) === undefined) groups.set(key, [item]);
  }
  return groups;
}
