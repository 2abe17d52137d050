/** Decides whether a Lua table is an array, for the JSON and MessagePack encoders. */
import { LuaType, type State } from '../wasm/api.js';
import type { Lua } from '../wasm/lua.js';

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

/** As in Redis, this field of a metatable makes `cjson` encode its table as an array. */
const ARRAY_MARK = '__is_cjson_array';

/** Marks the table on top of the stack. Needs three free stack slots. */
export function markArray(lua: Lua, L: State): void {
  lua.charge(3);
  lua.api.lua_createtable(L, 0, 1);
  lua.api.lua_pushboolean(L, 1);
  lua.setField(L, ARRAY_MARK);
  lua.api.lua_setmetatable(L, -2);
}

/** Whether the table on top of the stack is marked. Needs two free stack slots. */
export function isMarkedArray(lua: Lua, L: State): boolean {
  const { api } = lua;
  if (api.lua_getmetatable(L, -1) === 0) return false;
  lua.pushField(L, api.lua_gettop(L), ARRAY_MARK);
  const isMarked = api.lua_toboolean(L, -1) !== 0;
  lua.pop(L, 2);
  return isMarked;
}
