/**
 * C's `long` has 32 bits in WebAssembly. These wrappers give `string.format` and `tonumber` the 64
 * bits that they have in Redis, without which `%d` would garble a timestamp in ms.
 */
import type { Bytes } from '@cashe/codec';
import { toInt64 } from '../numbers.js';
import { type LuaFunction, LuaType } from '../wasm/api.js';
import type { Lua } from '../wasm/lua.js';

const DIRECTIVE = /%([-+ #0]{0,5})(\d{0,2})(?:\.(\d{0,2}))?(.)/gs;
const radixes: Readonly<Record<string, number>> = { d: 10, i: 10, u: 10, o: 8, x: 16, X: 16 };
const STEPS_PER_WIDE_INTEGER = 8;
const UINT64_MAX = 2n ** 64n - 1n;

/**
 * Wraps `string.format`. Integer arguments that are negative or exceed 31 bits are formatted in
 * JavaScript, and passed to the original function as strings.
 */
export function wideFormat(lua: Lua, format: LuaFunction): LuaFunction {
  const { api } = lua;
  return (L) => {
    const template = lua.checkString(L, 1);
    lua.charge(4);
    let argument = 1;
    const widen = (directive: string, flags: string, width: string, ...rest: string[]): string => {
      const [precision, conversion = ''] = rest;
      lua.charge(2);
      if (directive === '%%') return directive;
      argument++;
      if (radixes[conversion] === undefined || argument > api.lua_gettop(L)) return directive;
      const value = Math.trunc(api.lua_tonumber(L, argument));
      if (value >= 0 && value < 2 ** 31) return directive;
      lua.charge(STEPS_PER_WIDE_INTEGER);
      lua.pushString(L, formatInteger(value, flags, Number(width), precision, conversion));
      api.lua_replace(L, argument);
      return '%s';
    };
    const widened = template.replace(DIRECTIVE, widen);
    if (widened !== template) {
      lua.pushString(L, widened);
      api.lua_replace(L, 1);
    }
    return format(L);
  };
}

function formatInteger(
  value: number,
  flags: string,
  width: number,
  precision: string | undefined,
  conversion: string,
): Bytes {
  const isSigned = conversion === 'd' || conversion === 'i';
  const isLargeUnsigned = !isSigned && value >= 2 ** 63 && value < 2 ** 64;
  const whole = BigInt(isLargeUnsigned ? value : toInt64(value));
  const magnitude = isSigned && whole < 0n ? -whole : BigInt.asUintN(64, whole);
  const radix = radixes[conversion];
  let prefix = '';
  if (isSigned) prefix = whole < 0n ? '-' : (['+', ' '].find((sign) => flags.includes(sign)) ?? '');
  else if (flags.includes('#') && radix === 16) prefix = '0x';
  const needsZero = flags.includes('#') && radix === 8;
  const digits = (needsZero ? '0' : '') + magnitude.toString(radix);
  const isZeroPadded = precision === undefined && flags.includes('0') && !flags.includes('-');
  const digitCount = isZeroPadded ? width - prefix.length : Number(precision ?? 0);
  const text = prefix + digits.padStart(digitCount, '0');
  const padded = flags.includes('-') ? text.padEnd(width) : text.padStart(width);
  return conversion === 'X' ? padded.toUpperCase() : padded;
}

/** Lets `tonumber` validate a numeral with a base, and then computes it as `strtoul` would. */
export function wideToNumber(lua: Lua, toNumber: LuaFunction): LuaFunction {
  const { api } = lua;
  return (L) => {
    const base = api.luaL_optinteger(L, 2, 10);
    const results = toNumber(L);
    if (base === 10 || api.lua_type(L, -1) !== LuaType.NUMBER) return results;
    const numeral = lua.stringAt(L, 1).split('\0', 1)[0]!.trim();
    lua.charge(STEPS_PER_WIDE_INTEGER + numeral.length);
    let value = 0n;
    for (const digit of numeral.replace(base === 16 ? /^[+-]?(0x)?/i : /^[+-]/, '')) {
      if (value <= UINT64_MAX) value = value * BigInt(base) + BigInt(Number.parseInt(digit, base));
    }
    const signed = numeral.startsWith('-') ? BigInt.asUintN(64, -value) : value;
    api.lua_pushnumber(L, Number(value > UINT64_MAX ? UINT64_MAX : signed));
    return 1;
  };
}
