/**
 * JSON with tagged values for the types that JSON lacks: `{ "$type": "Date", "value": "2026-…" }`.
 * This is a stored format, so the existing tags must stay readable.
 */

import { textOf } from '../api/values.js';
import type { ValueCodec } from '../options/options.js';
import { strictJson, typeNameOf } from './json-values.js';

const TAG = '$type';

/**
 * Values as JSON that keeps Dates, Buffers, Uint8Arrays, Maps, Sets, BigInts, `undefined`, NaN and
 * the infinities. Values without any of these are stored as ordinary JSON.
 */
export function richJsonCodec<T>(): ValueCodec<T> {
  return {
    encode: (value) => {
      if (value === undefined) throw new TypeError('undefined means a miss and cannot be stored');
      return strictJson(packed(value, new Set()));
    },
    decode: (bytes) => unpacked(JSON.parse(textOf('', bytes))) as T,
  };
}

function tagged(type: string, value?: unknown): object {
  return { [TAG]: type, value };
}

function packed(value: unknown, ancestors: Set<object>): unknown {
  if (value === undefined) return tagged('undefined');
  if (typeof value === 'bigint') return tagged('BigInt', String(value));
  if (Object.is(value, -0)) return tagged('Number', '-0');
  if (typeof value === 'number' && !Number.isFinite(value)) return tagged('Number', String(value));
  if (typeof value !== 'object' || value === null) return value;
  if (ancestors.has(value)) throw new TypeError('the value contains a circular reference');
  ancestors.add(value);
  const result = packedObject(value, (inner) => packed(inner, ancestors));
  ancestors.delete(value);
  return result;
}

function packedObject(value: object, pack: (inner: unknown) => unknown): unknown {
  const type = typeNameOf(value);
  if (type === 'Date') return tagged(type, (value as Date).toJSON());
  if (type === 'Map' || type === 'Set') return tagged(type, pack([...(value as Set<unknown>)]));
  if (type === 'Uint8Array') {
    const { buffer, byteOffset, byteLength } = value as Uint8Array;
    const base64 = Buffer.from(buffer, byteOffset, byteLength).toString('base64');
    return tagged(Buffer.isBuffer(value) ? 'Buffer' : type, base64);
  }
  if ('toJSON' in value && typeof value.toJSON === 'function') return pack(value.toJSON());
  if (Array.isArray(value)) return Array.from(value, pack);
  const entries = Object.entries(value).map(([key, inner]) => [key, pack(inner)]);
  // Return these objects unchanged, so that `strictJson` rejects those that JSON would lose.
  if (entries.length === 0 || type === 'Error' || ArrayBuffer.isView(value)) return value;
  // An object with its own `$type` property would be mistaken for a tagged value, so it is stored
  // as a list of entries.
  return Object.hasOwn(value, TAG) ? tagged('Object', entries) : Object.fromEntries(entries);
}

function unpacked(json: unknown): unknown {
  if (typeof json !== 'object' || json === null) return json;
  if (Array.isArray(json)) return json.map(unpacked);
  const value: unknown = Reflect.get(json, 'value');
  switch (Reflect.get(json, TAG)) {
    case 'undefined':
      return undefined;
    case 'BigInt':
      return BigInt(value as string);
    case 'Number':
      return Number(value);
    case 'Date':
      return new Date((value as string | null) ?? Number.NaN);
    case 'Buffer':
      return Buffer.from(value as string, 'base64');
    case 'Uint8Array':
      return new Uint8Array(Buffer.from(value as string, 'base64'));
    case 'Map':
      return new Map(unpacked(value) as [unknown, unknown][]);
    case 'Set':
      return new Set(unpacked(value) as unknown[]);
    case 'Object':
      return Object.fromEntries(unpacked(value) as [string, unknown][]);
    default:
      return Object.fromEntries(Object.entries(json).map(([key, one]) => [key, unpacked(one)]));
  }
}
