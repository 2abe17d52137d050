/** Compiles and runs scripts in the sandbox, and resets Lua after a script exceeds a limit. */
import { type Bytes, errorReply, type Reply } from '@cashe/codec';
import { CommandError, type ScriptCall, type ScriptContext } from '@cashe/commands';
import {
  COMPILED_BYTES_MAX,
  COMPILED_SCRIPTS_MAX,
  overBudget,
  RETAINED_BYTES_MAX,
} from './limits.js';
import { ScriptLru } from './lru.js';
import { LuaType, REGISTRY, type State } from './lua/api.js';
import type { Lua } from './lua/lua.js';
import { oneLine, popReply, untilZero } from './replies.js';
import { buildSandbox, REAL_GLOBALS } from './sandbox.js';
import type { ScriptLog } from './script-log.js';
import type { ScriptRun } from './script-run.js';
import { parseShebang, type ScriptHeader } from './shebang.js';

/** The error handler's position on Lua's stack. Between scripts, nothing is above it. */
const ERROR_HANDLER = REAL_GLOBALS + 1;
const GC_COUNT_KIB = 3;
/**
 * A "stack overflow" error counts as real only if the call stack is at least this deep. A script
 * can raise the same text itself, with `error("stack overflow")`.
 */
const DEEP_STACK_LEVELS = 150;
const STEPS_PER_RUN = 15;

export interface Script {
  readonly digest: Bytes;
  readonly source: Bytes;
  readonly bytes: number;
}

interface Compiled {
  readonly digest: Bytes;
  /** The function's key in Lua's registry. */
  readonly reference: number;
  readonly access: ScriptHeader['access'];
  readonly bytes: number;
}

export class Interpreter {
  readonly #lua: Lua;
  readonly #compiled = new ScriptLru<Compiled>(COMPILED_SCRIPTS_MAX, COMPILED_BYTES_MAX);
  #run: ScriptRun | undefined;
  /** Where the script's uncaught error was raised. */
  #errorPosition: Bytes | undefined;

  constructor(lua: Lua, log: ScriptLog) {
    this.#lua = lua;
    buildSandbox(lua, () => this.#run!, log);
    lua.pushFunction(lua.state, (L) => this.#onError(L));
    lua.save();
  }

  get memoryBytes(): number {
    return this.#lua.memory.length;
  }

  /** Throws a CommandError if the script is invalid. */
  compile(digest: Bytes, source: Bytes, context: ScriptContext): void {
    if (this.#compiled.has(digest)) return;
    this.#metered(context, () => this.#compile(digest, source));
  }

  run({ digest, source }: Script, call: ScriptCall, context: ScriptContext): Reply {
    return this.#metered(context, () => {
      const { reference, access } = this.#compiled.use(digest) ?? this.#compile(digest, source);
      if (call.isReadOnly && access === 'write') {
        throw new CommandError('ERR Can not execute a script with write flag using *_ro command.');
      }
      const isReadOnly = call.isReadOnly || access === 'read';
      this.#run = { context, isReadOnly, protocol: 2, randomState: undefined, json: undefined };
      return this.#call(reference, call, this.#run);
    });
  }

  /** Forgets the compiled scripts and frees all of Lua's memory for reuse. */
  #reset(): void {
    this.#lua.reset();
    this.#compiled.clear();
  }

  #metered<Result>(context: ScriptContext, work: () => Result): Result {
    const lua = this.#lua;
    let isIntact = true;
    lua.chargeTo(context);
    try {
      return work();
    } catch (error) {
      // An error can leave Lua's memory inconsistent, unless the script was rejected before it ran.
      isIntact = error instanceof CommandError && this.#run === undefined;
      throw isNativeStackOverflow(error) ? overBudget('stack') : error;
    } finally {
      lua.chargeTo(undefined);
      this.#run = undefined;
      if (isIntact && lua.api.lua_gc(lua.state, GC_COUNT_KIB, 0) * 1024 <= RETAINED_BYTES_MAX) {
        lua.api.lua_settop(lua.state, ERROR_HANDLER);
      } else this.#reset();
    }
  }

  #compile(digest: Bytes, source: Bytes): Compiled {
    const lua = this.#lua;
    const { api, state: L } = lua;
    const { codeStart, access } = parseShebang(source);
    if (!lua.compile(L, source.slice(codeStart), '@user_script')) {
      const message = oneLine(lua, lua.stringAt(L, -1));
      throw new CommandError(`ERR Error compiling script (new function): ${message}`);
    }
    const compiled = { digest, reference: api.luaL_ref(L, REGISTRY), access, bytes: source.length };
    for (const { reference } of this.#compiled.add(compiled)) {
      api.luaL_unref(L, REGISTRY, reference);
    }
    return compiled;
  }

  #call(reference: number, { digest, keys, args }: ScriptCall, run: ScriptRun): Reply {
    const lua = this.#lua;
    const { api, state: L } = lua;
    lua.charge(STEPS_PER_RUN + (keys.length + args.length) / 2);
    this.#setGlobal('KEYS', keys);
    this.#setGlobal('ARGV', args);
    api.lua_rawgeti(L, REGISTRY, reference);
    this.#errorPosition = undefined;
    if (api.lua_pcall(L, 0, 1, ERROR_HANDLER) === 0) return popReply(lua, L, run.protocol);
    const position = this.#errorPosition;
    const suffix = position === undefined ? '' : ` script: ${digest}, on ${position}.`;
    return errorReply(oneLine(lua, untilZero(this.#errorText(L))) + suffix);
  }

  #setGlobal(name: Bytes, items: readonly Bytes[]): void {
    const lua = this.#lua;
    const { api, state: L } = lua;
    lua.pushString(L, name);
    api.lua_createtable(L, items.length, 0);
    for (let at = 0; at < items.length; at++) {
      lua.pushString(L, items[at]!);
      api.lua_rawseti(L, -2, at + 1);
    }
    api.lua_rawset(L, REAL_GLOBALS);
  }

  /** Lua's error handler. It records the error's position before the call stack is unwound. */
  #onError(L: State): number {
    const lua = this.#lua;
    const isOverflow = lua.stringAt(L, 1).endsWith('stack overflow');
    if (isOverflow && lua.frame(L, DEEP_STACK_LEVELS) !== undefined) throw overBudget('stack');
    const raiser = lua.frame(L, 1);
    const frame = raiser?.isLua === false ? lua.frame(L, 2) : raiser;
    this.#errorPosition = frame && `${frame.source}:${frame.line}`;
    return 1;
  }

  /** Describes the error value on top of the stack. */
  #errorText(L: State): Bytes {
    const lua = this.#lua;
    const { api } = lua;
    const type = api.lua_type(L, -1);
    if (type === LuaType.TABLE) {
      return lua.stringField(L, api.lua_gettop(L), 'err') ?? 'ERR unknown error';
    }
    if (type === LuaType.BOOLEAN) return `ERR ${api.lua_toboolean(L, -1) !== 0}`;
    return `ERR ${api.lua_isstring(L, -1) === 0 ? lua.typeName(L, -1) : lua.stringAt(L, -1)}`;
  }
}

/** Checks the message, because `instanceof` fails for an error from another V8 context. */
function isNativeStackOverflow(error: unknown): boolean {
  return (error as Partial<Error> | undefined)?.message === 'Maximum call stack size exceeded';
}
