/**
 * Guesses, from the keys that one command used together, the patterns that also cover its later
 * calls. They are kept narrow, because all keys of a group must fit into one shard.
 */
import type { Bytes } from '../commands/binary.js';
import type { KeyGroups } from './key-groups.js';
import { covers, type KeyPattern, withoutCovered } from './key-patterns.js';

/** The hashed part of a key, and its database. */
export interface UsedKey {
  readonly tag: Bytes;
  readonly database: number;
}

/**
 * The namespaces of Bull and BullMQ, RQ, Laravel and Sidekiq. Their rarer scripts and their new
 * queues use keys that no earlier call has shown.
 */
const QUEUE_NAMESPACE = /^(?:.*?[:_-])??(?:bull|rq|queues?):/s;
/** Celery pops from a queue and its priority queues, whose names add this and a number. */
const PRIORITY_MARK = '\x06\x16';
/** Its workers and `celery inspect` get replies through queues with random names. */
const REPLY_QUEUES: KeyPattern = { kind: 'part', text: '.reply.celery.pidbox' };
const UUID = /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/;
/** A number, or a long word with a digit, between separators. */
const ID_SEGMENT = /(?<![a-z\d])(?:(?=[a-z]*\d)(?:[a-z\d]{12,}|[a-f\d]{6,})|\d+)(?![a-z\d])/;
const ID = new RegExp(`${UUID.source}|${ID_SEGMENT.source}|\\d+$`, 'i');
const TEXT_BYTES_MAX = 128;
/** A shorter part would match unrelated keys. */
const PART_BYTES_MIN = 3;
/** This many patterns with one prefix or ending are taken for instances of one family. */
const SIBLINGS_MAX = 8;

/** Returns undefined if no pattern describes one of the keys, as for a bare id. */
export function familyOf(keys: readonly UsedKey[], known: KeyGroups): KeyPattern[] | undefined {
  const tags = keys.map(({ tag }) => tag.slice(0, TEXT_BYTES_MAX));
  const shared = sharedSegments(tags);
  const patterns: KeyPattern[] = [];
  for (const [at, { tag, database }] of keys.entries()) {
    const pattern = known.ruleOf(tag, database) ?? patternOf(tags[at]!, shared);
    if (pattern === undefined) return undefined;
    patterns.push(pattern);
  }
  if (tags.some((tag) => tag.includes(PRIORITY_MARK))) patterns.push(REPLY_QUEUES);
  return withoutCovered(patterns);
}

function patternOf(tag: Bytes, shared: Bytes | undefined): KeyPattern | undefined {
  const namespace = QUEUE_NAMESPACE.exec(tag)?.[0];
  if (namespace !== undefined) {
    // The namespace may begin with a tenant's id.
    const text = namespace.split(ID).at(-1)!;
    return { kind: text === namespace ? 'prefix' : 'part', text };
  }
  const stem = shared ?? tag;
  const [head = '', ...rest] = stem.split(ID);
  if (rest.length === 0 && head !== '') {
    const isWhole = shared === undefined && tag.length < TEXT_BYTES_MAX;
    return { kind: isWhole ? 'name' : 'prefix', text: head };
  }
  if (hasWord(head)) return { kind: 'prefix', text: head };
  const text = tag.split(ID).find((part) => part.length >= PART_BYTES_MIN && hasWord(part));
  return text === undefined ? undefined : { kind: 'part', text };
}

function hasWord(text: Bytes): boolean {
  return /[a-z\x80-\xff]/i.test(text);
}

/** The common prefix, if it has several segments. A single one is often the application's name. */
function sharedSegments([first = '', ...others]: readonly Bytes[]): Bytes | undefined {
  let length = first.length;
  for (const tag of others) while (!tag.startsWith(first.slice(0, length))) length--;
  return /^.*[^:]:.*[^:]:/s.exec(first.slice(0, length))?.[0];
}

/** Returns a pattern for each family whose members have names instead of ids. */
export function commonPatterns(patterns: readonly KeyPattern[]): KeyPattern[] {
  const anchored = patterns.filter(({ kind }) => kind === 'name' || kind === 'prefix');
  const prefixes = crowded(anchored, 'prefix');
  const others = anchored.filter((one) => !prefixes.some((prefix) => covers(prefix, one)));
  const endings = crowded(others, 'part').filter(({ text }) => text.length >= PART_BYTES_MIN);
  return [...prefixes, ...endings];
}

/** The texts that stand before (`prefix`) or after (`part`) many different words. */
function crowded(patterns: readonly KeyPattern[], kind: 'prefix' | 'part'): KeyPattern[] {
  const words = new Map<Bytes, Set<Bytes>>();
  for (const { text } of patterns) {
    for (const { 0: word, index } of text.matchAll(/[a-z\d\x80-\xff]+/gi)) {
      const shared = kind === 'prefix' ? text.slice(0, index) : text.slice(index + word.length);
      words.set(shared, (words.get(shared) ?? new Set<Bytes>()).add(word));
    }
  }
  const common = [...words].filter(([text, { size }]) => size >= SIBLINGS_MAX && hasWord(text));
  return common.map(([text]) => ({ kind, text }));
}

/** The group for keys that no pattern describes. */
export function databasesOf(keys: readonly UsedKey[]): string {
  return [...new Set(keys.map(({ database }) => `db=${database}`))].join(' ');
}
