/** `redis.register_function`, with which a library names its functions while it is loaded. */
import type { Bytes } from '@cashe/codec';
import { pushTagged } from '../replies.js';
import type { CurrentRun, Registration } from '../script-run.js';
import { SCRIPT_FLAGS } from '../shebang.js';
import { type LuaFunction, LuaType, REGISTRY, type State } from '../wasm/api.js';
import type { Lua } from '../wasm/lua.js';

const SUBJECT = 'redis.register_function';
const NAME = /^\w+$/;
const BAD_NAME =
  'Library names can only contain letters, numbers, or underscores(_) and must be at least one ' +
  'character long';
const STEPS_PER_REGISTRATION = 20;

export function registerFunction(lua: Lua, current: CurrentRun): LuaFunction {
  return (L) => {
    const { registered } = current();
    if (registered === undefined) {
      return fail(lua, L, `${SUBJECT} can only be called on FUNCTION LOAD command`);
    }
    lua.charge(STEPS_PER_REGISTRATION);
    const count = lua.api.lua_gettop(L);
    if (count < 1 || count > 2) fail(lua, L, `wrong number of arguments to ${SUBJECT}`);
    const declared = count === 1 ? readNamed(lua, L) : readPositional(lua, L);
    if (!NAME.test(declared.name)) fail(lua, L, BAD_NAME);
    const key = declared.name.toLowerCase();
    if (registered.has(key)) fail(lua, L, 'Function already exists in the library');
    registered.set(key, { ...declared, reference: lua.api.luaL_ref(L, REGISTRY) });
    return 0;
  };
}

function fail(lua: Lua, L: State, message: Bytes): never {
  pushTagged(lua, L, 'err', `ERR ${message}`);
  return lua.api.lua_error(L);
}

type Declared = Omit<Registration, 'reference'>;

/** Reads `name, callback`, and leaves the callback on top of the stack. */
function readPositional(lua: Lua, L: State): Declared {
  const { api } = lua;
  if (api.lua_isstring(L, 1) === 0) fail(lua, L, `first argument to ${SUBJECT} must be a string`);
  if (api.lua_type(L, 2) !== LuaType.FUNCTION) {
    fail(lua, L, `second argument to ${SUBJECT} must be a function`);
  }
  return { name: lua.stringAt(L, 1), description: undefined, flags: [] };
}

/** Reads a table of named arguments, and leaves the callback on top of the stack. */
function readNamed(lua: Lua, L: State): Declared {
  const { api } = lua;
  if (api.lua_type(L, 1) !== LuaType.TABLE) {
    const only = 'is only applicable to Lua table (representing named arguments).';
    fail(lua, L, `calling ${SUBJECT} with a single argument ${only}`);
  }
  const expect = (fits: boolean, argument: string, type: string): void => {
    if (!fits) fail(lua, L, `${argument} argument given to ${SUBJECT} must be a ${type}`);
  };
  const [callback, key, value] = [2, 3, 4];
  const texts: { function_name?: Bytes; description?: Bytes } = {};
  let flags: Bytes[] = [];
  api.lua_settop(L, callback);
  for (api.lua_pushnil(L); api.lua_next(L, 1) !== 0; api.lua_settop(L, key)) {
    lua.charge(1);
    const isNamed = api.lua_type(L, key) === LuaType.STRING;
    const argument = isNamed ? lua.stringAt(L, key).toLowerCase() : '';
    if (argument === 'function_name' || argument === 'description') {
      expect(api.lua_isstring(L, value) !== 0, argument, 'string');
      texts[argument] = lua.stringAt(L, value);
    } else if (argument === 'callback') {
      expect(api.lua_type(L, value) === LuaType.FUNCTION, argument, 'function');
      api.lua_replace(L, callback);
    } else if (argument === 'flags') {
      flags = readFlags(lua, L, value);
    } else fail(lua, L, `unknown argument given to ${SUBJECT}`);
  }
  const { function_name: name, description } = texts;
  if (name === undefined) return fail(lua, L, `${SUBJECT} must get a function name argument`);
  if (api.lua_type(L, callback) === LuaType.NIL) {
    fail(lua, L, `${SUBJECT} must get a callback argument`);
  }
  return { name, description, flags };
}

function readFlags(lua: Lua, L: State, table: number): Bytes[] {
  if (lua.api.lua_type(L, table) !== LuaType.TABLE) {
    fail(lua, L, `flags argument to ${SUBJECT} must be a table representing function flags`);
  }
  const given = new Set<Bytes>();
  for (let index = 1; ; index++, lua.pop(L)) {
    lua.charge(1);
    lua.api.lua_rawgeti(L, table, index);
    if (lua.api.lua_type(L, -1) === LuaType.NIL) break;
    const flag = lua.stringAt(L, -1).toLowerCase();
    if (!SCRIPT_FLAGS.has(flag)) fail(lua, L, 'unknown flag given');
    given.add(flag);
  }
  return [...SCRIPT_FLAGS].filter((flag) => given.has(flag));
}
