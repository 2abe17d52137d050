/** `math.random` and `math.randomseed` with POSIX's `lrand48` generator, which Redis uses. */

import type { CurrentRun, ScriptRun } from '../script-run.js';
import type { LuaFunction } from '../wasm/api.js';
import type { Lua } from '../wasm/lua.js';

const RANDOM_MAX = 2 ** 31 - 1;

function seeded(seed: number): bigint {
  return (BigInt(seed >>> 0) << 16n) | 0x330en;
}

function next(run: ScriptRun): number {
  const state = run.randomState ?? seeded(run.context.random() * 2 ** 32);
  run.randomState = BigInt.asUintN(48, state * 0x5_de_ec_e6_6dn + 0xbn);
  return (Number(run.randomState >> 17n) % RANDOM_MAX) / RANDOM_MAX;
}

export function randomFunctions(lua: Lua, current: CurrentRun): Record<string, LuaFunction> {
  const { api } = lua;
  return {
    random: (L) => {
      const count = api.lua_gettop(L);
      if (count > 2) lua.raise(L, 'wrong number of arguments');
      lua.charge(1);
      let value = next(current());
      if (count > 0) {
        // As in Redis, only the low 32 bits of the bounds count.
        const low = count === 2 ? api.luaL_checknumber(L, 1) | 0 : 1;
        const high = api.luaL_checknumber(L, count) | 0;
        if (low > high) lua.raiseArgument(L, count, 'interval is empty');
        value = Math.floor(value * (high - low + 1)) + low;
      }
      api.lua_pushnumber(L, value);
      return 1;
    },
    randomseed: (L) => {
      current().randomState = seeded(api.luaL_checknumber(L, 1));
      return 0;
    },
  };
}
