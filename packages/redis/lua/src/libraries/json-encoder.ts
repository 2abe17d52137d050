/** `cjson.encode`. Strings are bytes, and pass through without a check of their encoding. */
import { type Bytes, writeBinary } from '@cashe/codec';
import { formatNumber } from '../numbers.js';
import type { JsonSettings } from '../script-run.js';
import { LuaType, type State } from '../wasm/api.js';
import type { Lua } from '../wasm/lua.js';
import { ByteSink } from './byte-sink.js';
import { arrayShape, isMarkedArray } from './table-shape.js';

const STEPS_PER_VALUE = 2;
const STEPS_PER_KEY = 2;
/** As in Redis, a table with a greater key, such as a time in ms, is an object. */
const INDEX_MAX = 2 ** 31 - 1;
/** A string is escaped in chunks of this size, so that the room for the worst case stays small. */
const CHUNK_BYTES = 1024;
const ESCAPE_BYTES_MAX = 6;
const BYTES_PER_STEP = 32;
const [QUOTE, COMMA, COLON] = [0x22, 0x2c, 0x3a];

/** By byte: the escapes of control characters, the quote, the slash, the backslash and DEL. */
const escapes: readonly (Bytes | undefined)[] = Array.from({ length: 256 }, (_, code) => {
  if (code === 0x2f) return '\\/';
  if (code === 0x7f) return '\\u007f';
  const quoted = JSON.stringify(String.fromCharCode(code)).slice(1, -1);
  return quoted.length > 1 ? quoted : undefined;
});

export class JsonEncoder {
  readonly #lua: Lua;
  readonly #L: State;
  readonly #settings: Readonly<JsonSettings>;
  readonly #json: ByteSink;

  constructor(lua: Lua, L: State, settings: Readonly<JsonSettings>) {
    this.#lua = lua;
    this.#L = L;
    this.#settings = settings;
    this.#json = new ByteSink(lua.memoryBytesMax);
  }

  /** Encodes the value on top of the stack, and leaves it there. */
  encode(): Uint8Array {
    this.#value(0);
    return this.#json.written;
  }

  #value(depth: number): void {
    const { api } = this.#lua;
    const L = this.#L;
    this.#lua.charge(STEPS_PER_VALUE);
    const type = api.lua_type(L, -1);
    if (type === LuaType.STRING) this.#string(-1);
    else if (type === LuaType.NUMBER) this.#json.text(this.#number(-1));
    else if (type === LuaType.TABLE) this.#table(depth + 1);
    else if (type === LuaType.BOOLEAN) this.#json.text(String(api.lua_toboolean(L, -1) !== 0));
    else if (type === LuaType.NIL || type === LuaType.LIGHT_USERDATA) this.#json.text('null');
    else this.#fail(-1, 'type not supported');
  }

  #string(index: number): void {
    const lua = this.#lua;
    const json = this.#json;
    let at = lua.locate(this.#L, index);
    const end = at + lua.locatedLength;
    const { memory } = lua;
    json.byte(QUOTE);
    while (at < end) {
      const count = Math.min(end - at, CHUNK_BYTES);
      const bytes = json.room(count * ESCAPE_BYTES_MAX);
      let { length } = json;
      for (const chunkEnd = at + count; at < chunkEnd; at++) {
        const code = memory[at]!;
        const escaped = escapes[code];
        if (escaped === undefined) bytes[length++] = code;
        else length = writeBinary(escaped, bytes, length);
      }
      lua.charge((length - json.length) / BYTES_PER_STEP);
      json.length = length;
    }
    json.byte(QUOTE);
  }

  #number(index: number): Bytes {
    const value = this.#lua.api.lua_tonumber(this.#L, index);
    const { encodesInvalidNumbers, precision } = this.#settings;
    if (!Number.isFinite(value) && encodesInvalidNumbers !== true) {
      return encodesInvalidNumbers || this.#fail(index, 'must not be NaN or Inf');
    }
    this.#lua.charge(1);
    return formatNumber(this.#lua, value, precision);
  }

  #table(depth: number): void {
    const lua = this.#lua;
    const { convertsSparse, sparseRatio, sparseSafe, encodeDepthMax } = this.#settings;
    if (depth > encodeDepthMax) {
      lua.raise(this.#L, `Cannot serialise, excessive nesting (${depth})`);
    }
    lua.reserve(this.#L, 4);
    const shape = arrayShape(lua, this.#L);
    if (shape?.count === 0 && isMarkedArray(lua, this.#L)) this.#array(0, depth);
    else if (shape === undefined || shape.count === 0 || shape.last > INDEX_MAX)
      this.#object(depth);
    else if (sparseRatio === 0 || shape.last <= Math.max(shape.count * sparseRatio, sparseSafe)) {
      this.#array(shape.last, depth);
    } else if (convertsSparse) this.#object(depth);
    else this.#fail(-1, 'excessively sparse array');
  }

  #array(length: number, depth: number): void {
    this.#json.text('[');
    for (let key = 1; key <= length; key++) {
      if (key > 1) this.#json.byte(COMMA);
      this.#lua.api.lua_rawgeti(this.#L, -1, key);
      this.#value(depth);
      this.#lua.pop(this.#L);
    }
    this.#json.text(']');
  }

  #object(depth: number): void {
    const { api } = this.#lua;
    const L = this.#L;
    const json = this.#json;
    json.text('{');
    const start = json.length;
    for (api.lua_pushnil(L); api.lua_next(L, -2) !== 0; this.#lua.pop(L)) {
      const type = api.lua_type(L, -2);
      this.#lua.charge(STEPS_PER_KEY);
      if (json.length > start) json.byte(COMMA);
      if (type === LuaType.STRING) this.#string(-2);
      else if (type === LuaType.NUMBER) json.text(`"${this.#number(-2)}"`);
      else this.#fail(-2, 'table key must be a number or string');
      json.byte(COLON);
      this.#value(depth);
    }
    json.text('}');
  }

  #fail(index: number, reason: string): never {
    const type = this.#lua.typeName(this.#L, index);
    return this.#lua.raise(this.#L, `Cannot serialise ${type}: ${reason}`);
  }
}
