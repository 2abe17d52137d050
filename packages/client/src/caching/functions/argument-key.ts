/**
 * Turns the arguments of a cached function into a part of its key and tag, such as
 * `9,(lang='en',sizes=[1,2])`. Deployments invalidate each other's results by this text, so it must
 * stay the same in all releases.
 */
import { createHash } from 'node:crypto';
import { invalid } from '@cashe/engine/api';
import { ExactWalk } from '../../keys/codecs/exact-walk.js';
import { describeType, type FieldPath, kindOf, pathText } from '../../keys/codecs/json-values.js';

/** A longer text is replaced by its hash. */
const KEY_BYTES_MAX = 200;
/**
 * The quote and the escape character, the syntax of hash tags and tag families, control characters
 * and lone surrogates. Unicode has fixed these two categories, so all Node.js versions agree.
 */
const ESCAPED = /['%{}<>:\p{Cc}\p{Cs}]/gu;
/** Matches decimal strings and BigInts, and also all other strings, to skip their contents. */
const NUMERIC = /'(-?\d+(?:\.\d+)?)'|'[^']*'|\b(\d+)n\b/g;

/** Different arguments get different texts. By default, an object's properties are sorted. */
export function argumentKey(args: readonly unknown[], keepsOrder = false): string {
  return shortened(argumentText(args, keepsOrder));
}

/** Like `argumentKey`, but `9`, `'9'` and `9n` get the same text. */
export function numericKey(args: readonly unknown[]): string {
  return shortened(withPlainNumbers(argumentText(args, false)));
}

/** Rewrites the decimal strings and BigInts in a text from `argumentKey` as numbers. */
export function withPlainNumbers(text: string): string {
  if (text.startsWith('#')) return text;
  return text.replace(NUMERIC, (token, decimal, bigint) => decimal ?? bigint ?? token);
}

function argumentText(args: readonly unknown[], keepsOrder: boolean): string {
  if (args.length === 0) return '-';
  return (args.length === 1 ? primitiveText(args[0]) : undefined) ?? listText(args, keepsOrder);
}

function shortened(text: string): string {
  // A UTF-16 unit takes at most 3 bytes.
  if (3 * text.length <= KEY_BYTES_MAX || Buffer.byteLength(text) <= KEY_BYTES_MAX) return text;
  return `#${createHash('sha256').update(text).digest('base64url')}`;
}

/** Copies a value that `argumentKey` has accepted. */
export function copyOfArgument(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(copyOfArgument);
  if (kindOf(value) === 'Date') return new Date(value as Date);
  return Object.fromEntries(
    Object.entries(value).map(([name, one]) => [name, copyOfArgument(one)]),
  );
}

/** Leaves out the properties that are `undefined`, at any depth of a copy from `copyOfArgument`. */
export function withoutUndefined(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || kindOf(value) === 'Date') return value;
  if (Array.isArray(value)) return value.map(withoutUndefined);
  const defined = Object.entries(value).filter(([, one]) => one !== undefined);
  return Object.fromEntries(defined.map(([name, one]) => [name, withoutUndefined(one)]));
}

function primitiveText(value: unknown): string | undefined {
  switch (typeof value) {
    case 'string':
      return `'${value.replace(ESCAPED, escaped)}'`;
    case 'number':
      return Object.is(value, -0) ? '-0' : String(value);
    case 'bigint':
      return `${value}n`;
    case 'boolean':
    case 'undefined':
      return String(value);
    default:
      return value === null ? 'null' : undefined;
  }
}

function escaped(character: string): string {
  const hex = character.charCodeAt(0).toString(16).toUpperCase();
  return hex.length > 2 ? `%u${hex}` : `%${hex.padStart(2, '0')}`;
}

function listText(args: readonly unknown[], keepsOrder: boolean): string {
  const walk = new ExactWalk(unsupportedError);

  function textOf(value: unknown): string {
    return primitiveText(value) ?? walk.enter(value as object, objectText);
  }

  function objectText(value: object): string {
    switch (kindOf(value)) {
      case 'Array':
        return `[${walk.items(value as unknown[], textOf).join()}]`;
      case 'Date':
        return `@${(value as Date).getTime()}`;
      case 'Object':
      case 'NullPrototype': {
        const properties = walk.entries(value, textOf).map(propertyText);
        return `(${(keepsOrder ? properties : properties.sort()).join()})`;
      }
      default:
        throw walk.error(`is ${describeType(value)}`);
    }
  }

  return walk.items(args, textOf).join();
}

function propertyText([name, text]: readonly [string, string]): string {
  return `${/^\w+$/.test(name) ? name : primitiveText(name)}=${text}`;
}

function unsupportedError([at, ...path]: Readonly<FieldPath>, reason: string): Error {
  const field = path.length === 0 ? '' : `the field ${pathText(path)} of `;
  return invalid(
    `${field}argument ${Number(at) + 1} ${reason}, so it cannot be part of a cache key: ` +
      'pass numbers, strings, Dates, arrays or plain objects, or set the option key',
  );
}
