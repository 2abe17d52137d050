/** `cjson.encode`. Strings are bytes, and pass through without a check of their encoding. */
import type { Bytes } from '@cashe/codec';
import { LuaType, type State } from '../lua/api.js';
import type { Lua } from '../lua/lua.js';
import { formatNumber } from '../numbers.js';
import type { JsonSettings } from '../script-run.js';
import { arrayShape } from './table-shape.js';

const STEPS_PER_VALUE = 2;
const STEPS_PER_KEY = 5;
/** As in Redis, a table with a greater key, such as a time in ms, is an object. */
const INDEX_MAX = 2 ** 31 - 1;
/** Control characters, the quote, the slash, the backslash and DEL. */
const ESCAPED = /[^ !#-.0-[\]-~\x80-\xff]/g;

function escaped(byte: string): string {
  if (byte === '/') return '\\/';
  return byte === '\x7f' ? '\\u007f' : JSON.stringify(byte).slice(1, -1);
}

export class JsonEncoder {
  readonly #lua: Lua;
  readonly #L: State;
  readonly #settings: Readonly<JsonSettings>;

  constructor(lua: Lua, L: State, settings: Readonly<JsonSettings>) {
    this.#lua = lua;
    this.#L = L;
    this.#settings = settings;
  }

  /** Encodes the value on top of the stack, and leaves it there. */
  encode(depth: number): Bytes {
    const { api } = this.#lua;
    const L = this.#L;
    this.#lua.charge(STEPS_PER_VALUE);
    switch (api.lua_type(L, -1)) {
      case LuaType.STRING:
        return this.#string(-1);
      case LuaType.NUMBER:
        return this.#number(-1);
      case LuaType.BOOLEAN:
        return api.lua_toboolean(L, -1) === 0 ? 'false' : 'true';
      case LuaType.TABLE:
        return this.#table(depth + 1);
      case LuaType.NIL:
      case LuaType.LIGHT_USERDATA:
        return 'null';
      default:
        return this.#fail(-1, 'type not supported');
    }
  }

  #string(index: number): Bytes {
    const text = this.#lua.stringAt(this.#L, index);
    let json = '"';
    let copied = 0;
    for (let at = text.search(ESCAPED); at >= 0 && at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (at % 1024 === 0) this.#lua.charge(32);
      if (code >= 0x20 && code !== 0x22 && code !== 0x2f && code !== 0x5c && code !== 0x7f)
        continue;
      this.#lua.charge(2);
      json += text.slice(copied, at) + escaped(text[at]!);
      copied = at + 1;
    }
    return `${json}${text.slice(copied)}"`;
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

  #table(depth: number): Bytes {
    const lua = this.#lua;
    const { convertsSparse, sparseRatio, sparseSafe, encodeDepthMax } = this.#settings;
    if (depth > encodeDepthMax) {
      lua.raise(this.#L, `Cannot serialise, excessive nesting (${depth})`);
    }
    lua.reserve(this.#L, 4);
    const shape = arrayShape(lua, this.#L);
    if (shape === undefined || shape.count === 0 || shape.last > INDEX_MAX)
      return this.#object(depth);
    if (sparseRatio > 0 && shape.last > Math.max(shape.count * sparseRatio, sparseSafe)) {
      return convertsSparse ? this.#object(depth) : this.#fail(-1, 'excessively sparse array');
    }
    let json = '[';
    for (let key = 1; key <= shape.last; key++) {
      lua.api.lua_rawgeti(this.#L, -1, key);
      json += (key > 1 ? ',' : '') + this.encode(depth);
      lua.pop(this.#L);
    }
    return `${json}]`;
  }

  #object(depth: number): Bytes {
    const { api } = this.#lua;
    const L = this.#L;
    let json = '';
    for (api.lua_pushnil(L); api.lua_next(L, -2) !== 0; this.#lua.pop(L)) {
      const type = api.lua_type(L, -2);
      if (type !== LuaType.STRING && type !== LuaType.NUMBER) {
        this.#fail(-2, 'table key must be a number or string');
      }
      this.#lua.charge(STEPS_PER_KEY);
      const key = type === LuaType.STRING ? this.#string(-2) : `"${this.#number(-2)}"`;
      json += `${json === '' ? '' : ','}${key}:${this.encode(depth)}`;
    }
    return `{${json}}`;
  }

  #fail(index: number, reason: string): never {
    const type = this.#lua.typeName(this.#L, index);
    return this.#lua.raise(this.#L, `Cannot serialise ${type}: ${reason}`);
  }
}
