/** The `redis` table. */
import { createHash } from 'node:crypto';
import { type Bytes, errorReply, errorTextOf, type Reply } from '@cashe/codec';
import { formatNumber } from '../numbers.js';
import { pushReply, pushTagged, untilZero } from '../replies.js';
import type { ScriptLog } from '../script-log.js';
import type { CurrentRun, NodeCommands, ScriptRun } from '../script-run.js';
import { LuaType, type State } from '../wasm/api.js';
import type { Lua } from '../wasm/lua.js';
import { registerFunction } from './register-function.js';

const STEPS_PER_DIGEST = 30;
const WRONG_ARGUMENTS = 'ERR wrong number or type of arguments';

export function sha1(text: Bytes): Bytes {
  return createHash('sha1').update(text, 'latin1').digest('hex');
}

export function pushRedisLibrary(
  lua: Lua,
  current: CurrentRun,
  log: ScriptLog,
  nodeCommands: NodeCommands,
): void {
  const { api } = lua;
  const fail = (L: State, message: Bytes): never => {
    pushTagged(lua, L, 'err', `ERR ${message}`);
    return api.lua_error(L);
  };
  const onlyString = (L: State): Bytes | undefined =>
    api.lua_gettop(L) === 1 && api.lua_type(L, 1) === LuaType.STRING
      ? lua.stringAt(L, 1)
      : undefined;
  const returnBoolean = (L: State, value: boolean): number => {
    api.lua_pushboolean(L, Number(value));
    return 1;
  };

  api.lua_createtable(lua.state, 0, 0);
  lua.setFields(lua.state, {
    call: (L) => (call(lua, L, current(), nodeCommands) ? 1 : api.lua_error(L)),
    pcall: (L) => {
      call(lua, L, current(), nodeCommands);
      return 1;
    },
    register_function: registerFunction(lua, current),
    error_reply: (L) => {
      const text = onlyString(L);
      pushTagged(lua, L, 'err', text === undefined ? WRONG_ARGUMENTS : withErrorCode(text));
      return 1;
    },
    status_reply: (L) => {
      const text = onlyString(L);
      pushTagged(lua, L, text === undefined ? 'err' : 'ok', text ?? WRONG_ARGUMENTS);
      return 1;
    },
    sha1hex: (L) => {
      if (api.lua_gettop(L) !== 1) fail(L, 'wrong number of arguments');
      lua.charge(STEPS_PER_DIGEST);
      lua.pushString(L, sha1(lua.stringAt(L, 1)));
      return 1;
    },
    log: (L) => {
      const count = api.lua_gettop(L);
      if (count < 2) fail(L, 'redis.log() requires two arguments or more.');
      if (api.lua_isnumber(L, 1) === 0) fail(L, 'First argument must be a number (log level).');
      const level = Math.trunc(api.lua_tonumber(L, 1));
      if (!(level >= 0 && level <= 3)) fail(L, 'Invalid log level.');
      const parts: Bytes[] = [];
      lua.charge(count);
      for (let at = 2; at <= count; at++) {
        if (api.lua_isstring(L, at) !== 0) parts.push(lua.stringAt(L, at));
      }
      log.write(level, parts.join(' '), current().context.nowMs);
      return 0;
    },
    setresp: (L) => {
      if (api.lua_gettop(L) !== 1) fail(L, 'redis.setresp() requires one argument.');
      const version = Math.trunc(api.lua_tonumber(L, 1));
      if (version !== 2 && version !== 3) return fail(L, 'RESP version must be 2 or 3.');
      current().protocol = version;
      return 0;
    },
    // Every write is replicated, whatever the script asks for: replicas must stay identical.
    set_repl: (L) => {
      if (api.lua_gettop(L) !== 1) fail(L, 'redis.set_repl() requires one argument.');
      if ((api.lua_tonumber(L, 1) & ~3) === 0) return 0;
      const flags = 'REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE';
      return fail(L, `Invalid replication flags. Use ${flags}.`);
    },
    replicate_commands: (L) => returnBoolean(L, true),
    breakpoint: (L) => returnBoolean(L, false),
    debug: () => 0,
    LOG_DEBUG: 0,
    LOG_VERBOSE: 1,
    LOG_NOTICE: 2,
    LOG_WARNING: 3,
    REPL_NONE: 0,
    REPL_AOF: 1,
    REPL_SLAVE: 2,
    REPL_REPLICA: 2,
    REPL_ALL: 3,
    REDIS_VERSION: '7.4.0',
    REDIS_VERSION_NUM: 0x07_04_00,
  });
}

/** Runs the command on the stack and pushes its reply. Returns false if that is an error. */
function call(lua: Lua, L: State, run: ScriptRun, nodeCommands: NodeCommands): boolean {
  const reply = replyOfCall(lua, L, run, nodeCommands);
  lua.api.lua_settop(L, 0);
  pushReply(lua, L, reply, run.protocol);
  return errorTextOf(reply) === undefined;
}

function replyOfCall(lua: Lua, L: State, run: ScriptRun, nodeCommands: NodeCommands): Reply {
  if (run.registered !== undefined) {
    return errorReply('ERR a library cannot run commands while it is loaded');
  }
  const { api } = lua;
  const count = api.lua_gettop(L);
  if (count === 0) {
    return errorReply('ERR Please specify at least one argument for this redis lib call');
  }
  lua.charge(count);
  const args: Bytes[] = [];
  for (let at = 1; at <= count; at++) {
    const type = api.lua_type(L, at);
    if (type === LuaType.STRING) args.push(lua.stringAt(L, at));
    else if (type === LuaType.NUMBER) {
      lua.charge(0.5);
      args.push(formatNumber(lua, api.lua_tonumber(L, at)));
    } else return errorReply('ERR Lua redis lib command arguments must be strings or integers');
  }
  const local = nodeCommands.get(args[0]!.toLowerCase());
  return local === undefined
    ? run.context.call(args, run, lua.protectedCalls > 0)
    : local(args, run.context);
}

/** The first word of an error is its code, so a single word gets the generic code. */
function withErrorCode(text: Bytes): Bytes {
  const message = untilZero(text.startsWith('-') ? text.slice(1) : text);
  return message.includes(' ') ? message : `ERR ${message}`;
}
