/** The `struct` library, with the sizes and the byte order of a 64-bit little-endian machine. */
import type { Bytes } from '@cashe/codec';
import { toInt64 } from '../numbers.js';
import type { State } from '../wasm/api.js';
import type { Lua } from '../wasm/lua.js';
import { decodeFloat, decodeInteger, encodeFloat, encodeInteger } from './binary-numbers.js';

const INTEGER_BYTES_MAX = 32;
const NUMBER_MAX = 2 ** 31 - 1;
const STEPS_PER_FIELD = 6;
const fixedSizes: Readonly<Record<string, number>> = {
  b: 1,
  B: 1,
  h: 2,
  H: 2,
  l: 8,
  L: 8,
  T: 8,
  f: 4,
  d: 8,
  x: 1,
  s: 0,
};

/** Iterates over the fields of the format string, which is the first argument. */
class Format {
  option = '';
  size = 0;
  readonly #lua: Lua;
  readonly #L: State;
  readonly #text: Bytes;
  #at = 0;
  #isLittleEndian = true;
  #alignment = 1;

  constructor(lua: Lua, L: State) {
    this.#lua = lua;
    this.#L = L;
    this.#text = lua.checkString(L, 1).split('\0', 1)[0]!;
    lua.charge(this.#text.length / 2);
  }

  /** Moves to the next field. Returns false at the end. */
  next(): boolean {
    while (this.#at < this.#text.length) {
      const option = this.#text[this.#at++]!;
      const size = this.#sizeOf(option);
      if (size === undefined) this.#applyModifier(option);
      else {
        this.#lua.charge(STEPS_PER_FIELD + (option === 'c' ? 0 : size / 2));
        this.option = option;
        this.size = size;
        return true;
      }
    }
    return false;
  }

  /** The padding that aligns the field if the previous one ends at the offset. */
  padding(offset: number): number {
    if (this.size === 0 || this.option === 'c') return 0;
    const unit = Math.min(this.size, this.#alignment);
    return (unit - (offset & (unit - 1))) & (unit - 1);
  }

  /** Converts between big-endian and the format's byte order. */
  ordered(bytes: Bytes): Bytes {
    if (!this.#isLittleEndian) return bytes;
    let reversed = '';
    for (let at = bytes.length - 1; at >= 0; at--) reversed += bytes[at];
    return reversed;
  }

  #sizeOf(option: string): number | undefined {
    if (option === 'c') return this.#number(1);
    if (option !== 'i' && option !== 'I') return fixedSizes[option];
    const size = this.#number(4);
    if (size <= INTEGER_BYTES_MAX) return size;
    const message = `integral size ${size} is larger than limit of ${INTEGER_BYTES_MAX}`;
    return this.#lua.raise(this.#L, message);
  }

  #applyModifier(option: string): void {
    if (option === '<' || option === '>') this.#isLittleEndian = option === '<';
    else if (option === '!') {
      const alignment = this.#number(8);
      if (alignment === 0 || (alignment & (alignment - 1)) !== 0) {
        this.#lua.raise(this.#L, `alignment ${alignment} is not a power of 2`);
      }
      this.#alignment = alignment;
    } else if (option !== ' ') {
      this.#lua.raiseArgument(this.#L, 1, `invalid format option '${option}'`);
    }
  }

  #number(fallback: number): number {
    const start = this.#at;
    while (this.#text[this.#at]! >= '0' && this.#text[this.#at]! <= '9') this.#at++;
    const value = this.#at === start ? fallback : Number(this.#text.slice(start, this.#at));
    return value <= NUMBER_MAX ? value : this.#lua.raise(this.#L, 'integral size overflow');
  }
}

function pack(lua: Lua, L: State): number {
  let packed = '';
  let argument = 1;
  // Push a nil, so that the error for a missing argument says "got nil", as in Redis.
  lua.api.lua_pushnil(L);
  for (const format = new Format(lua, L); format.next(); ) {
    packed += '\0'.repeat(format.padding(packed.length));
    packed += format.option === 'x' ? '\0' : packField(lua, L, format, ++argument);
  }
  lua.pushString(L, packed);
  return 1;
}

function packField(lua: Lua, L: State, format: Format, argument: number): Bytes {
  const { option, size } = format;
  if (option === 's') return `${lua.checkString(L, argument)}\0`;
  if (option === 'c') {
    const text = lua.checkString(L, argument);
    // `argument + 1` is off by one on purpose, to match Redis's error message.
    if (text.length < size) lua.raiseArgument(L, argument + 1, 'string too short');
    return size === 0 ? text : text.slice(0, size);
  }
  const value = lua.api.luaL_checknumber(L, argument);
  if (option === 'f' || option === 'd') return format.ordered(encodeFloat(value, size));
  const isLargeUnsigned = value >= 2 ** 63 && value < 2 ** 64;
  return format.ordered(encodeInteger(isLargeUnsigned ? BigInt(value) : toInt64(value), size));
}

function unpack(lua: Lua, L: State): number {
  const { api } = lua;
  const format = new Format(lua, L);
  const data = lua.checkString(L, 2);
  let at = api.luaL_optinteger(L, 3, 1) - 1;
  if (at < 0) lua.raiseArgument(L, 3, 'offset must be 1 or greater');
  const base = api.lua_gettop(L);
  const take = (size: number): Bytes => {
    if (!(size >= 0 && at + size <= data.length)) lua.raiseArgument(L, 2, 'data string too short');
    at += size;
    return data.slice(at - size, at);
  };
  take(0); // Checks the offset.
  while (format.next()) {
    const { option, size } = format;
    at += format.padding(at);
    const bytes = take(size);
    lua.reserve(L, 4);
    if (option === 's') {
      const end = data.indexOf('\0', at);
      if (end < 0) lua.raise(L, 'unfinished string in data');
      lua.pushString(L, take(end + 1 - at).slice(0, -1));
    } else if (option === 'c') lua.pushString(L, size > 0 ? bytes : take(popSize(lua, L, base)));
    else if (option === 'f' || option === 'd') {
      api.lua_pushnumber(L, decodeFloat(format.ordered(bytes)));
    } else if (option !== 'x') {
      api.lua_pushnumber(L, decodeInteger(format.ordered(bytes), option >= 'a'));
    }
  }
  api.lua_pushnumber(L, at + 1);
  return api.lua_gettop(L) - base;
}

/** Pops the previously unpacked value, which gives the length of a `c0` (string) field. */
function popSize(lua: Lua, L: State, base: number): number {
  if (lua.api.lua_gettop(L) === base || lua.api.lua_isnumber(L, -1) === 0) {
    lua.raise(L, "format 'c0' needs a previous size");
  }
  const size = Math.trunc(lua.api.lua_tonumber(L, -1));
  lua.pop(L);
  return size;
}

function sizeOf(lua: Lua, L: State): number {
  let size = 0;
  for (const format = new Format(lua, L); format.next(); ) {
    if (format.option === 's' || (format.option === 'c' && format.size === 0)) {
      lua.raiseArgument(L, 1, `option '${format.option === 's' ? 's' : 'c0'}' has no fixed size`);
    }
    size += format.padding(size) + format.size;
  }
  lua.api.lua_pushnumber(L, size);
  return 1;
}

export function pushStructLibrary(lua: Lua): void {
  lua.api.lua_createtable(lua.state, 0, 0);
  lua.setFields(lua.state, {
    pack: (L) => pack(lua, L),
    unpack: (L) => unpack(lua, L),
    size: (L) => sizeOf(lua, L),
  });
}
