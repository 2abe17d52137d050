/** The parts of Lua 5.1's C API and of the Emscripten runtime that the engine uses. */

/** A pointer to a `lua_State`. Each coroutine has its own. */
export type State = number;
/** A `lua_CFunction`, which returns the number of its results. */
export type LuaFunction = (L: State) => number;

export const REGISTRY = -10000;
export const GLOBALS = -10002;

export const LuaType = {
  NONE: -1,
  NIL: 0,
  BOOLEAN: 1,
  LIGHT_USERDATA: 2,
  NUMBER: 3,
  STRING: 4,
  TABLE: 5,
  FUNCTION: 6,
} as const;

export interface LuaApi {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number };
  readonly __indirect_function_table: {
    get(index: number): (first: number, second?: number) => number;
    set(index: number, value: unknown): void;
    grow(count: number): number;
  };
  __wasm_call_ctors(): void;
  emscripten_stack_init(): void;
  emscripten_stack_get_base(): number;
  emscripten_stack_get_end(): number;
  stackSave(): number;
  stackRestore(pointer: number): void;
  setThrew(threw: number, value: number): void;
  malloc(bytes: number): number;
  free(pointer: number): void;

  luaL_newstate(): State;
  luaopen_base(L: State): number;
  luaopen_math(L: State): number;
  luaopen_string(L: State): number;
  luaopen_table(L: State): number;

  lua_gettop(L: State): number;
  lua_settop(L: State, index: number): void;
  lua_checkstack(L: State, slots: number): number;
  lua_insert(L: State, index: number): void;
  lua_replace(L: State, index: number): void;
  lua_pushvalue(L: State, index: number): void;

  lua_type(L: State, index: number): number;
  lua_typename(L: State, type: number): number;
  lua_isnumber(L: State, index: number): number;
  lua_isstring(L: State, index: number): number;
  lua_toboolean(L: State, index: number): number;
  lua_tonumber(L: State, index: number): number;
  lua_tolstring(L: State, index: number, lengthPointer: number): number;
  lua_tocfunction(L: State, index: number): number;
  lua_topointer(L: State, index: number): number;

  lua_pushnil(L: State): void;
  lua_pushboolean(L: State, value: number): void;
  lua_pushnumber(L: State, value: number): void;
  lua_pushlstring(L: State, pointer: number, length: number): void;
  lua_pushlightuserdata(L: State, pointer: number): void;
  lua_pushcclosure(L: State, pointer: number, upvalues: number): void;

  lua_createtable(L: State, items: number, fields: number): void;
  lua_rawget(L: State, index: number): void;
  lua_rawgeti(L: State, index: number, key: number): void;
  lua_rawset(L: State, index: number): void;
  lua_rawseti(L: State, index: number, key: number): void;
  lua_next(L: State, index: number): number;
  lua_getmetatable(L: State, index: number): number;
  lua_setmetatable(L: State, index: number): number;

  lua_pcall(L: State, args: number, results: number, handler: number): number;
  lua_error(L: State): never;
  lua_concat(L: State, count: number): void;
  lua_gc(L: State, what: number, data: number): number;
  lua_getstack(L: State, level: number, record: number): number;
  lua_getinfo(L: State, what: number, record: number): number;

  luaL_loadbuffer(L: State, pointer: number, length: number, name: number): number;
  luaL_ref(L: State, index: number): number;
  luaL_unref(L: State, index: number, reference: number): void;
  luaL_where(L: State, level: number): void;
  luaL_argerror(L: State, index: number, message: number): never;
  luaL_checktype(L: State, index: number, type: number): void;
  luaL_checklstring(L: State, index: number, lengthPointer: number): number;
  luaL_checknumber(L: State, index: number): number;
  luaL_checkinteger(L: State, index: number): number;
  luaL_optinteger(L: State, index: number, fallback: number): number;
}
