/** The script engine of a node: the cache of sources, and an interpreter that starts on demand. */
import type { Bytes, Reply } from '@cashe/codec';
import type { ScriptCall, ScriptContext, ScriptEngine } from '@cashe/commands';
import { Interpreter, type Script } from './interpreter.js';
import { sha1 } from './libraries/redis.js';
import {
  CACHED_BYTES_MAX,
  CACHED_SCRIPTS_MAX,
  KEPT_MEMORY_BYTES,
  MOVED_BYTES_PER_STEP,
} from './limits.js';
import { ScriptLru } from './lru.js';
import { compileLua, type LuaModule } from './lua/instantiate.js';
import { Lua } from './lua/lua.js';
import { ScriptLog, type ScriptLogLine } from './script-log.js';

const STEPS_PER_LOAD = 25;

export class LuaEngine implements ScriptEngine {
  readonly #scripts = new ScriptLru<Script>(CACHED_SCRIPTS_MAX, CACHED_BYTES_MAX);
  readonly #log: ScriptLog;
  readonly #memoryBytesMax: number;
  #module: LuaModule | undefined;
  #interpreter: Interpreter | undefined;

  constructor(onLog: (line: ScriptLogLine) => void, memoryBytesMax: number = KEPT_MEMORY_BYTES) {
    this.#memoryBytesMax = memoryBytesMax;
    this.#log = new ScriptLog(onLog);
  }

  load(source: Bytes, context?: ScriptContext): Bytes {
    context?.charge(STEPS_PER_LOAD + source.length / MOVED_BYTES_PER_STEP);
    const digest = sha1(source);
    if (context !== undefined) this.#started().compile(digest, source, context);
    if (this.#scripts.use(digest) === undefined) {
      this.#scripts.add({ digest, source: detached(source), bytes: source.length });
    }
    return digest;
  }

  has(digest: Bytes): boolean {
    return this.#scripts.has(digest);
  }

  flush(): void {
    this.#scripts.clear();
  }

  run(call: ScriptCall, context: ScriptContext): Reply {
    const interpreter = this.#started();
    try {
      return interpreter.run(this.#scripts.use(call.digest)!, call, context);
    } finally {
      // WebAssembly memory cannot shrink. Only dropping the instance returns it to the system.
      if (interpreter.memoryBytes > KEPT_MEMORY_BYTES) this.#interpreter = undefined;
    }
  }

  #started(): Interpreter {
    this.#module ??= compileLua();
    this.#interpreter ??= new Interpreter(new Lua(this.#module, this.#memoryBytesMax), this.#log);
    return this.#interpreter;
  }
}

/** Copies a string, which may be a slice that keeps a whole request in memory. */
function detached(text: Bytes): Bytes {
  return Buffer.from(text, 'latin1').toString('latin1');
}
