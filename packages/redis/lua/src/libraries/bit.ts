/** The `bit` library: operations on 32-bit integers, with the interface of LuaBitOp. */
import type { LuaFunction, State } from '../wasm/api.js';
import type { Lua } from '../wasm/lua.js';

/** Adding this rounds to an integer, with ties to even, and leaves it in the double's low bits. */
const ROUNDER = 2 ** 52 + 2 ** 51;

export function pushBitLibrary(lua: Lua): void {
  const { api } = lua;
  const double = new DataView(new ArrayBuffer(8));
  const bits = (L: State, index: number): number => {
    double.setFloat64(0, api.luaL_checknumber(L, index) + ROUNDER);
    return double.getInt32(4);
  };
  const returning =
    (compute: (L: State) => number): LuaFunction =>
    (L) => {
      api.lua_pushnumber(L, compute(L) | 0);
      return 1;
    };
  const unary = (apply: (x: number) => number): LuaFunction => returning((L) => apply(bits(L, 1)));
  const shift = (apply: (x: number, count: number) => number): LuaFunction =>
    returning((L) => apply(bits(L, 1), bits(L, 2) & 31));
  const fold = (apply: (x: number, y: number) => number): LuaFunction =>
    returning((L) => {
      let result = bits(L, 1);
      const count = api.lua_gettop(L);
      lua.charge(count / 4);
      for (let at = count; at > 1; at--) result = apply(result, bits(L, at));
      return result;
    });

  api.lua_createtable(lua.state, 0, 0);
  lua.setFields(lua.state, {
    tobit: unary((x) => x),
    bnot: unary((x) => ~x),
    bswap: unary((x) => (x >>> 24) | ((x >>> 8) & 0xff00) | ((x & 0xff00) << 8) | (x << 24)),
    band: fold((x, y) => x & y),
    bor: fold((x, y) => x | y),
    bxor: fold((x, y) => x ^ y),
    lshift: shift((x, count) => x << count),
    rshift: shift((x, count) => x >>> count),
    arshift: shift((x, count) => x >> count),
    rol: shift((x, count) => (x << count) | (x >>> (32 - count))),
    ror: shift((x, count) => (x >>> count) | (x << (32 - count))),
    tohex: (L) => {
      const hex = (bits(L, 1) >>> 0).toString(16).padStart(8, '0');
      const width = api.lua_gettop(L) < 2 ? 8 : bits(L, 2);
      const digits = hex.slice(8 - Math.min(8, Math.abs(width)));
      lua.charge(2);
      lua.pushString(L, width < 0 ? digits.toUpperCase() : digits);
      return 1;
    },
  });
}
