/** The `cmsgpack` library. Like Redis's, it has no binary or extension types. */
import type { Bytes } from '@cashe/codec';
import { DATA_NESTING_MAX } from '../limits.js';
import { LuaType, type State } from '../wasm/api.js';
import type { Lua } from '../wasm/lua.js';
import { decodeFloat, decodeInteger, encodeFloat, encodeInteger } from './binary-numbers.js';
import { arrayShape } from './table-shape.js';

/** Tables that are nested more deeply are packed as nil, which also ends cycles. */
const PACKED_NESTING_MAX = 16;
const NIL = '\xc0';
const STEPS_PER_VALUE = 2;
const STEPS_PER_WIDE_NUMBER = 3;

/** Pops a value and encodes it. */
function encode(lua: Lua, L: State, depth: number): Bytes {
  const { api } = lua;
  const type = api.lua_type(L, -1);
  let encoded = NIL;
  lua.charge(STEPS_PER_VALUE);
  if (type === LuaType.STRING) {
    const text = lua.stringAt(L, -1);
    const { length } = text;
    const isShort = length >= 32 && length <= 0xff;
    encoded = (isShort ? tagged(0xd9, length, 1) : header(length, 32, 0xa0, 0xda)) + text;
  } else if (type === LuaType.NUMBER) encoded = encodeNumber(lua, api.lua_tonumber(L, -1));
  else if (type === LuaType.BOOLEAN) encoded = api.lua_toboolean(L, -1) === 0 ? '\xc2' : '\xc3';
  else if (type === LuaType.TABLE && depth < PACKED_NESTING_MAX) {
    encoded = encodeTable(lua, L, depth + 1);
  }
  lua.pop(L);
  return encoded;
}

function encodeTable(lua: Lua, L: State, depth: number): Bytes {
  const { api } = lua;
  lua.reserve(L, 4);
  const shape = arrayShape(lua, L);
  let items = '';
  if (shape !== undefined && shape.count === shape.last) {
    for (let key = 1; key <= shape.count; key++) {
      api.lua_rawgeti(L, -1, key);
      items += encode(lua, L, depth);
    }
    return header(shape.count, 16, 0x90, 0xdc) + items;
  }
  let count = 0;
  for (api.lua_pushnil(L); api.lua_next(L, -2) !== 0; count++) {
    api.lua_pushvalue(L, -2);
    items += encode(lua, L, depth);
    items += encode(lua, L, depth);
  }
  return header(count, 16, 0x80, 0xde) + items;
}

function encodeNumber(lua: Lua, value: number): Bytes {
  if (value !== (value | 0)) lua.charge(STEPS_PER_WIDE_NUMBER);
  if (!Number.isInteger(value) || value >= 2 ** 63 || value < -(2 ** 63)) {
    return Math.fround(value) === value
      ? `\xca${encodeFloat(value, 4)}`
      : `\xcb${encodeFloat(value, 8)}`;
  }
  if (value >= -32 && value < 128) return encodeInteger(value, 1);
  let power = 0;
  const magnitude = value < 0 ? -2 * value - 1 : value;
  while (power < 3 && magnitude >= 2 ** (8 << power)) power++;
  return tagged((value < 0 ? 0xd0 : 0xcc) + power, value, 1 << power);
}

/**
 * Encodes the header of a string, array or map. The type byte for a 32-bit length is `tag16` + 1.
 */
function header(length: number, fixedLimit: number, fixedTag: number, tag16: number): Bytes {
  if (length < fixedLimit) return String.fromCharCode(fixedTag + length);
  return length <= 0xffff ? tagged(tag16, length, 2) : tagged(tag16 + 1, length, 4);
}

function tagged(tag: number, value: number, size: number): Bytes {
  return String.fromCharCode(tag) + encodeInteger(value, size);
}

class Decoder {
  at: number;
  readonly #lua: Lua;
  readonly #L: State;
  readonly #data: Bytes;

  constructor(lua: Lua, L: State, data: Bytes, at: number) {
    this.#lua = lua;
    this.#L = L;
    this.#data = data;
    this.at = at;
  }

  /** Decodes a value and pushes it. */
  push(depth: number): void {
    const lua = this.#lua;
    const L = this.#L;
    lua.charge(STEPS_PER_VALUE);
    const tag = this.#unsigned(1);
    if (tag < 0x80 || tag >= 0xe0) lua.api.lua_pushnumber(L, tag < 0x80 ? tag : tag - 256);
    else if (tag < 0xa0) this.#pushTable(tag & 0x0f, tag < 0x90, depth);
    else if (tag < 0xc0) lua.pushString(L, this.#take(tag & 0x1f));
    else if (tag === 0xc0) lua.api.lua_pushnil(L);
    else if (tag === 0xc2 || tag === 0xc3) lua.api.lua_pushboolean(L, tag & 1);
    else if (tag >= 0xca && tag <= 0xd3) lua.api.lua_pushnumber(L, this.#number(tag));
    else if (tag >= 0xdc) this.#pushTable(this.#unsigned(2 << (tag & 1)), tag >= 0xde, depth);
    else if (tag >= 0xd9) lua.pushString(L, this.#take(this.#unsigned(1 << (tag - 0xd9))));
    else lua.raise(L, 'Bad data format in input.');
  }

  #number(tag: number): number {
    this.#lua.charge(tag <= 0xcb ? STEPS_PER_WIDE_NUMBER : 1);
    if (tag <= 0xcb) return decodeFloat(this.#take(tag === 0xca ? 4 : 8));
    // Redis also reads the unsigned 64-bit type, 0xcf, as signed.
    return decodeInteger(this.#take(1 << (tag & 3)), tag >= 0xcf);
  }

  #pushTable(count: number, isMap: boolean, depth: number): void {
    const { api } = this.#lua;
    const L = this.#L;
    if (depth >= DATA_NESTING_MAX) {
      this.#lua.raise(L, `Input is nested more than ${DATA_NESTING_MAX} levels deep.`);
    }
    this.#lua.reserve(L, 4);
    api.lua_createtable(L, 0, 0);
    for (let key = 1; key <= count; key++) {
      if (isMap) this.push(depth + 1);
      else api.lua_pushnumber(L, key);
      this.push(depth + 1);
      api.lua_rawset(L, -3);
    }
  }

  #unsigned(size: number): number {
    return decodeInteger(this.#take(size), false);
  }

  #take(size: number): Bytes {
    if (this.at + size > this.#data.length) this.#lua.raise(this.#L, 'Missing bytes in input.');
    this.at += size;
    return this.#data.slice(this.at - size, this.at);
  }
}

/** With a limit or an offset, the first result is the next offset, or -1 at the end. */
function unpack(lua: Lua, L: State, limit: number, offset: number): number {
  const { api } = lua;
  const data = lua.checkString(L, 1);
  if (offset < 0 || limit < 0) {
    // The "limit" in this message is the input's length, to match Redis's message exactly.
    lua.raise(L, `Invalid request to unpack with offset of ${offset} and limit of ${data.length}.`);
  }
  if (offset > data.length) {
    lua.raise(L, `Start offset ${offset} greater than input length ${data.length}.`);
  }
  const isAll = limit === 0 && offset === 0;
  const decoder = new Decoder(lua, L, data, offset);
  let count = 0;
  api.lua_settop(L, 0);
  for (; decoder.at < data.length && (isAll || count < limit); count++) {
    lua.reserve(L, 2);
    decoder.push(0);
  }
  if (isAll) return count;
  api.lua_pushnumber(L, decoder.at === data.length ? -1 : decoder.at);
  api.lua_insert(L, 1);
  return count + 1;
}

export function pushMessagePackLibrary(lua: Lua): void {
  const { api } = lua;
  api.lua_createtable(lua.state, 0, 0);
  lua.setFields(lua.state, {
    pack: (L) => {
      const count = api.lua_gettop(L);
      if (count === 0) lua.raiseArgument(L, 0, 'MessagePack pack needs input.');
      let packed = '';
      for (let at = 1; at <= count; at++) {
        api.lua_pushvalue(L, at);
        packed += encode(lua, L, 0);
      }
      lua.pushString(L, packed);
      return 1;
    },
    unpack: (L) => unpack(lua, L, 0, 0),
    unpack_one: (L) => unpack(lua, L, 1, api.luaL_optinteger(L, 2, 0)),
    unpack_limit: (L) => unpack(lua, L, api.luaL_checkinteger(L, 2), api.luaL_optinteger(L, 3, 0)),
    _NAME: 'cmsgpack',
    _VERSION: 'lua-cmsgpack 0.4.0',
  });
}
