/** The `cjson` library. Its settings last until the script ends. */
import { DATA_NESTING_MAX } from '../limits.js';
import type { CurrentRun, JsonSettings } from '../script-run.js';
import { type LuaFunction, LuaType, type State } from '../wasm/api.js';
import type { Lua } from '../wasm/lua.js';
import { JsonDecoder } from './json-decoder.js';
import { JsonEncoder } from './json-encoder.js';

const INTEGER_MAX = 2 ** 31 - 1;
const defaults: Readonly<JsonSettings> = {
  convertsSparse: false,
  sparseRatio: 2,
  sparseSafe: 10,
  encodeDepthMax: DATA_NESTING_MAX,
  decodeDepthMax: DATA_NESTING_MAX,
  precision: 14,
  keepsBuffer: true,
  encodesInvalidNumbers: false,
  decodesInvalidNumbers: true,
  marksArrays: false,
};

/** Reads the new value of a setting from an argument. */
type Parser = (L: State, index: number) => number | boolean | 'null';

export function pushJsonLibrary(lua: Lua, current: CurrentRun): void {
  const { api } = lua;
  const checkOneArgument = (L: State): void => {
    if (api.lua_gettop(L) !== 1) lua.raiseArgument(L, 1, 'expected 1 argument');
  };
  api.lua_createtable(lua.state, 0, 0);
  lua.setFields(lua.state, {
    encode: (L) => {
      checkOneArgument(L);
      lua.pushBytes(L, new JsonEncoder(lua, L, current().json ?? defaults).encode());
      return 1;
    },
    decode: (L) => {
      checkOneArgument(L);
      new JsonDecoder(lua, L, current().json ?? defaults).decode();
      return 1;
    },
    ...settingFunctions(lua, current),
    _NAME: 'cjson',
    _VERSION: '2.1.0',
  });
  api.lua_pushlightuserdata(lua.state, 0);
  lua.setField(lua.state, 'null');
}

function settingFunctions(lua: Lua, current: CurrentRun): Record<string, LuaFunction> {
  const { api } = lua;
  const integer =
    (min: number, max: number): Parser =>
    (L, index) => {
      const value = api.luaL_checkinteger(L, index);
      if (value >= min && value <= max) return value;
      return lua.raiseArgument(L, 1, `expected integer between ${min} and ${max}`);
    };
  const flag: Parser = (L, index) => {
    if (api.lua_type(L, index) === LuaType.BOOLEAN) return api.lua_toboolean(L, index) !== 0;
    const word = lua.checkString(L, index);
    if (word === 'on' || word === 'off') return word === 'on';
    return lua.raiseArgument(L, index, `invalid option '${word}'`);
  };
  const flagOrNull: Parser = (L, index) =>
    lua.stringAt(L, index) === 'null' ? 'null' : flag(L, index);
  /**
   * Builds a Lua function such as `cjson.encode_max_depth`. Each non-nil argument changes one
   * setting, and the function returns the current values of its settings.
   */
  const accessor = (parsers: Partial<Record<keyof JsonSettings, Parser>>): LuaFunction => {
    const entries = Object.entries(parsers) as [keyof JsonSettings, Parser][];
    return (L) => {
      const count = entries.length;
      if (api.lua_gettop(L) > count) lua.raiseArgument(L, count + 1, 'found too many arguments');
      api.lua_settop(L, count);
      lua.charge(2 * count);
      const run = current();
      run.json ??= { ...defaults };
      for (const [at, [name, parse]] of entries.entries()) {
        if (api.lua_type(L, at + 1) !== LuaType.NIL) {
          Object.assign(run.json, { [name]: parse(L, at + 1) });
        }
        const value = run.json[name];
        if (typeof value === 'number') api.lua_pushnumber(L, value);
        else if (value === 'null') lua.pushString(L, value);
        else api.lua_pushboolean(L, Number(value));
      }
      return count;
    };
  };
  return {
    encode_sparse_array: accessor({
      convertsSparse: flag,
      sparseRatio: integer(0, INTEGER_MAX),
      sparseSafe: integer(0, INTEGER_MAX),
    }),
    encode_max_depth: accessor({ encodeDepthMax: integer(1, INTEGER_MAX) }),
    decode_max_depth: accessor({ decodeDepthMax: integer(1, INTEGER_MAX) }),
    encode_number_precision: accessor({ precision: integer(1, 14) }),
    encode_keep_buffer: accessor({ keepsBuffer: flag }),
    encode_invalid_numbers: accessor({ encodesInvalidNumbers: flagOrNull }),
    decode_array_with_array_mt: accessor({ marksArrays: flag }),
    decode_invalid_numbers: accessor({ decodesInvalidNumbers: flag }),
  };
}
