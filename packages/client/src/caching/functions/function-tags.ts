/**
 * The tags of a cached function. Deployments invalidate each other's results by them, so a release
 * may add to the tags of a result or an invalidation, but never remove one.
 *
 * - `NAME:<all>`: all results.
 * - `NAME:(A,B)`: the results whose arguments begin with A and B.
 * - `NAME:[A,B]`: those that leave the next argument to a default. `NAME:(-)` if that is the first.
 *
 * Ids arrive as numbers, strings or BigInts. So a result or an invalidation whose tag has `'9'` or
 * `9n` also gets that tag with `9`, and all three forms meet there.
 *
 * An invalidation also treats objects alike that differ only in the order of their properties, or
 * in properties that are `undefined`. `invalidate(user, 1)` removes the results of `f(user)` and
 * `f()` too, because their default parameters may have those values. It ignores the arguments from
 * the first `undefined` on, and those beyond the eighth or beyond the function's `length`.
 */
import { allTagOf, wildcardsOf } from '@cashe/codec/api';
import { argumentKey, numericKey, withoutUndefined, withPlainNumbers } from './argument-key.js';
import { isMapped } from './mapped-calls.js';

/** Calls that agree in this many leading arguments are invalidated together. */
const LEADING_MAX = 8;
const CALL_TAG = /^(.+:[([])([^:]*)([)\]])$/s;
const SYNTAX = /'[^']*'|[()[\],]/g;

/** Adds the tag's form with plain numbers, if it is a call's tag and that form differs. */
export function withNumericTag(tag: string): string[] {
  const [, head, text, end] = CALL_TAG.exec(tag) ?? [];
  const numeric = text === undefined ? tag : head + withPlainNumbers(text) + end;
  return numeric === tag ? [tag] : [tag, numeric];
}

/** Returns the function's name, and the texts of the first argument, the first two, and so on. */
function parsed(tag: string): { name: string; leading: string[] } | undefined {
  // The text of the arguments has no colon.
  const end = tag.lastIndexOf(':');
  if (end <= 0 || tag[end + 1] !== '(' || !tag.endsWith(')')) return undefined;
  const [text, leading] = [tag.slice(end + 2, -1), [] as string[]];
  let depth = 0;
  for (const { 0: token, index } of text.includes(',') ? text.matchAll(SYNTAX) : []) {
    if (token === '(' || token === '[') depth += 1;
    else if (token === ')' || token === ']') depth -= 1;
    else if (token === ',' && depth === 0) leading.push(text.slice(0, index));
  }
  if (text !== '-') leading.push(text);
  const omitted = leading.findIndex((one) => one.endsWith('undefined'));
  leading.length = Math.min(omitted < 0 ? leading.length : omitted, LEADING_MAX);
  return { name: tag.slice(0, end), leading };
}

/** Adds the tags of the wider invalidations that remove a result, so they reach outer results. */
export function withWiderTags(tag: string): string[] {
  const call = parsed(tag);
  if (call === undefined) return withNumericTag(tag);
  const wider = call.leading.map((text) => `${call.name}:(${text})`).filter((one) => one !== tag);
  return [tag, allTagOf(call.name), ...wider].flatMap(withNumericTag);
}

/**
 * Adds the tags of the invalidations with more arguments, which also remove the result that a tag
 * from `tagOf` names. `lengthOf` returns a function's `length`, or 0 if that is unknown.
 */
export function withNarrowerTags(tag: string, lengthOf: (name: string) => number): string[] {
  const call = parsed(tag);
  if (call === undefined) return [tag];
  const [length, given] = [lengthOf(call.name), call.leading.at(-1)];
  // A hash does not show how many arguments it stands for, which come first, or their types.
  if (given?.startsWith('#')) return [tag, wildcardsOf(tag).at(-1)!];
  if (length > 0 && call.leading.length >= length) return [tag];
  return [tag, given === undefined ? `${call.name}:(-)` : `${call.name}:[${given}]`];
}

/** The tags of one call. They ignore the order of properties, and those that are `undefined`. */
export class CallTags {
  readonly #name: string;
  readonly #parts: readonly unknown[];
  /**
   * The function's `length`, which compilers and wrappers change. It decides only whether an
   * invalidation removes more than it must, and whether a result needs `NAME:[...]`.
   */
  readonly #length: number;
  /** How many arguments come before the first that a default may replace. */
  readonly #givenCount: number;

  constructor(name: string, parts: readonly unknown[], length: number) {
    this.#name = name;
    this.#parts = parts.map(withoutUndefined);
    this.#length = length;
    this.#givenCount = Math.min([...parts, undefined].indexOf(undefined), LEADING_MAX);
  }

  /** The tags for the required arguments and, if different, for all arguments. */
  get own(): string[] {
    const parts = this.#parts;
    // A wrapper with a rest parameter does not show how many arguments the function takes.
    const required = this.#length || (isMapped(parts) ? 1 : parts.length);
    return [...new Set([...this.#leading(required), ...this.#leading(parts.length)])];
  }

  get ofResult(): string[] {
    const [given, tags] = [this.#givenCount, this.own];
    for (let count = 1; count <= given; count++) tags.push(...this.#leading(count));
    // Otherwise an invalidation with more arguments has the tag of the required ones.
    if (this.#length === 0 || given < this.#length) tags.push(...this.#ending(given));
    return [...new Set(tags)];
  }

  get ofInvalidation(): string[] {
    const [given, tags] = [this.#givenCount, this.own];
    tags.push(...(given === 0 ? [allTagOf(this.#name)] : this.#leading(given)));
    for (let count = 0; count < given; count++) tags.push(...this.#ending(count));
    return [...new Set(tags)];
  }

  #leading(countMax: number): string[] {
    const some = this.#parts.slice(0, countMax);
    const count = some.findLastIndex((part) => part !== undefined) + 1;
    return textsOf(some.slice(0, count)).map((text) => `${this.#name}:(${text})`);
  }

  #ending(count: number): string[] {
    if (count === 0) return this.#leading(0);
    return textsOf(this.#parts.slice(0, count)).map((text) => `${this.#name}:[${text}]`);
  }
}

function textsOf(parts: readonly unknown[]): string[] {
  return [argumentKey(parts), numericKey(parts)];
}
