/**
 * Validates a request, and finds its key and size. ts-proto's encoders would drop a misspelled
 * field and convert a value of the wrong type, and either could change what a call does.
 */
import { didYouMean, quoted } from '@cashe/codec';
import { infoOf } from '../commands/command-info.js';
import { invalid } from '../core/option-check.js';
import { fields } from './gen/methods.js';
import type { Field, IntegerKind, Method } from './schema.js';

const [INT32, SAFE] = [2 ** 31, Number.MAX_SAFE_INTEGER];
const ranges: Readonly<Record<IntegerKind, readonly [number, number]>> = {
  uint32: [0, 2 * INT32 - 1],
  uint64: [0, SAFE],
  int32: [-INT32, INT32 - 1],
  int64: [-SAFE, SAFE],
  sint32: [-INT32, INT32 - 1],
  sint64: [-SAFE, SAFE],
};
/** A node ends every wait after this time. */
const WAIT_MS_MAX = 60_000;
const KEY_FIELDS: ReadonlySet<string> = new Set(['key', 'keys', 'source']);

export class Request {
  /** A copy with all fields, so that later changes to the caller's object do not reach a retry. */
  readonly message: { readonly database?: number };
  /** The first key. Any node forwards, so a request with several shards only takes longer. */
  key: string | undefined;
  bytes = 0;
  /** For how long the node may wait before it responds. */
  waitMs = 0;

  /** Throws INVALID_ARGUMENT. */
  constructor(method: Method, given: unknown = {}) {
    this.#check(method.requestName, given, method.requestName);
    this.message = method.request.fromPartial(given as object);
  }

  #check(type: string, message: unknown, path: string): void {
    const known = fields[type]!;
    const names = (): string[] => [...new Set(known.map(({ name, oneof }) => oneof ?? name))];
    if (Object.prototype.toString.call(message) !== '[object Object]') {
      throw invalid(`${path} must be an object: { ${names().join(', ')} }`);
    }
    for (const [name, value] of Object.entries(message as object)) {
      if (value === undefined || value === null) continue;
      const matches = known.filter((field) => (field.oneof ?? field.name) === name);
      if (matches.length === 0) {
        const hint = didYouMean(name, names()) || `; its fields are { ${names().join(', ')} }`;
        throw invalid(`${path} has no field ${quoted(name)}${hint}`);
      }
      const field = matches.find((one) => one.oneof === undefined || one.name === value.$case);
      if (field === undefined) {
        const cases = matches.map((one) => one.name).join(', ');
        throw invalid(`${path}.${name} must be { $case, value }, with one of the cases ${cases}`);
      }
      if (field.oneof !== undefined) this.#checkValue(field, value.value, `${path}.${name}.value`);
      else if (!field.isRepeated) this.#checkValue(field, value, `${path}.${name}`);
      else if (!Array.isArray(value)) throw invalid(`${path}.${name} must be an array`);
      else {
        for (const [at, one] of value.entries()) {
          this.#checkValue(field, one, `${path}.${name}[${at}]`);
        }
        if (name === 'args' && field.kind === 'string') this.#noteCommand(value);
      }
    }
  }

  #noteCommand(args: string[]): void {
    const command = infoOf(args);
    const wait = command.waitOf(args);
    this.key ??= command.keysOf(args)[0];
    // A command's timeout of 0 means no limit.
    if (wait)
      this.waitMs = wait.timeoutMs > 0 ? Math.min(wait.timeoutMs, WAIT_MS_MAX) : WAIT_MS_MAX;
  }

  #checkValue(field: Field, value: unknown, path: string): void {
    if (field.kind === 'message') {
      this.#check(field.type!, value, path);
      return;
    }
    const expected = expectation(field, value);
    if (expected !== undefined) throw invalid(`${path} must be ${expected}`);
    this.bytes += (value as { readonly length?: number }).length ?? 0;
    if (field.name === 'waitMs') this.waitMs = Math.min(value as number, WAIT_MS_MAX);
    if (field.kind === 'string' && KEY_FIELDS.has(field.name)) this.key ||= value as string;
  }
}

/** Says what the field takes, unless the value is valid. */
function expectation({ kind, type, values = {} }: Field, value: unknown): string | undefined {
  const unless = (isValid: boolean, expected: string) => (isValid ? undefined : expected);
  switch (kind) {
    case 'string':
      if (typeof value !== 'string') return 'a string';
      // UTF-8 would replace it, and so merge different keys.
      return unless(!/\p{Surrogate}/u.test(value), 'a string without unpaired surrogates');
    case 'bytes': {
      const isBytes = Object.prototype.toString.call(value) === '[object Uint8Array]';
      return unless(isBytes, 'a Uint8Array, such as Buffer.from(text)');
    }
    case 'bool':
      return unless(typeof value === 'boolean', 'true or false');
    case 'double':
    case 'float':
      return unless(typeof value === 'number' && !Number.isNaN(value), 'a number');
    case 'decimal': {
      const isDigits = typeof value === 'string' && /^-?\d{1,19}$/.test(value);
      const fits = isDigits && BigInt.asIntN(64, BigInt(value)) === BigInt(value);
      return unless(fits, "a 64-bit integer in a string, such as '1'");
    }
    case 'enum':
    case 'message': {
      if (Object.values(values).includes(value as number)) return undefined;
      const choices = Object.entries(values).map(([name, number]) => `${name} (${number})`);
      return `a value of ${type} in @cashe/proto: ${choices.join(', ')}`;
    }
    default: {
      const [min, max] = ranges[kind];
      const isValid = Number.isInteger(value) && Number(value) >= min && Number(value) <= max;
      return isValid ? undefined : `an integer from ${min} to ${max}`;
    }
  }
}
