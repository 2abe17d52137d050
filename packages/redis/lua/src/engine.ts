/** The script engine of a node: the cache of sources, and an interpreter that starts on demand. */
import { type Bytes, detached, errorTextOf, type LibraryFunction, type Reply } from '@cashe/codec';
import type {
  FunctionCall,
  LibrarySource,
  ScriptCall,
  ScriptContext,
  ScriptEngine,
} from '@cashe/commands';
import { Interpreter, type Script } from './interpreter.js';
import { keepsValues } from './keeps-values.js';
import { sha1 } from './libraries/redis.js';
import {
  CACHED_BYTES_MAX,
  CACHED_SCRIPTS_MAX,
  KEPT_MEMORY_BYTES,
  MOVED_BYTES_PER_STEP,
} from './limits.js';
import { ScriptLru } from './lru.js';
import { ScriptLog, type ScriptLogLine } from './script-log.js';
import type { NodeCommands } from './script-run.js';
import { compileLua, type LuaModule, readLua } from './wasm/instantiate.js';
import { Lua } from './wasm/lua.js';

const INITIAL_HEAP_BYTES = 20 * 1024;
const STEPS_PER_LOAD = 25;
/**
 * Starting takes far longer than this. It is just enough to start the command's clock, so that a
 * node's first script does not add a whole short budget to that time.
 */
const STEPS_PER_START = 3000;

/** Calls the parts of Lua that most scripts need, because V8 compiles each on its first use. */
const WARM_UP = `
  local job = cjson.decode(cjson.encode(cmsgpack.unpack(cmsgpack.pack({ id = KEYS[1] }))))
  local parts = {}
  for name, value in pairs(job) do table.insert(parts, string.format('%s=%d', name, value)) end
  pcall(error, 'x')
  return { redis.call('GET', unpack(parts)), tonumber(ARGV[1]) .. table.concat(parts):sub(2) }`;

export class LuaEngine implements ScriptEngine {
  /** Called once, when the first script starts Lua. */
  onStarted: (() => void) | undefined;
  readonly #scripts = new ScriptLru<Script>(CACHED_SCRIPTS_MAX, CACHED_BYTES_MAX);
  readonly #log: ScriptLog;
  readonly #memoryBytesMax: number;
  readonly #nodeCommands: NodeCommands;
  #module: LuaModule | undefined;
  #interpreter: Interpreter | undefined;

  constructor(
    onLog: (line: ScriptLogLine) => void,
    memoryBytesMax: number = KEPT_MEMORY_BYTES,
    nodeCommands: NodeCommands = new Map(),
  ) {
    this.#nodeCommands = nodeCommands;
    this.#memoryBytesMax = memoryBytesMax;
    this.#log = new ScriptLog(onLog);
  }

  /**
   * The size of Lua's heap. Until Lua starts, it is the size that it starts with, because clients
   * take 0 to mean that there are no scripts.
   */
  get heapBytes(): number {
    return this.#interpreter?.heapBytes ?? INITIAL_HEAP_BYTES;
  }

  load(source: Bytes, context?: ScriptContext): Bytes {
    context?.charge(STEPS_PER_LOAD + source.length / MOVED_BYTES_PER_STEP);
    const digest = sha1(source);
    if (context !== undefined) this.#started(context).compile(digest, source, context);
    if (this.#scripts.use(digest) === undefined) {
      this.#scripts.add({ digest, source: detached(source), bytes: source.length });
    }
    return digest;
  }

  has(digest: Bytes): boolean {
    return this.#scripts.has(digest);
  }

  sourceOf(digest: Bytes): Bytes | undefined {
    return this.#scripts.use(digest)?.source;
  }

  keepsValues(source: Bytes, argv: readonly Bytes[]): boolean {
    return keepsValues(source, argv);
  }

  flush(): void {
    this.#scripts.clear();
  }

  run(call: ScriptCall, context: ScriptContext): Reply {
    return this.#use(context, (lua) => lua.run(this.#scripts.use(call.digest)!, call, context));
  }

  loadLibrary({ name, code }: LibrarySource, context: ScriptContext): LibraryFunction[] {
    const library = { name: detached(name), code: detached(code) };
    return this.#use(context, (lua) => lua.loadLibrary(library, context));
  }

  callFunction(call: FunctionCall, context: ScriptContext): Reply {
    return this.#use(context, (lua) => lua.callFunction(call, context));
  }

  /** Starts Lua, so that the first script need not. */
  warmUp(): void {
    const script = { digest: sha1(WARM_UP), source: WARM_UP, bytes: WARM_UP.length };
    const call = { digest: script.digest, keys: ['1'], args: ['1'], isReadOnly: true };
    const context: ScriptContext = {
      nowMs: 0,
      random: () => 0,
      charge: () => undefined,
      mayRead: () => false,
      call: () => '',
    };
    const error = errorTextOf(this.#use(context, (lua) => lua.run(script, call, context)));
    if (error !== undefined) throw new Error(error);
  }

  #use<Result>(context: ScriptContext, work: (interpreter: Interpreter) => Result): Result {
    const interpreter = this.#started(context);
    try {
      return work(interpreter);
    } finally {
      // WebAssembly memory cannot shrink. Only dropping the instance returns it to the system.
      if (interpreter.memoryBytes > KEPT_MEMORY_BYTES) this.#interpreter = undefined;
    }
  }

  #started(context: ScriptContext): Interpreter {
    if (this.#interpreter !== undefined) return this.#interpreter;
    if (this.#module === undefined) {
      context.beforeStall?.();
      this.onStarted?.();
    }
    context.charge(STEPS_PER_START);
    this.#module ??= compileLua(readLua());
    this.#interpreter = new Interpreter(
      new Lua(this.#module, this.#memoryBytesMax),
      this.#log,
      this.#nodeCommands,
    );
    return this.#interpreter;
  }
}
