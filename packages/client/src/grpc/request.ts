/**
 * Validates a request strictly: dropping a misspelled field, or coercing a value, could change what
 * a call does.
 */
import { types } from 'node:util';
import { didYouMean, quoted } from '@cashe/codec';
import { invalid } from '@cashe/engine/api';
import { isEmptyValue } from '../calls/values.js';
import { enumNumberOf } from './enum-names.js';
import { lookalikes } from './gen/schema.js';
import type { MessageType, TypedField } from './message-type.js';
import type { IntegerKind, Message } from './schema.js';

const [INT32, SAFE] = [2 ** 31, Number.MAX_SAFE_INTEGER];
const ranges: Readonly<Record<IntegerKind, readonly [number, number]>> = {
  uint32: [0, 2 * INT32 - 1],
  uint64: [0, SAFE],
  int32: [-INT32, INT32 - 1],
  int64: [-SAFE, SAFE],
  sint32: [-INT32, INT32 - 1],
  sint64: [-SAFE, SAFE],
};

/**
 * A validation error. `path` is built as the recursion unwinds, so a valid request builds no
 * strings.
 */
class Mistake {
  path = '';
  readonly problem: string;

  constructor(problem: string) {
    this.problem = problem;
  }
}

/**
 * Returns a copy with all fields, as a node would decode it, so that later changes to the caller's
 * object do not reach a retry. Throws INVALID_ARGUMENT.
 */
export function checkedRequest(type: MessageType, given: unknown = {}): Message {
  const request = checkedMessage(type, given);
  if (request instanceof Mistake) throw invalid(`${type.name}${request.path} ${request.problem}`);
  return request;
}

function checkedMessage(type: MessageType, given: unknown): Message | Mistake {
  if (Object.prototype.toString.call(given) !== '[object Object]') {
    return new Mistake(`must be an object: ${listOf(type)}`);
  }
  const source = given as Message;
  for (const name of Object.keys(source)) {
    if (type.byProperty.has(name) || source[name] === undefined) continue;
    return unknownIn(type, name, source);
  }
  const message = type.blank();
  let missing: string | undefined;
  let lacksAlternative = type.alternatives.length > 0;
  // Read by the schema's names, because a field may be inherited, as a class's getters are.
  for (const fields of type.byProperty.values()) {
    const first = fields[0]!;
    const name = first.oneof ?? first.name;
    const value = source[name];
    if (value === undefined || isFromObjectPrototype(source, name)) {
      if (first.isRequired) missing ??= name;
      continue;
    }
    const checked = checkedProperty(fields, value);
    if (checked instanceof Mistake) return within(`.${name}`, checked);
    message[name] = checked;
    lacksAlternative &&= !type.alternatives.includes(name);
  }
  if (missing !== undefined) return missingIn(type, missing);
  if (lacksAlternative) return new Mistake(`needs ${type.alternatives.join(' or ')}`);
  for (const [keys, items] of type.shorthands) expand(type, message, keys, items);
  return message;
}

/** The caller has not passed what a patched `Object.prototype` supplies. */
function isFromObjectPrototype(given: Message, name: string): boolean {
  return !Object.hasOwn(given, name) && given[name] === Reflect.get(Object.prototype, name);
}

/**
 * Expands bare keys into items. A node reports a status for each item, but fails the whole call if
 * it rejects a bare key.
 */
function expand(type: MessageType, message: Message, keys: string, items: string): void {
  const itemType = type.byProperty.get(items)![0]!.type!;
  const expanded = (message[keys] as string[]).map((key) => ({ ...itemType.blank(), key }));
  message[items] = [...expanded, ...(message[items] as Message[])];
  message[keys] = [];
}

function unknownIn(type: MessageType, name: string, given: Message): Mistake {
  const lookalike = lookalikes[type.name];
  if (lookalike !== undefined && lookalike.telltale in given) {
    if (given['isValueOmitted'] === true && type.required.includes('value')) {
      return new Mistake('is from a keysOnly scan, so it lacks its value; scan without keysOnly');
    }
    const example = `{ ${type.required.join(', ')} }`;
    return new Mistake(
      `is a ${lookalike.name}; pass only the fields that you need, as in ${example}`,
    );
  }
  const hint = didYouMean(name, [...type.byProperty.keys()]);
  return new Mistake(`has no field ${quoted(name)}${hint || `; its fields are ${listOf(type)}`}`);
}

function missingIn(type: MessageType, name: string): Mistake {
  const isBytes = type.byProperty.get(name)![0]!.kind === 'bytes';
  return within(`.${name}`, new Mistake(`is required${isBytes ? ', even if it is empty' : ''}`));
}

function checkedProperty(fields: readonly TypedField[], value: unknown): unknown {
  const field = fields[0]!;
  if (field.oneof !== undefined) return checkedCase(fields, Object(value));
  if (!field.isRepeated) return checkedValue(field, value);
  if (!Array.isArray(value)) return new Mistake('must be an array');
  const items: unknown[] = [];
  for (const item of value) {
    const checked = checkedValue(field, item);
    if (checked instanceof Mistake) return within(`[${items.length}]`, checked);
    items.push(checked);
  }
  return items;
}

function checkedCase(fields: readonly TypedField[], { $case, value }: Message): unknown {
  const field = fields.find(({ name }) => name === $case);
  if (field === undefined) {
    const cases = fields.map(({ name }) => name).join(', ');
    return new Mistake(`must be { $case, value }, with one of the cases ${cases}`);
  }
  const checked = checkedValue(field, value);
  return checked instanceof Mistake ? within('.value', checked) : { $case, value: checked };
}

function checkedValue(field: TypedField, value: unknown): unknown {
  const { kind, isNonzero } = field;
  if (isNonzero && (kind === 'string' || kind === 'bytes') && isEmptyValue(value)) {
    return new Mistake('must not be empty');
  }
  switch (kind) {
    case 'message':
      return checkedMessage(field.type!, value);
    case 'string':
      return typeof value === 'string' ? (mistakeIn(value) ?? value) : mustBe('a string');
    case 'bytes':
      if (typeof value === 'string') return mistakeIn(value) ?? Buffer.from(value);
      return types.isUint8Array(value) ? value : mustBe('a string or a Uint8Array');
    case 'bool':
      return typeof value === 'boolean' ? value : mustBe('true or false');
    case 'double':
      return typeof value === 'number' && !Number.isNaN(value) ? value : mustBe('a number');
    case 'enum': {
      const names = field.names!;
      return (
        enumNumberOf(names, value) ?? mustBe(`one of ${Object.values(names).slice(1).join(', ')}`)
      );
    }
    default:
      return field.isDecimal ? checkedDecimal(value) : checkedInteger(kind, value, isNonzero);
  }
}

/** UTF-8 would replace an unpaired surrogate, and so merge different keys or members. */
function mistakeIn(text: string): Mistake | undefined {
  return /\p{Surrogate}/u.test(text) ? mustBe('a string without unpaired surrogates') : undefined;
}

function checkedDecimal(value: unknown): string | Mistake {
  const isDigits = typeof value === 'string' && /^-?\d{1,19}$/.test(value);
  if (isDigits && BigInt.asIntN(64, BigInt(value)) === BigInt(value)) return value;
  return mustBe("a 64-bit integer in a string, such as '1'");
}

function checkedInteger(kind: IntegerKind, value: unknown, isNonzero: boolean): number | Mistake {
  const [lowest, max] = ranges[kind];
  if (isNonzero && value === 0 && lowest < 0) return new Mistake('must not be 0');
  const min = isNonzero && lowest === 0 ? 1 : lowest;
  const isValid = typeof value === 'number' && Number.isInteger(value) && value >= min;
  // Adding 0 turns -0 into the 0 that a node would decode.
  return isValid && value <= max ? value + 0 : mustBe(`an integer from ${min} to ${max}`);
}

const mustBe = (expected: string): Mistake => new Mistake(`must be ${expected}`);
const listOf = (type: MessageType): string => `{ ${[...type.byProperty.keys()].join(', ')} }`;

function within(step: string, mistake: Mistake): Mistake {
  mistake.path = step + mistake.path;
  return mistake;
}
