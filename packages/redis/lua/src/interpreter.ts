/**
 * Compiles and runs scripts in the sandbox, and resets Lua after a script exceeds a limit.
 *
 * An exceeded budget is a JavaScript exception, which a script cannot catch. The interpreter's
 * memory is then restored from a copy made at startup, and scripts are compiled again.
 */
import { type Bytes, errorReply, type LibraryFunction, type Reply } from '@cashe/codec';
import {
  CommandError,
  type FunctionCall,
  type LibrarySource,
  type ScriptCall,
  type ScriptContext,
} from '@cashe/commands';
import {
  COMPILED_BYTES_MAX,
  COMPILED_SCRIPTS_MAX,
  overBudget,
  RETAINED_BYTES_MAX,
} from './limits.js';
import { ScriptLru } from './lru.js';
import { oneLine, popReply, untilZero } from './replies.js';
import { buildSandbox, REAL_GLOBALS } from './sandbox.js';
import type { ScriptLog } from './script-log.js';
import type { NodeCommands, Registration, ScriptRun } from './script-run.js';
import { parseShebang, type ScriptHeader } from './shebang.js';
import { LuaType, REGISTRY, type State } from './wasm/api.js';
import type { Lua } from './wasm/lua.js';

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

/** A library whose code has run in this interpreter. Its `digest` is the library's name. */
interface Loaded extends Script {
  readonly functions: ReadonlyMap<Bytes, Registration>;
  /** The compiled code's key in Lua's registry. Running it again resets the local variables. */
  readonly reference: number;
  /** The evaluation that has last used the local variables, and its version at that time. */
  user: FunctionCall['speculation'] | undefined;
  version: number;
  /** Whether a round that used these local variables was lost, or one with others has committed. */
  isOutdated: boolean;
}

export class Interpreter {
  readonly #lua: Lua;
  readonly #compiled = new ScriptLru<Compiled>(COMPILED_SCRIPTS_MAX, COMPILED_BYTES_MAX);
  readonly #loaded = new ScriptLru<Loaded>(COMPILED_SCRIPTS_MAX, COMPILED_BYTES_MAX);
  #run: ScriptRun | undefined;
  /** Where the script's uncaught error was raised. */
  #errorPosition: Bytes | undefined;

  constructor(lua: Lua, log: ScriptLog, nodeCommands: NodeCommands) {
    this.#lua = lua;
    buildSandbox(lua, () => this.#run!, log, nodeCommands);
    lua.pushFunction(lua.state, (L) => this.#onError(L));
    lua.save();
  }

  get memoryBytes(): number {
    return this.#lua.memory.length;
  }

  /** The part of `memoryBytes` that holds Lua's objects. */
  get heapBytes(): number {
    return this.#lua.api.lua_gc(this.#lua.state, GC_COUNT_KIB, 0) * 1024;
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
      this.#begin(context, isReadOnly, undefined);
      this.#lua.charge(STEPS_PER_RUN + (call.keys.length + call.args.length) / 2);
      this.#setGlobal('KEYS', call.keys);
      this.#setGlobal('ARGV', call.args);
      this.#lua.api.lua_rawgeti(this.#lua.state, REGISTRY, reference);
      return this.#call(digest, 0);
    });
  }

  /** Throws a CommandError if the library is invalid. */
  loadLibrary(library: LibrarySource, context: ScriptContext): LibraryFunction[] {
    return this.#metered(context, () => {
      const registered = [...this.#load(library, context).functions.values()];
      return registered.map(({ name, description, flags }) => ({ name, description, flags }));
    });
  }

  callFunction(call: FunctionCall, context: ScriptContext): Reply {
    const { name, keys, args, isReadOnly } = call;
    return this.#metered(context, () => {
      const loaded = this.#libraryFor(call, context);
      const registration = loaded.functions.get(name.toLowerCase());
      if (registration === undefined) {
        throw new CommandError(`ERR the library no longer registers the function ${name}`);
      }
      this.#begin(context, isReadOnly, undefined);
      this.#lua.charge(STEPS_PER_RUN + (keys.length + args.length) / 2);
      this.#clearArguments();
      this.#lua.api.lua_rawgeti(this.#lua.state, REGISTRY, registration.reference);
      this.#pushList(keys);
      this.#pushList(args);
      return this.#call(name, 2);
    });
  }

  /** Returns the library with local variables that hold nothing from a discarded evaluation. */
  #libraryFor({ library, speculation }: FunctionCall, context: ScriptContext): Loaded {
    const { code, name } = library;
    const known = this.#loaded.use(name);
    const isUsable = known?.source === code && mayUse(speculation, known);
    const loaded = isUsable ? known : this.#load(library, context);
    if (loaded.user === speculation) return loaded;
    loaded.user = speculation;
    loaded.version = speculation.version;
    speculation.onSettled.set(name, (isKept) => {
      const current = this.#loaded.use(name);
      if (!isKept) loaded.isOutdated = true;
      else if (current !== undefined && current !== loaded) current.isOutdated = true;
    });
    return loaded;
  }

  #begin(context: ScriptContext, isReadOnly: boolean, registered: ScriptRun['registered']): void {
    this.#run = {
      context,
      isReadOnly,
      registered,
      protocol: 2,
      randomState: undefined,
      json: undefined,
    };
  }

  /** Runs a library's code, which registers its functions. */
  #load({ name, code }: LibrarySource, context: ScriptContext): Loaded {
    const lua = this.#lua;
    const { api, state: L } = lua;
    const known = this.#loaded.use(name);
    if (known?.source === code) api.lua_rawgeti(L, REGISTRY, known.reference);
    else if (!lua.compile(L, code.slice(code.indexOf('\n')), '@user_function')) {
      throw new CommandError(`ERR Error compiling function: ${oneLine(lua, lua.stringAt(L, -1))}`);
    }
    const functions = new Map<Bytes, Registration>();
    this.#begin(context, true, functions);
    this.#clearArguments();
    api.lua_pushvalue(L, -1);
    if (api.lua_pcall(L, 0, 0, ERROR_HANDLER) !== 0) {
      const message = oneLine(lua, untilZero(this.#errorText(L)));
      throw new CommandError(`ERR Error registering functions: ${message}`);
    }
    const loaded = {
      digest: name,
      source: code,
      bytes: code.length,
      functions,
      reference: api.luaL_ref(L, REGISTRY),
      user: undefined,
      version: 0,
      isOutdated: false,
    };
    const replaced = this.#loaded.delete(name);
    for (const dropped of [replaced ?? [], this.#loaded.add(loaded)].flat()) {
      for (const { reference } of [dropped, ...dropped.functions.values()]) {
        api.luaL_unref(L, REGISTRY, reference);
      }
    }
    return loaded;
  }

  /** Forgets the compiled scripts and frees all of Lua's memory for reuse. */
  #reset(): void {
    this.#lua.reset();
    this.#compiled.clear();
    this.#loaded.clear();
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
      if (isIntact && this.heapBytes <= RETAINED_BYTES_MAX) lua.clear(ERROR_HANDLER);
      else this.#reset();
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

  /** Calls the function that is on the stack, below its arguments. `label` names it in an error. */
  #call(label: Bytes, argumentCount: number): Reply {
    const lua = this.#lua;
    const { api, state: L } = lua;
    this.#errorPosition = undefined;
    const status = api.lua_pcall(L, argumentCount, 1, ERROR_HANDLER);
    if (status === 0) return popReply(lua, L, this.#run!.protocol);
    const position = this.#errorPosition;
    const suffix = position === undefined ? '' : ` script: ${label}, on ${position}.`;
    return errorReply(oneLine(lua, untilZero(this.#errorText(L))) + suffix);
  }

  /** A library must not see the arguments of the last script, which another client may have run. */
  #clearArguments(): void {
    this.#setGlobal('KEYS', undefined);
    this.#setGlobal('ARGV', undefined);
  }

  #setGlobal(name: Bytes, items: readonly Bytes[] | undefined): void {
    const { api, state: L } = this.#lua;
    this.#lua.pushString(L, name);
    if (items === undefined) api.lua_pushnil(L);
    else this.#pushList(items);
    api.lua_rawset(L, REAL_GLOBALS);
  }

  #pushList(items: readonly Bytes[]): void {
    const lua = this.#lua;
    const { api, state: L } = lua;
    api.lua_createtable(L, items.length, 0);
    for (let at = 0; at < items.length; at++) {
      lua.pushString(L, items[at]!);
      api.lua_rawseti(L, -2, at + 1);
    }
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

function mayUse(next: FunctionCall['speculation'], { isOutdated, user, version }: Loaded): boolean {
  if (user === undefined) return true;
  return !isOutdated && user.version === version && (user === next || user.isShared);
}

/** Checks the message, because `instanceof` fails for an error from another V8 context. */
function isNativeStackOverflow(error: unknown): boolean {
  return (error as Partial<Error> | undefined)?.message === 'Maximum call stack size exceeded';
}
