/**
 * Checks an options object against a table of rules. Unknown properties are ignored, so that a
 * program can share one object between calls. The exception is a property that would silently
 * change the result if ignored, such as `ttl` written instead of `ttlMs`.
 */
import { misspelledOption, quoted } from '@cashe/codec/api';
import { CasheError } from './error.js';

/** Returned by `OptionRule.read` for a value of the wrong type or out of range. */
const REJECTED: unique symbol = Symbol('rejected');

export interface OptionRule {
  /** Completes the sentence "timeoutMs of get must be …". */
  readonly expected: string;
  /** Returns the value to use, or REJECTED. It is never called with `undefined`. */
  read(value: unknown): unknown;
}

/** A rule for every option of `O`: a new option is a type error until it has one. */
export type OptionRules<O> = { readonly [K in keyof Required<O>]: OptionRule };

/** Recognizes an option of another library. Returns its equivalent, or advice if it has none. */
export type Translator = (
  name: string,
  value: unknown,
  given: object,
) => { readonly option: string; readonly value: unknown } | { readonly advice: string } | undefined;

/** Ignored options, what to use instead, and the option that makes this advice needless. */
export type IgnoredOptions = readonly (readonly [
  names: RegExp,
  instead: string,
  option?: string,
])[];

/** `name` is that of the ignored option. */
export type OptionWarner = (message: string, name: string) => void;

export interface OptionTable {
  /** The name of the method that takes the options, for error messages. */
  readonly name: string;
  readonly rules: Readonly<Record<string, OptionRule>>;
  readonly example: string;
  /** Names that other libraries use, each with the option that the caller probably meant. */
  readonly foreignNames?: readonly (readonly [name: RegExp, option: string])[];
  /** Unknown properties that are rejected, because ignoring them would change the result. */
  readonly unsupported?: RegExp;
  readonly translate?: Translator;
  /** Likely mistakes that a release accepted, and which therefore only cause a warning. */
  readonly ignored?: IgnoredOptions;
  /**
   * Options that a release lacked, and so ignored. Its programs may have properties of their own
   * with these or similar names, so an invalid value is ignored, and no name counts as a typo.
   */
  readonly addedLater?: readonly string[];
}

/** The longest delay that Node's timers support. A longer one would fire at once. */
export const DELAY_MS_MAX: number = 2 ** 31 - 1;

/** A rule that validates `null` like any other value, instead of treating it as "not set". */
export function strictRule(expected: string, accepts: (value: unknown) => boolean): OptionRule {
  return { expected, read: (value) => (accepts(value) ? value : REJECTED) };
}

/** A rule for which `null` means "not set". */
export function rule(expected: string, accepts: (value: unknown) => boolean): OptionRule {
  return {
    expected,
    read: (value) => (value === null ? undefined : accepts(value) ? value : REJECTED),
  };
}

export function oneOf(...values: readonly unknown[]): OptionRule {
  const expected = values.map((value) => JSON.stringify(value)).join(' or ');
  return rule(expected, (value) => values.includes(value));
}

/**
 * A rule for a timeout or a limit. These often come from environment variables, so a decimal
 * string is read as its number. An accepted value above `ceiling` is lowered to it.
 */
export function numberRule(
  expected: string,
  accepts: (value: number) => boolean,
  ceiling: number = Number.POSITIVE_INFINITY,
): OptionRule {
  return {
    expected,
    read: (given) => {
      if (given === null) return undefined;
      const isDecimal = typeof given === 'string' && /^\d+(\.\d+)?$/.test(given.trim());
      const value = isDecimal ? Number(given) : given;
      return typeof value === 'number' && accepts(value) ? Math.min(value, ceiling) : REJECTED;
    },
  };
}

export const timeoutRule: OptionRule = numberRule(
  `a number above 0 and up to ${DELAY_MS_MAX}`,
  (ms) => ms > 0 && ms <= DELAY_MS_MAX,
);

/**
 * Validates the options and returns those in the table, with normalized values. Returns the same
 * object if nothing had to change. `key` is the cache key to put in a thrown CasheError.
 * `warn` reports the table's `ignored` options, and invalid values of its `addedLater` options.
 */
export function checkedOptions<O extends object>(
  options: O,
  table: OptionTable,
  key?: string,
  warn?: OptionWarner,
): O {
  if (typeof options !== 'object' || options === null) return inPlaceOfObject(options, table, key);
  // Copy class instances, because the `for in` loop below does not see their getters.
  let needsCopy = Object.getPrototypeOf(options) !== Object.prototype;
  if (needsCopy && isOtherArgument(options)) throw notAnObject(options, table, key);
  let translated: Record<string, unknown> | undefined;
  for (const name in options) {
    const value: unknown = options[name];
    if (!Object.hasOwn(table.rules, name)) {
      if (value !== undefined && value !== null) {
        translated = { ...translated, ...equivalentOf(name, options, table, key, warn) };
      }
      needsCopy = true;
    } else if (value !== undefined && table.rules[name]?.read(value) !== value) {
      needsCopy = true;
    }
  }
  return needsCopy ? checkedCopy(options, table, translated, key, warn) : options;
}

export function warnIfIgnored(
  name: string,
  options: object,
  table: Pick<OptionTable, 'name' | 'ignored'>,
  warn: OptionWarner,
): void {
  const value: unknown = Reflect.get(options, name);
  // These values mean "off" or "none", which is what ignoring them does.
  if (!value || value === '0') return;
  const [, instead, option] = table.ignored?.find(([names]) => names.test(name)) ?? [];
  if (instead === undefined) return;
  if (option !== undefined && Reflect.get(options, option) !== undefined) return;
  warn(`${table.name} ignores the option ${name}; use ${instead}`, name);
}

function checkedCopy<O extends object>(
  options: O,
  table: OptionTable,
  translated: object | undefined,
  key?: string,
  warn?: OptionWarner,
): O {
  const copy: Record<string, unknown> = { ...translated };
  for (const [name, { expected, read }] of Object.entries(table.rules)) {
    const given: unknown = Reflect.get(options, name);
    const value = given === undefined ? undefined : read(given);
    if (value === REJECTED) {
      const error = `${name} of ${table.name} must be ${expected}, not ${described(given)}`;
      if (!table.addedLater?.includes(name)) throw invalid(error, key);
      warn?.(`${error}, so it is ignored`, name);
    } else if (value !== undefined) copy[name] = value;
  }
  return copy as O;
}

/**
 * Handles an options argument that is not an object. Returns `{}` for values that callers commonly
 * pass by accident, and throws for all others.
 */
function inPlaceOfObject<O>(value: unknown, table: OptionTable, key?: string): O {
  // Falsy values come from expressions such as `ttl && { ttlMs: ttl }`.
  const isOmitted = value === false || value === 0 || value === '';
  // `keys.map(cashe.get, cashe)` passes an index, and a Set's `forEach` passes the key again.
  // Ignore such arguments, unless the method takes a TTL: a number was then probably meant as one.
  const isFromLoop = typeof value === 'number' || (key !== undefined && value === key);
  const takesMore = 'ttlMs' in table.rules || !('timeoutMs' in table.rules);
  if (isOmitted || (isFromLoop && !takesMore)) return {} as O;
  throw notAnObject(value, table, key);
}

function isOtherArgument(value: object): boolean {
  return /^\[object (Array|Date|Map|Promise|AbortSignal|URL|Uint8Array)]$/.test(
    Object.prototype.toString.call(value),
  );
}

/** Returns the options that an unknown property stands for. Throws if ignoring it is unsafe. */
function equivalentOf(
  name: string,
  options: object,
  table: OptionTable,
  key?: string,
  warn?: OptionWarner,
): object {
  // Ignore properties inherited from a patched Object.prototype: the caller did not pass them.
  if (name in Object.prototype) return {};
  const found = table.translate?.(name, Reflect.get(options, name), options);
  if (found !== undefined && 'advice' in found) {
    throw invalid(`${table.name} has no option ${quoted(name)}; ${found.advice}`, key);
  }
  if (found !== undefined && found.option in table.rules) return { [found.option]: found.value };
  requireHarmless(name, found?.option ?? name, options, table, key);
  if (warn !== undefined) warnIfIgnored(name, options, table, warn);
  return {};
}

function requireHarmless(
  name: string,
  meaning: string,
  options: object,
  table: OptionTable,
  key?: string,
): void {
  const names = Object.keys(table.rules);
  const foreign = table.foreignNames?.find(([pattern, option]) => {
    return option in table.rules && pattern.test(name);
  });
  const original = names.filter((option) => !table.addedLater?.includes(option));
  const meant = foreign?.[1] ?? misspelledOption(name, original);
  const error = `${table.name} has no option ${quoted(name)}`;
  // Report a likely typo, unless the caller has also set the option that the name resembles.
  if (meant !== undefined && Reflect.get(options, meant) === undefined) {
    const unit = meant === 'ttlMs' ? ', which is in milliseconds' : '';
    throw invalid(`${error}; did you mean ${meant}${unit}?`, key);
  }
  if (table.unsupported?.test(meaning))
    throw invalid(`${error}; it takes ${names.join(', ')}`, key);
}

function notAnObject(value: unknown, { name, example }: OptionTable, key?: string): CasheError {
  const expected = `${name} takes its options as an object such as ${example}`;
  return invalid(`${expected}, not ${described(value)}`, key);
}

/** Describes a value for an error message. Strings are not shown, because they could be secrets. */
function described(value: unknown): string {
  if (typeof value === 'string') return value === '' ? 'an empty string' : 'this string';
  if (typeof value === 'bigint') return `${value}n`;
  if (typeof value === 'function' || typeof value === 'symbol') return `a ${typeof value}`;
  if (typeof value !== 'object' || value === null) return String(value);
  return `this ${Object.prototype.toString.call(value).slice('[object '.length, -1)}`;
}

export function invalid(message: string, key?: string): CasheError {
  return new CasheError('INVALID_ARGUMENT', message, { outcome: 'notCommitted', key });
}
