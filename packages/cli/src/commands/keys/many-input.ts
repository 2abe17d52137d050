/** Validates all entries of a multi-key command before any is sent, and names those that fail. */
import type { CasheError } from '@cashe/client';
import { didYouMean, quantity, quoted, tagsError, validateKey } from '@cashe/codec';
import type { Io } from '../../io/io.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';

/** Returns an error message if a field's value is invalid. */
type Check = (value: unknown) => string | undefined;

const flag: Check = (value) =>
  value === null || typeof value === 'boolean' ? undefined : 'must be true or false';

function integerFrom(min: number, meaning: string): Check {
  return (value) =>
    Number.isSafeInteger(value) && Number(value) >= min
      ? undefined
      : `must be ${meaning}: an integer of at least ${min}, without quotes`;
}

const ttl = integerFrom(1, 'null or milliseconds');

const setFields: ReadonlyMap<string, Check> = new Map<string, Check>([
  ['value', (value) => (/\p{Cs}/u.test(String(value)) ? 'has a lone surrogate' : undefined)],
  ['ttlMs', (value) => (value === null ? undefined : ttl(value))],
  ['keepTtl', flag],
  ['ifAbsent', flag],
  ['ifPresent', flag],
  ['ifRevision', integerFrom(0, 'a revision')],
  ['returnPrevious', flag],
  ['tags', checkTags],
]);

const deleteFields: ReadonlyMap<string, Check> = new Map([
  ['ifRevision', integerFrom(1, 'a revision')],
]);

/** Failures beyond this many are counted but not listed. */
const listedMax = 100;

type Fields = Readonly<Record<string, unknown>>;

/** Returns the keys in order. Throws CommandError if any entry is invalid. */
export function checkSetEntries(input: unknown, io: Io): readonly string[] {
  if (typeof input !== 'object' || input === null) {
    const expected = 'an object such as { "a": "1" }, or a list of { "key", "value" }';
    throw new CommandError(exitCodes.refused, `INVALID_ARGUMENT: set-many takes ${expected}`);
  }
  const items: readonly unknown[] = Array.isArray(input) ? input : Object.entries(input);
  const entries = items.map((item) =>
    Array.isArray(item) && item.length === 2 ? { key: item[0], value: item[1] } : item,
  );
  return checkAll(entries, io, 'written', (entry) =>
    isObject(entry) ? setError(entry) : 'expected { "key", "value" } or [key, value]',
  );
}

/**
 * Validates a list of keys or `{ key, ifRevision }` objects, and returns the keys. `action` ("read"
 * or "deleted") is used in the error message.
 */
export function checkKeys(items: readonly unknown[], io: Io, action: string): readonly string[] {
  const entries = items.map((item) => (isObject(item) ? item : { key: item }));
  return checkAll(entries, io, action, (entry) => fieldsError(entry, deleteFields));
}

/** Awaits a multi-key call. If only some keys fail, lists them and reports how many succeeded. */
export async function namingFailures<T>(
  call: Promise<T>,
  keys: readonly string[],
  io: Io,
): Promise<T> {
  try {
    return await call;
  } catch (error) {
    if (!(error instanceof CommandError && isCasheError(error.cause))) throw error;
    const { code, errors = [] } = error.cause;
    const failures = errors.flatMap((failure, at) => {
      if (failure === undefined) return [];
      const doubt = failure.outcome === 'unknown' ? ' (it may have taken effect)' : '';
      return [`${entryName(at, keys[at])}: ${failure.message}${doubt}`];
    });
    if (failures.length === errors.length) throw error;
    list(failures, io);
    const rest = `the other ${errors.length - failures.length} were processed`;
    const total = quantity(errors.length, 'key');
    const summary = `${code}: ${failures.length} of ${total} failed; ${rest}`;
    throw new CommandError(error.exitCode, summary);
  }
}

/** Checks the name, because importing the class would load the SDK for every command. */
function isCasheError(error: unknown): error is CasheError {
  return isObject(error) && error['name'] === 'CasheError';
}

function checkAll<T>(
  entries: readonly T[],
  io: Io,
  action: string,
  errorOf: (entry: T) => string | undefined,
): readonly string[] {
  const keys = entries.map((entry) => (isObject(entry) ? entry['key'] : undefined));
  const failures = entries.flatMap((entry, at) => {
    const error = errorOf(entry);
    return error === undefined ? [] : [`${entryName(at, keys[at])}: ${error}`];
  });
  if (failures.length === 0) return keys.map(String);
  list(failures, io);
  const count = `${failures.length} of ${quantity(entries.length, 'entry', 'entries')}`;
  const summary = `${count} ${failures.length === 1 ? 'is' : 'are'} invalid; nothing was ${action}`;
  throw new CommandError(exitCodes.refused, `INVALID_ARGUMENT: ${summary}`);
}

function setError(entry: Fields): string | undefined {
  const error = fieldsError(entry, setFields);
  if (error !== undefined) return error;
  const { value, ttlMs, keepTtl, ifAbsent, ifPresent, ifRevision } = entry;
  if (typeof value !== 'string') return 'value must be a string in double quotes';
  if (keepTtl === true && ttlMs !== undefined) return 'ttlMs and keepTtl cannot be combined';
  const conditions = [ifAbsent, ifPresent, ifRevision !== undefined].filter(Boolean);
  return conditions.length > 1
    ? 'ifAbsent, ifPresent and ifRevision cannot be combined'
    : undefined;
}

function fieldsError(
  { key, ...fields }: Fields,
  checks: ReadonlyMap<string, Check>,
): string | undefined {
  for (const [name, value] of Object.entries(fields)) {
    const check = checks.get(name);
    if (check === undefined) {
      const known = ['key', ...checks.keys()];
      return `unknown field ${quoted(name)}${didYouMean(name, known) || ` (${known.join(', ')})`}`;
    }
    const error = check(value);
    if (error !== undefined) return `${name} ${error}`;
  }
  return typeof key === 'string' ? validateKey(key)?.message : 'key must be a string';
}

function checkTags(value: unknown): string | undefined {
  if (!Array.isArray(value) || value.some((tag) => typeof tag !== 'string')) {
    return 'must be a list of strings';
  }
  const error = tagsError(value);
  return error === undefined ? undefined : `are invalid: ${error}`;
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function entryName(index: number, key: unknown): string {
  return `entry ${index + 1}${typeof key === 'string' ? ` (key ${quoted(key)})` : ''}`;
}

function list(failures: readonly string[], io: Io): void {
  for (const failure of failures.slice(0, listedMax)) io.printError(`cashe: ${failure}`);
  if (failures.length > listedMax) io.printError(`cashe: and ${failures.length - listedMax} more`);
}
