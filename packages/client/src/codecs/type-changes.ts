/** Warns of the fields that a namespace's codec accepts, but reads back with another type. */
import { quoted } from '@cashe/codec/api';
import type { ValueCodec } from '../options/options.js';
import { warnerOf } from '../platform/warnings.js';
import { describeField, describeType, type FieldPath, kindOf } from './json-values.js';
import { encodeRichJson } from './rich-json.js';

/** An application may have a namespace per tenant. Further ones are not reported. */
const NAMESPACES_REPORTED_MAX = 16;
/** Deeper fields are not checked, so that the check cannot overflow the stack. */
const DEPTH_MAX = 64;

type OnChange = (field: object, path: Readonly<FieldPath>) => void;

export class TypeChanges {
  readonly #warnOfDate = warnerOf('CASHE_DATE_AS_STRING');
  readonly #reported = new Set<string>();

  /** Adds the check to the default codec or `richJsonCodec`, and returns any other unchanged. */
  watched<T, V>(name: string, codec: ValueCodec<T, V>, isDefault: boolean): ValueCodec<T, V> {
    const isRich = codec.encode === encodeRichJson;
    if (!isDefault && !isRich) return codec;
    let hasSeenDate = false;
    const onChange: OnChange = (field, path) => {
      if (kindOf(field) !== 'Date') return this.#report(name, field, path);
      if (!hasSeenDate) this.#warnOfDate(dateWarning(name));
      hasSeenDate = true;
    };
    return {
      decode: (bytes) => codec.decode(bytes),
      encode: (value) => {
        // Encoding comes first, because it rejects cycles.
        const encoded = codec.encode(value);
        if (isReference(value)) findChanges(value, [], isRich, onChange);
        return encoded;
      },
    };
  }

  #report(name: string, field: object, path: Readonly<FieldPath>): void {
    if (this.#reported.has(name) || this.#reported.size >= NAMESPACES_REPORTED_MAX) return;
    this.#reported.add(name);
    const advice = Buffer.isBuffer(field)
      ? 'pass codec: richJsonCodec() to keep it'
      : 'store plain data, or pass a codec or schema that restores it';
    const type = kindOf(field) === 'Object' ? 'an object with toJSON' : describeType(field);
    process.emitWarning(
      `in the namespace ${quoted(name)}, ${describeField(path)} is ${type}, ` +
        `but will not be read back as one; ${advice}`,
      { code: 'CASHE_TYPE_CHANGED' },
    );
  }
}

function findChanges(value: object, path: FieldPath, isRich: boolean, onChange: OnChange): void {
  const kind = kindOf(value);
  if (isRich && (kind === 'Date' || kind === 'Buffer' || kind === 'Uint8Array')) return;
  const isReplaced =
    typeof value === 'function' || typeof Reflect.get(value, 'toJSON') === 'function';
  if (isReplaced || (kind === 'Instance' && inheritsMembers(value))) onChange(value, path);
  if (isReplaced || path.length >= DEPTH_MAX) return;
  const fields = kind === 'Map' || kind === 'Set' ? [...(value as Set<unknown>)] : value;
  for (const key of Array.isArray(fields) ? fields.keys() : Object.keys(fields)) {
    const field = (fields as Record<string, unknown>)[key];
    if (!isReference(field)) continue;
    path.push(key);
    findChanges(field, path, isRich, onChange);
    path.pop();
  }
}

function isReference(value: unknown): value is object {
  return typeof value === 'object' ? value !== null : typeof value === 'function';
}

/** A class with only fields, as many entities are, has the same type as a plain object. */
function inheritsMembers(value: object): boolean {
  const prototype: object = Object.getPrototypeOf(value);
  if (Object.getPrototypeOf(prototype) === null) return false;
  const hasMembers = Object.getOwnPropertyNames(prototype).some((name) => name !== 'constructor');
  return hasMembers || inheritsMembers(prototype);
}

function dateWarning(name: string): string {
  return (
    `the namespace ${quoted(name)} stores a Date, which it will read back as a string; ` +
    'pass codec: richJsonCodec() to keep Dates, or codec: jsonCodec() to accept strings'
  );
}
