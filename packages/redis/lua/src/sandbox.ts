/**
 * Builds the environment that all scripts share, so that none can change it. Lua 5.1 has no
 * read-only tables: scripts see empty proxies, and functions that bypass metatables are guarded.
 *
 * Scripts share one Lua state because a new one costs far more than a typical script. The sandbox
 * removes everything whose effect could outlast a script, and the known ways to corrupt Lua 5.1's
 * memory, such as loading bytecode.
 */
import type { Bytes } from '@cashe/codec';
import { pushBitLibrary } from './libraries/bit.js';
import { pushJsonLibrary } from './libraries/cjson.js';
import { pushMessagePackLibrary } from './libraries/cmsgpack.js';
import { randomFunctions } from './libraries/random.js';
import { pushRedisLibrary } from './libraries/redis.js';
import { pushStructLibrary } from './libraries/struct.js';
import { wideFormat, wideToNumber } from './libraries/wide-integers.js';
import type { ScriptLog } from './script-log.js';
import type { CurrentRun, NodeCommands } from './script-run.js';
import { GLOBALS, type LuaFunction, LuaType, type State } from './wasm/api.js';
import { processCpuMs } from './wasm/cpu-clock.js';
import type { Lua } from './wasm/lua.js';

/** The main thread keeps the real globals at this stack position. */
export const REAL_GLOBALS = 1;

const STEPS_PER_CLOCK = 5;
const READ_ONLY = 'Attempt to modify a readonly table';
/**
 * Globals that scripts must not use. The effects of `newproxy` (finalizers) and `setfenv` (changes
 * to cached functions) would outlast the script.
 */
const removedGlobals = ['dofile', 'loadfile', 'print', 'newproxy', 'getfenv', 'setfenv'];
const lastingGcOptions = /^(stop|restart|setpause|setstepmul)(\0|$)/;

export function buildSandbox(
  lua: Lua,
  current: CurrentRun,
  log: ScriptLog,
  nodeCommands: NodeCommands,
): void {
  const { api, state: L } = lua;
  api.luaopen_base(L);
  api.luaopen_table(L);
  api.luaopen_string(L);
  api.luaopen_math(L);
  api.lua_settop(L, 0);
  api.lua_pushvalue(L, GLOBALS);
  for (const name of removedGlobals) {
    api.lua_pushnil(L);
    lua.setField(L, name);
  }
  const proxies = new Proxies(lua);
  guardBaseFunctions(lua, proxies);
  lua.setFields(L, loaders(lua));

  const standard = (name: string): number => lua.pushField(L, REAL_GLOBALS, name);
  const libraries: Record<string, () => void> = {
    coroutine: () => standard('coroutine'),
    string: () => {
      standard('string');
      guard(lua, 'format', (format) => wideFormat(lua, format));
    },
    table: () => {
      standard('table');
      // Read-only tables are empty proxies, and only `insert` can modify an empty table.
      guard(lua, 'insert', (insert) => proxies.rejecting(insert));
    },
    math: () => {
      standard('math');
      lua.setFields(L, randomFunctions(lua, current));
    },
    os: () => {
      api.lua_createtable(L, 0, 1);
      lua.setFields(L, {
        clock: (thread) => {
          lua.charge(STEPS_PER_CLOCK);
          api.lua_pushnumber(thread, processCpuMs() / 1000);
          return 1;
        },
      });
    },
    redis: () => pushRedisLibrary(lua, current, log, nodeCommands),
    cjson: () => pushJsonLibrary(lua, current),
    cmsgpack: () => pushMessagePackLibrary(lua),
    struct: () => pushStructLibrary(lua),
    bit: () => pushBitLibrary(lua),
  };
  for (const [name, push] of Object.entries(libraries)) {
    push();
    proxies.wrap();
    lua.setField(L, name);
  }
  // Valkey's name for the same table.
  standard('redis');
  lua.setField(L, 'server');
  hideStringMetatable(lua, proxies);

  api.lua_createtable(L, 0, 1);
  lua.setFields(L, {
    __index: (thread) => {
      const name = lua.checkString(thread, 2);
      return lua.raise(thread, `Script attempted to access nonexistent global variable '${name}'`);
    },
  });
  api.lua_setmetatable(L, REAL_GLOBALS);
  api.lua_pushvalue(L, REAL_GLOBALS);
  proxies.wrap();
  api.lua_replace(L, GLOBALS);
  api.lua_pushvalue(L, GLOBALS);
  lua.setField(L, '_G');
}

class Proxies {
  readonly #lua: Lua;
  readonly #addresses = new Set<number>();

  constructor(lua: Lua) {
    this.#lua = lua;
  }

  /** Replaces the table on top of the stack with a read-only proxy. */
  wrap(): void {
    const lua = this.#lua;
    const { api, state: L } = lua;
    api.lua_createtable(L, 0, 0);
    api.lua_createtable(L, 0, 3);
    api.lua_pushvalue(L, -3);
    lua.setField(L, '__index');
    lua.setFields(L, { __newindex: (thread) => lua.raise(thread, READ_ONLY) });
    api.lua_pushboolean(L, 0);
    lua.setField(L, '__metatable');
    api.lua_setmetatable(L, -2);
    api.lua_replace(L, -2);
    this.#addresses.add(api.lua_topointer(L, -1));
  }

  /** Returns a function like the original that rejects a proxy as its first argument. */
  rejecting(original: LuaFunction): LuaFunction {
    const lua = this.#lua;
    return (L) => {
      if (!this.#addresses.has(lua.api.lua_topointer(L, 1))) return original(L);
      lua.pushString(L, READ_ONLY);
      return lua.api.lua_error(L);
    };
  }
}

/** Replaces a C function of the table on top of the stack. */
function guard(lua: Lua, name: string, wrap: (original: LuaFunction) => LuaFunction): void {
  const { api, state: L } = lua;
  lua.pushField(L, api.lua_gettop(L), name);
  const original = api.__indirect_function_table.get(api.lua_tocfunction(L, -1));
  lua.pop(L);
  lua.setFields(L, { [name]: wrap(original) });
}

function guardBaseFunctions(lua: Lua, proxies: Proxies): void {
  const { api } = lua;
  guard(lua, 'rawset', (rawset) => proxies.rejecting(rawset));
  guard(lua, 'setmetatable', (setmetatable) => proxies.rejecting(setmetatable));
  guard(lua, 'tonumber', (toNumber) => wideToNumber(lua, toNumber));
  guard(lua, 'collectgarbage', (collect) => (L) => {
    if (!lastingGcOptions.test(lua.stringAt(L, 1))) return collect(L);
    api.lua_pushnumber(L, 0);
    return 1;
  });
  // Lua 5.1 computes the number of results in an int, and overruns its stack if that overflows.
  guard(lua, 'unpack', (unpack) => (L) => {
    api.luaL_checktype(L, 1, LuaType.TABLE);
    const first = api.luaL_optinteger(L, 2, 1);
    const isHuge = first < -(2 ** 30) && api.lua_type(L, 3) <= LuaType.NIL;
    if (isHuge || api.luaL_optinteger(L, 3, 0) - first >= 2 ** 30) {
      lua.raise(L, 'too many results to unpack');
    }
    return unpack(L);
  });
  // As in Redis, `pcall` returns the text of an error that `redis.call` raises as a table.
  guard(lua, 'pcall', (pcall) => (L) => {
    let results: number;
    lua.protectedCalls++;
    try {
      results = pcall(L);
    } finally {
      lua.protectedCalls--;
    }
    if (api.lua_toboolean(L, 1) !== 0 || api.lua_type(L, 2) !== LuaType.TABLE) return results;
    lua.pushField(L, 2, 'err');
    if (api.lua_isstring(L, -1) !== 0) api.lua_replace(L, 2);
    else lua.pop(L);
    return results;
  });
}

/** `load` and `loadstring` for source code only. */
function loaders(lua: Lua): Record<string, LuaFunction> {
  const { api } = lua;
  /** Returns nil and the message on top of the stack. */
  const failure = (L: State): number => {
    api.lua_pushnil(L);
    api.lua_insert(L, -2);
    return 2;
  };
  const compile = (L: State, source: Bytes, defaultName: Bytes): number => {
    const name = api.lua_type(L, 2) <= LuaType.NIL ? defaultName : lua.checkString(L, 2);
    return lua.compile(L, source, name) ? 1 : failure(L);
  };
  return {
    loadstring: (L) => {
      const source = lua.checkString(L, 1);
      return compile(L, source, source);
    },
    // The source is read first, because Lua's parser is not safe against a reader that runs the GC.
    load: (L) => {
      api.luaL_checktype(L, 1, LuaType.FUNCTION);
      api.lua_settop(L, 2);
      for (let source = ''; ; lua.pop(L)) {
        lua.charge(2);
        api.lua_pushvalue(L, 1);
        if (api.lua_pcall(L, 0, 1, 0) !== 0) return failure(L);
        if (api.lua_type(L, -1) !== LuaType.NIL && api.lua_isstring(L, -1) === 0) {
          lua.pushString(L, 'reader function must return a string');
          return failure(L);
        }
        const chunk = lua.stringAt(L, -1);
        if (chunk === '') return compile(L, source, '=(load)');
        source += chunk;
      }
    },
  };
}

/** Makes `getmetatable('')` return a read-only stand-in. */
function hideStringMetatable(lua: Lua, proxies: Proxies): void {
  const { api, state: L } = lua;
  lua.pushString(L, '');
  api.lua_getmetatable(L, -1);
  api.lua_createtable(L, 0, 1);
  lua.pushField(L, REAL_GLOBALS, 'string');
  lua.setField(L, '__index');
  proxies.wrap();
  lua.setField(L, '__metatable');
  lua.pop(L, 2);
}
