// Helpers for the trees of PostgreSQL's parser, in which a node is `{ [its type]: its fields }`.
import type { Node } from 'libpg-query';
import { Parser } from './parser/parser.js';

/** Ends an analysis. Its message tells the user why the result is not cached. */
export class Uncacheable extends Error {}

/** Parsing blocks the event loop, so a longer text counts as not understood. */
const parsedCharactersMax = 1_000_000;

/** All pools share it, so that V8 compiles it once. It keeps nothing from one text to the next. */
export const parser: Parser = new Parser();

export function parseStatements(text: string): Node[] {
  if (text.length > parsedCharactersMax) {
    throw new Uncacheable(`a query is longer than ${parsedCharactersMax} characters`);
  }
  if (text.trim() === '') return [];
  const parsed = parser.parse(text);
  // The parser's own message would quote the query, which may hold a secret.
  if (parsed === 'invalid') throw new Uncacheable('a query could not be parsed');
  if (parsed === 'too large') throw new Uncacheable('a query is too large to be parsed');
  return (parsed.stmts ?? []).flatMap(({ stmt }) => stmt ?? []);
}

export function typeOf(node: object): string {
  return Object.keys(node)[0] ?? '';
}

function isNode(part: object): part is Node {
  return /^[A-Z]/.test(typeOf(part));
}

/** The outermost nodes in any part of a tree. */
export function nodesIn(part: unknown): Node[] {
  return addNodes(part, []);
}

export function childrenOf(node: object): Node[] {
  return addNodes(Object.values(node), []);
}

function addNodes(part: unknown, found: Node[]): Node[] {
  if (typeof part !== 'object' || part === null) return found;
  if (Array.isArray(part)) for (const item of part) addNodes(item, found);
  else if (isNode(part)) found.push(part);
  else addNodes(Object.values(part), found);
  return found;
}

/** The nodes at all depths of any part of a tree. */
export function allNodesIn(part: unknown): Node[] {
  const found = nodesIn(part);
  for (const node of found) addNodes(Object.values(node), found);
  return found;
}

/** The parts of a dotted name or a list of names. A star becomes '', which no identifier is. */
export function namesOf(nodes: readonly Node[] = []): string[] {
  return nodes.map((node) => ('String' in node ? (node.String.sval ?? '') : ''));
}

/** Quotes a name for a message, so that it cannot break a line of a log. */
export function quoted(...parts: readonly (string | undefined)[]): string {
  return JSON.stringify(parts.filter((part) => part !== undefined).join('.'));
}

export function words(text: string): ReadonlySet<string> {
  return new Set(text.trim().split(/\s+/));
}
