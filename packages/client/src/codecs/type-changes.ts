/** Rejects the values that JSON or rich JSON would accept, but read back with another type. */
import type { ValueCodec } from '../options/options.js';
import { describeField, describeType, type FieldPath, kindOf, LossError } from './json-values.js';

type OnChange = (field: object, path: Readonly<FieldPath>) => void;

/** `isRich` says whether the codec is `richJsonCodec`, and otherwise it writes plain JSON. */
export function keepingTypes<T, V>(codec: ValueCodec<T, V>, isRich: boolean): ValueCodec<T, V> {
  return {
    decode: (bytes) => codec.decode(bytes),
    encode: (value) => {
      // Encoding comes first, because it rejects cycles.
      const encoded = codec.encode(value);
      findChanges(value, [], isRich, rejectChange);
      return encoded;
    },
  };
}

/** A schema may restore a type. So this compares its outputs before and after the encoding. */
export function requireRestored(before: unknown, after: unknown): void {
  findChanges(before, [], false, (field, path) => {
    const restored = path.reduce((outer, step) => Object(childrenOf(Object(outer)))[step], after);
    if (describeType(restored) !== describeType(field)) rejectChange(field, path);
  });
}

function rejectChange(field: object, path: Readonly<FieldPath>): never {
  const kind = kindOf(field);
  const type = kind === 'Object' ? 'an object with toJSON' : describeType(field);
  const advice =
    kind === 'Date' || kind === 'Buffer'
      ? 'pass codec: richJsonCodec() to keep it'
      : 'store plain data, or pass a codec or schema that restores it';
  const change = `${describeField(path)} is ${type}, and would not be read back as one`;
  throw new LossError(`${change}: ${advice}`);
}

function findChanges(value: unknown, path: FieldPath, isRich: boolean, onChange: OnChange): void {
  if (typeof value !== 'function' && (typeof value !== 'object' || value === null)) return;
  const kind = kindOf(value);
  if (isRich && (kind === 'Date' || kind === 'Buffer' || kind === 'Uint8Array')) return;
  const isReplaced =
    typeof value === 'function' || typeof Reflect.get(value, 'toJSON') === 'function';
  if (isReplaced || (kind === 'Instance' && inheritsMembers(value))) {
    onChange(value, path);
    return;
  }
  if (kind === 'Uint8Array') return;
  const children = childrenOf(value) as Record<string, unknown>;
  for (const key of Array.isArray(children) ? children.keys() : Object.keys(children)) {
    path.push(key);
    findChanges(children[key], path, isRich, onChange);
    path.pop();
  }
}

function childrenOf(value: object): object {
  const kind = kindOf(value);
  return kind === 'Map' || kind === 'Set' ? [...(value as Set<unknown>)] : value;
}

/** A class with only fields, as many entities are, has the same type as a plain object. */
function inheritsMembers(value: object): boolean {
  const prototype: object = Object.getPrototypeOf(value);
  if (Object.getPrototypeOf(prototype) === null) return false;
  const hasMembers = Object.getOwnPropertyNames(prototype).some((name) => name !== 'constructor');
  return hasMembers || inheritsMembers(prototype);
}
