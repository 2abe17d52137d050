/** Redis's conversions between replies and Lua values. */
import {
  type Bytes,
  errorReply,
  isArrayReply,
  mapReply,
  type Protocol,
  type Reply,
  setReply,
  statusReply,
  type TypedReply,
} from '@cashe/codec';
import { overBudget, REPLY_NESTING_MAX } from './limits.js';
import { formatNumber, parseDouble, toInt64 } from './numbers.js';
import { LuaType, type State } from './wasm/api.js';
import type { Lua } from './wasm/lua.js';

/** The stack slots that one level of nesting needs. */
const SLOTS_PER_LEVEL = 6;
const STEPS_PER_TABLE = 6;

/** Pushes a table with one string field, such as `{ok = text}`. */
export function pushTagged(lua: Lua, L: State, tag: Bytes, text: Bytes): void {
  lua.charge(1);
  lua.api.lua_createtable(L, 0, 1);
  lua.pushString(L, text);
  lua.setField(L, tag);
}

/** Pushes a command's reply as a script that uses the protocol sees it. */
export function pushReply(lua: Lua, L: State, reply: Reply, protocol: Protocol): void {
  const { api } = lua;
  lua.charge(0.5);
  if (typeof reply === 'string') lua.pushString(L, reply);
  else if (reply === null) {
    if (protocol === 3) api.lua_pushnil(L);
    else api.lua_pushboolean(L, 0);
  } else if (typeof reply === 'boolean' && protocol === 3) api.lua_pushboolean(L, Number(reply));
  else if (typeof reply !== 'object') api.lua_pushnumber(L, Number(reply));
  else if (isArrayReply(reply)) {
    lua.reserve(L, SLOTS_PER_LEVEL);
    api.lua_createtable(L, reply.length, 0);
    for (let at = 0; at < reply.length; at++) {
      pushReply(lua, L, reply[at]!, protocol);
      api.lua_rawseti(L, -2, at + 1);
    }
  } else if (reply.kind === 'status') pushTagged(lua, L, 'ok', reply.text);
  else if (reply.kind === 'error') pushTagged(lua, L, 'err', reply.text);
  else if (reply.kind === 'nullArray') pushReply(lua, L, null, protocol);
  else if (protocol === 3) pushResp3(lua, L, reply);
  else if ('items' in reply) pushReply(lua, L, reply.items, protocol);
  else lua.pushString(L, reply.kind === 'verbatim' ? reply.text.slice(4) : reply.text);
}

function pushResp3(lua: Lua, L: State, reply: Exclude<TypedReply, { kind: 'nullArray' }>): void {
  const { api } = lua;
  lua.reserve(L, SLOTS_PER_LEVEL);
  api.lua_createtable(L, 0, 1);
  if ('items' in reply) {
    const { items } = reply;
    const isMap = reply.kind === 'map';
    api.lua_createtable(L, 0, 0);
    for (let at = 0; at < items.length; at += isMap ? 2 : 1) {
      pushReply(lua, L, items[at]!, 3);
      pushReply(lua, L, isMap ? items[at + 1]! : true, 3);
      api.lua_rawset(L, -3);
    }
    lua.setField(L, isMap ? 'map' : 'set');
  } else if (reply.kind === 'double') lua.setFields(L, { double: parseDouble(reply.text) });
  else if (reply.kind === 'bigNumber') lua.setFields(L, { big_number: reply.text });
  else {
    api.lua_createtable(L, 0, 2);
    lua.setFields(L, { format: reply.text.slice(0, 3), string: reply.text.slice(4) });
    lua.setField(L, 'verbatim_string');
  }
}

/** Pops a script's result and converts it. `protocol` is the one that the script has set. */
export function popReply(lua: Lua, L: State, protocol: Protocol, depth: number = 0): Reply {
  const { api } = lua;
  const type = api.lua_type(L, -1);
  let reply: Reply = null;
  lua.charge(2);
  if (type === LuaType.STRING) reply = lua.stringAt(L, -1);
  else if (type === LuaType.NUMBER) reply = toInt64(api.lua_tonumber(L, -1));
  else if (type === LuaType.BOOLEAN) {
    const isTrue = api.lua_toboolean(L, -1) !== 0;
    if (protocol === 3) reply = isTrue;
    else if (isTrue) reply = 1;
  } else if (type === LuaType.TABLE) {
    if (depth >= REPLY_NESTING_MAX) throw overBudget('reply');
    lua.reserve(L, SLOTS_PER_LEVEL);
    lua.charge(STEPS_PER_TABLE);
    const table = api.lua_gettop(L);
    reply =
      typedReply(lua, L, table, protocol, depth + 1) ??
      arrayReply(lua, L, table, protocol, depth + 1);
    api.lua_settop(L, table);
  }
  lua.pop(L);
  return reply;
}

function arrayReply(lua: Lua, L: State, table: number, protocol: Protocol, depth: number): Reply {
  const items: Reply[] = [];
  for (;;) {
    lua.api.lua_rawgeti(L, table, items.length + 1);
    if (lua.api.lua_type(L, -1) === LuaType.NIL) return items;
    items.push(popReply(lua, L, protocol, depth));
  }
}

/** Converts a table with a field that names a type of reply. It may leave values on the stack. */
function typedReply(
  lua: Lua,
  L: State,
  table: number,
  protocol: Protocol,
  depth: number,
): Reply | undefined {
  const { api } = lua;
  const has = (name: Bytes, type: number): boolean => {
    api.lua_settop(L, table);
    return lua.pushField(L, table, name) === type;
  };
  if (has('err', LuaType.STRING)) return errorReply(errorLine(lua, lua.stringAt(L, -1)));
  if (has('ok', LuaType.STRING)) return statusReply(oneLine(lua, untilZero(lua.stringAt(L, -1))));
  if (has('double', LuaType.NUMBER)) {
    return { kind: 'double', text: formatNumber(lua, api.lua_tonumber(L, -1)) };
  }
  if (has('big_number', LuaType.STRING)) {
    return { kind: 'bigNumber', text: oneLine(lua, lua.stringAt(L, -1)) };
  }
  if (has('verbatim_string', LuaType.TABLE)) {
    const format = lua.stringField(L, table + 1, 'format');
    const text = lua.stringField(L, table + 1, 'string');
    if (format !== undefined && text !== undefined) {
      return { kind: 'verbatim', text: `${format.slice(0, 3).padEnd(3)}:${text}` };
    }
  }
  const isMap = has('map', LuaType.TABLE);
  if (!isMap && !has('set', LuaType.TABLE)) return undefined;
  const items: Reply[] = [];
  for (api.lua_pushnil(L); api.lua_next(L, table + 1) !== 0; lua.pop(L)) {
    for (let copied = isMap ? 2 : 1, index = -2; copied > 0; copied--, index++) {
      api.lua_pushvalue(L, index);
      items.push(popReply(lua, L, protocol, depth));
    }
  }
  return isMap ? mapReply(items) : setReply(items);
}

/** Redis handles the texts of errors and statuses as C strings. */
export function untilZero(text: Bytes): Bytes {
  return text.split('\0', 1)[0]!;
}

/** As in Redis, line breaks at the end are dropped. */
function errorLine(lua: Lua, text: Bytes): Bytes {
  const whole = untilZero(text);
  const line = oneLine(lua, whole);
  let end = whole.length;
  while (whole[end - 1] === '\r' || whole[end - 1] === '\n') end--;
  return line.slice(0, end);
}

/**
 * Replaces line breaks with spaces. The reply encoder would also do so, but here the work counts
 * against the script's budget.
 */
export function oneLine(lua: Lua, text: Bytes): Bytes {
  lua.charge(text.length / 4);
  return text.replace(/[\r\n]/g, ' ');
}
