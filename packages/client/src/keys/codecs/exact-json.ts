/**
 * The default codec of cached functions, which extends the stored format of rich-json.ts. It
 * rejects a value that it cannot restore exactly, instead of converting the value.
 */
import { quoted } from '@cashe/codec/api';
import { invalid } from '@cashe/engine/api';
import { textOf } from '../../calls/values.js';
import { ExactWalk } from './exact-walk.js';
import { describeField, describeType, kindOf, LossError } from './json-values.js';
import { packedBytes, packedPrimitive, TAG, tagged, unpacked } from './rich-json.js';
import type { ValueCodec } from './types.js';

/** Describes how a cached function stores the instances of a class, such as `Decimal`. */
export interface CachedClass<Instance = unknown, Data = unknown> {
  /** Identifies the class in stored values, so it must be the same in all processes. */
  readonly name: string;
  /** The class itself. A subclass needs an entry of its own. */
  readonly type: { readonly prototype: Instance };
  /** Returns the instance's data, which may contain anything that a result may. */
  encode(instance: Instance): Data;
  decode(data: Data): Instance;
}

interface ExactCodec<V> extends ValueCodec<V> {
  /** Returns the step that follows `JSON.parse` in `decode`, if the text needs one. */
  restorerOf(text: string): ((json: unknown) => unknown) | undefined;
}

const CLASS_TAG_PREFIX = 'class ';

/**
 * `encode` throws a LossError that names the field. An object that is referenced twice is decoded
 * as two copies.
 */
export function exactJsonCodec<V>(
  options: { readonly classes?: readonly CachedClass[] | undefined } = {},
): ExactCodec<V> {
  const byTag = classesByTag(options.classes ?? []);
  const byPrototype = new Map([...byTag.values()].map((one) => [one.type.prototype, one]));
  const revive = (tag: unknown, content: unknown): unknown => {
    if (tag === 'NullPrototype') return Object.setPrototypeOf(content, null);
    const known = byTag.get(tag);
    if (known !== undefined) return known.decode(content);
    throw new TypeError(`the stored type ${quoted(String(tag))} is not in the option classes`);
  };
  const restore = (json: unknown): unknown => unpacked(json, revive);
  const restorerOf: ExactCodec<V>['restorerOf'] = (text) =>
    text.includes(TAG) ? restore : undefined;
  return {
    restorerOf,
    encode: (value) => JSON.stringify(packedExactly(value, byPrototype)),
    decode: (bytes) => {
      const text = textOf('', bytes);
      const json: unknown = JSON.parse(text);
      return (restorerOf(text) ? restore(json) : json) as V;
    },
  };
}

function classesByTag(classes: readonly CachedClass[]): Map<unknown, CachedClass> {
  const shape = '{ name, type, encode, decode }';
  if (!Array.isArray(classes)) throw invalid(`classes must be an array of ${shape}`);
  const byTag = new Map<unknown, CachedClass>();
  for (const [at, one] of classes.entries()) {
    const hasFunctions = [one?.type, one?.encode, one?.decode].every(
      (f) => typeof f === 'function',
    );
    if (!hasFunctions || typeof one.name !== 'string') {
      throw invalid(`classes[${at}] must be ${shape}: a string, a class and two functions`);
    }
    const tag = CLASS_TAG_PREFIX + one.name;
    if (byTag.has(tag)) throw invalid(`classes has the name ${quoted(one.name)} twice`);
    byTag.set(tag, one);
  }
  return byTag;
}

function packedExactly(root: unknown, classes: ReadonlyMap<unknown, CachedClass>): unknown {
  const walk = new ExactWalk((path, reason) => new LossError(`${describeField(path)} ${reason}`));

  function pack(value: unknown): unknown {
    if (typeof value === 'object' && value !== null) return walk.enter(value, packObject);
    if (typeof value !== 'function' && typeof value !== 'symbol') return packedPrimitive(value);
    throw walk.error(`is ${describeType(value)}: return plain data`);
  }

  function packObject(value: object): unknown {
    const known = classes.get(Object.getPrototypeOf(value));
    if (known) return tagged(CLASS_TAG_PREFIX + known.name, pack(dataOf(known, value)));
    const kind = kindOf(value);
    switch (kind) {
      case 'Object':
        return packFields(value);
      case 'NullPrototype':
        return tagged(kind, packFields(value));
      case 'Array':
        return walk.items(value as unknown[], pack);
      case 'Buffer':
      case 'Uint8Array':
        return packedBytes(value as Uint8Array);
      case 'Date':
      case 'Map':
      case 'Set':
        if (Object.keys(value).length > 0) throw walk.error(`is a ${kind} with added properties`);
        // A number is restored faster than a date's text. JSON writes an invalid time as null.
        if (kind === 'Date') return tagged(kind, (value as Date).getTime());
        return tagged(kind, walk.items([...(value as Set<unknown>)], pack));
      case 'Instance': {
        const advice = 'then' in value ? 'await it' : 'return plain data, or add it to classes';
        throw walk.error(`is ${describeType(value)}: ${advice}`);
      }
    }
  }

  function packFields(value: object): object {
    const entries = walk.entries(value, pack);
    return Object.hasOwn(value, TAG) ? tagged('Object', entries) : Object.fromEntries(entries);
  }

  function dataOf(known: CachedClass, instance: object): unknown {
    try {
      return known.encode(instance);
    } catch (cause) {
      // The cause's message may quote the value, so this error's message does not include it.
      const error = walk.error(`made the encode function of ${quoted(known.name)} throw`);
      throw Object.assign(error, { cause });
    }
  }

  return pack(root);
}
