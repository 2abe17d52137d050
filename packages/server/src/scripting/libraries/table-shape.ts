/** Decides whether a Lua table is an array, for the JSON and MessagePack encoders. */
import { LuaType, type State } from '../lua/api.js';
import type { Lua } from '../lua/lua.js';

/**
 * If all keys of the table on top of the stack are positive integers, returns their count and the
 * largest key, and otherwise undefined. Needs two free stack slots.
 */
export function arrayShape(lua: Lua, L: State): { count: number; last: number } | undefined {
  const { api } = lua;
  let count = 0;
  let last = 0;
  for (api.lua_pushnil(L); api.lua_next(L, -2) !== 0; lua.pop(L)) {
    const key = api.lua_type(L, -2) === LuaType.NUMBER ? api.lua_tonumber(L, -2) : 0;
    if (!(key >= 1 && Number.isInteger(key))) {
      lua.pop(L, 2);
      return undefined;
    }
    lua.charge(0.5);
    count++;
    last = Math.max(last, key);
  }
  return { count, last };
}
