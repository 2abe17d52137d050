/**
 * A metered Lua interpreter, and helpers for its C API. Any call can throw at a limit, which
 * passes through Lua's `pcall` and leaves the memory inconsistent: call `reset` afterwards.
 */
import { type Bytes, binaryOf, writeBinary } from '@cashe/codec';
import { type ScriptContext, STEPS_PER_MS } from '@cashe/commands';
import {
  COPIED_BYTES_PER_STEP,
  FUEL_PER_STEP,
  KEPT_MEMORY_BYTES,
  MOVED_BYTES_PER_STEP,
  overBudget,
  overMemory,
  STEPS_PER_ERROR,
  UNWINDING_MS_FREE,
} from '../limits.js';
import { type LuaApi, type LuaFunction, LuaType, REGISTRY, type State } from './api.js';
import { CpuClock, processCpuMs } from './cpu-clock.js';
import { functionLinker, instantiateLua, type LuaModule } from './instantiate.js';
import { StringCache } from './string-cache.js';

const PAGE_BYTES = 64 * 1024;
const SCRATCH_BYTES = 16 * 1024;
const STEPS_PER_REFUEL = 50;
/**
 * A script is stopped when less C stack than this is free. The stack has no guard page and is
 * checked only periodically, so this exceeds what it can grow between two checks.
 */
const STACK_RESERVE_BYTES = 2 * 1024 * 1024;
const BYTECODE_MARK = '\x1b';
/** The size of `lua_Debug`, and the offsets of its fields. */
const DebugRecord = { BYTES: 128, WHAT: 12, SOURCE: 16, CURRENT_LINE: 20 } as const;
const NAME_BYTES_MAX = 256;
/** The key of `#large` in Lua's registry. References are positive. */
const LARGE_STRING_KEY = -1;

/** Thrown to implement C's `longjmp`, with which Lua raises errors. */
class LongJump {
  readonly clock = new CpuClock(processCpuMs, UNWINDING_MS_FREE);
}

type Payer = Pick<ScriptContext, 'charge'>;

interface Frame {
  readonly isLua: boolean;
  readonly source: Bytes;
  readonly line: number;
}

export class Lua {
  readonly api: LuaApi;
  /** The main thread. */
  readonly state: State;
  /** The number of the script's `pcall`s that are running. */
  protectedCalls = 0;
  readonly memoryBytesMax: number;
  /** The work budget that is charged. It is undefined while the interpreter is set up or reset. */
  #payer: Payer | undefined;
  readonly #link: (callback: LuaFunction) => number;
  /** A cache of the function table, which is slow to read. */
  readonly #functions = new Map<number, (first: number, second?: number) => number>();
  readonly #strings = new StringCache();
  readonly #stackBase: number;
  readonly #stackEnd: number;
  readonly #lengthPointer: number;
  readonly #debugRecord: number;
  readonly #scratch: number;
  #bytes: Uint8Array;
  #words: Int32Array;
  /**
   * The last large string that was pushed. A script usually passes it on unchanged, and then it
   * need not be copied back. The registry keeps it, so that no other string can get its address.
   */
  #large: { readonly text: Bytes; readonly pointer: number } | undefined;
  #saved: { readonly statics: Uint8Array; readonly heap: Uint8Array } | undefined;

  constructor(module: LuaModule, memoryBytesMax: number) {
    this.memoryBytesMax = memoryBytesMax;
    const api = instantiateLua(module, {
      refuel: () => this.#refuel(),
      invoke: (pointer, first, second) => this.#invoke(pointer, first, second),
      longjmp: () => {
        this.charge(STEPS_PER_ERROR);
        throw new LongJump();
      },
      copy: (to, from, bytes) => {
        this.charge(bytes / COPIED_BYTES_PER_STEP);
        this.#bytes.copyWithin(to, from, from + bytes);
      },
      grow: (bytes) => this.#grow(bytes >>> 0),
    });
    this.api = api;
    this.#link = functionLinker(api);
    this.#bytes = new Uint8Array(api.memory.buffer);
    this.#words = new Int32Array(api.memory.buffer);
    this.#stackBase = api.emscripten_stack_get_base();
    this.#stackEnd = api.emscripten_stack_get_end();
    this.#lengthPointer = api.malloc(4);
    this.#debugRecord = api.malloc(DebugRecord.BYTES);
    this.#scratch = api.malloc(SCRATCH_BYTES);
    this.state = api.luaL_newstate();
  }

  /**
   * Snapshots Lua's memory for `reset`. Its layout is static data, then the stack, then the heap.
   */
  save(): void {
    // Find the end of the used heap: no free block is this large, so malloc allocates at the end.
    const last = this.api.malloc(PAGE_BYTES);
    this.#saved = {
      statics: this.#bytes.slice(0, this.#stackEnd),
      heap: this.#bytes.slice(this.#stackBase, last + 2 * PAGE_BYTES),
    };
  }

  /** Returns the interpreter to the saved state, wherever it was interrupted. */
  reset(): void {
    this.#payer = undefined;
    this.#large = undefined;
    this.#bytes.set(this.#saved!.statics, 0);
    this.#bytes.set(this.#saved!.heap, this.#stackBase);
    this.api.stackRestore(this.#stackBase);
  }

  /** Sets the work budget that pays for further execution; undefined stops the accounting. */
  chargeTo(payer: Payer | undefined): void {
    this.#payer = payer;
  }

  charge(steps: number): void {
    this.#payer?.charge(steps);
  }

  pop(L: State, count: number = 1): void {
    this.api.lua_settop(L, -count - 1);
  }

  /** Makes room on Lua's stack. A function that pushes at most 20 values need not call this. */
  reserve(L: State, slots: number): void {
    if (this.api.lua_checkstack(L, slots) === 0) this.raise(L, 'stack overflow');
  }

  pushString(L: State, text: Bytes): void {
    const pointer = this.#place(text);
    this.api.lua_pushlstring(L, pointer, text.length);
    if (pointer === this.#scratch) return;
    this.api.free(pointer);
    if (this.api.lua_checkstack(L, 1) === 0) return;
    this.api.lua_pushvalue(L, -1);
    this.api.lua_rawseti(L, REGISTRY, LARGE_STRING_KEY);
    this.#large = { text, pointer: this.locate(L, -1) };
  }

  /** Empties the stack above `top`, and lets go of the last script's large string. */
  clear(top: number): void {
    const { api, state: L } = this;
    api.lua_settop(L, top);
    if (this.#large === undefined) return;
    this.#large = undefined;
    api.lua_pushnil(L);
    api.lua_rawseti(L, REGISTRY, LARGE_STRING_KEY);
  }

  pushBytes(L: State, bytes: Uint8Array): void {
    const pointer = this.#allocate(bytes.length);
    this.#bytes.set(bytes, pointer);
    this.api.lua_pushlstring(L, pointer, bytes.length);
    if (pointer !== this.#scratch) this.api.free(pointer);
  }

  /** Returns the address of a string in `memory`, and sets `locatedLength`. */
  locate(L: State, index: number): number {
    return this.api.lua_tolstring(L, index, this.#lengthPointer);
  }

  get locatedLength(): number {
    return this.#words[this.#lengthPointer >> 2]!;
  }

  /** Any call into Lua may replace this view. */
  get memory(): Uint8Array {
    return this.#bytes;
  }

  /** Returns a string, or converts a number in place. Other values give an empty string. */
  stringAt(L: State, index: number): Bytes {
    return this.#read(this.api.lua_tolstring(L, index, this.#lengthPointer));
  }

  /** Returns a string argument, or raises Lua's usual error. */
  checkString(L: State, index: number): Bytes {
    return this.#read(this.api.luaL_checklstring(L, index, this.#lengthPointer));
  }

  typeName(L: State, index: number): Bytes {
    return this.#readName(this.api.lua_typename(L, this.api.lua_type(L, index)));
  }

  /** Pushes a field of the table at a positive or pseudo index, and returns the field's type. */
  pushField(L: State, table: number, name: Bytes): number {
    this.pushString(L, name);
    this.api.lua_rawget(L, table);
    return this.api.lua_type(L, -1);
  }

  /** Returns a field of the table at a positive index, if it is a string. */
  stringField(L: State, table: number, name: Bytes): Bytes | undefined {
    const isString = this.pushField(L, table, name) === LuaType.STRING;
    const text = isString ? this.stringAt(L, -1) : undefined;
    this.pop(L);
    return text;
  }

  /** Pops a value and stores it in the table below it. */
  setField(L: State, name: Bytes): void {
    this.pushString(L, name);
    this.api.lua_insert(L, -2);
    this.api.lua_rawset(L, -3);
  }

  /** Call this only before `save`, because function pointers are never released. */
  pushFunction(L: State, callback: LuaFunction): void {
    const pointer = this.#link((thread) => {
      this.charge(1);
      return callback(thread);
    });
    this.api.lua_pushcclosure(L, pointer, 0);
  }

  /** Stores functions and constants in the table on top of the stack. */
  setFields(L: State, fields: Readonly<Record<string, LuaFunction | Bytes | number>>): void {
    for (const [name, value] of Object.entries(fields)) {
      if (typeof value === 'function') this.pushFunction(L, value);
      else if (typeof value === 'string') this.pushString(L, value);
      else this.api.lua_pushnumber(L, value);
      this.setField(L, name);
    }
  }

  /** Pushes the compiled function and returns true, or pushes a message and returns false. */
  compile(L: State, source: Bytes, name: Bytes): boolean {
    // Lua does not verify bytecode, so it could corrupt the memory that all scripts share.
    if (source.startsWith(BYTECODE_MARK)) {
      this.pushString(L, 'loading bytecode is not allowed');
      return false;
    }
    const pointer = this.#place(`${source}${name}\0`);
    const status = this.api.luaL_loadbuffer(L, pointer, source.length, pointer + source.length);
    if (pointer !== this.#scratch) this.api.free(pointer);
    return status === 0;
  }

  /** Raises a Lua error that starts with the caller's position, like `luaL_error`. */
  raise(L: State, message: Bytes): never {
    // This makes room for the message if the stack is full.
    this.api.lua_settop(L, 0);
    this.api.luaL_where(L, 1);
    this.pushString(L, message);
    this.api.lua_concat(L, 2);
    return this.api.lua_error(L);
  }

  raiseArgument(L: State, index: number, message: Bytes): never {
    return this.api.luaL_argerror(L, index, this.#place(`${message.slice(0, NAME_BYTES_MAX)}\0`));
  }

  /** Describes a function on the call stack, where level 0 is the running one. */
  frame(L: State, level: number): Frame | undefined {
    const record = this.#debugRecord;
    if (this.api.lua_getstack(L, level, record) === 0) return undefined;
    this.api.lua_getinfo(L, this.#place('Sl\0'), record);
    const field = (offset: number): number => this.#words[(record + offset) >> 2]!;
    return {
      isLua: this.#readName(field(DebugRecord.WHAT)) !== 'C',
      source: this.#readName(field(DebugRecord.SOURCE)),
      line: field(DebugRecord.CURRENT_LINE),
    };
  }

  /** Copies the text into Lua's memory. The caller must free the result unless it is `#scratch`. */
  #place(text: Bytes): number {
    const pointer = this.#allocate(text.length);
    writeBinary(text, this.#bytes, pointer);
    return pointer;
  }

  #allocate(bytes: number): number {
    this.charge(bytes / MOVED_BYTES_PER_STEP);
    const pointer = bytes <= SCRATCH_BYTES ? this.#scratch : this.api.malloc(bytes);
    if (pointer === 0) throw overMemory(this.memoryBytesMax);
    return pointer;
  }

  #read(pointer: number): Bytes {
    const length = this.locatedLength;
    this.charge(length / MOVED_BYTES_PER_STEP);
    if (pointer === this.#large?.pointer) return this.#large.text;
    return this.#strings.read(this.#bytes, pointer, length);
  }

  /** Reads the start of a C string. */
  #readName(pointer: number): Bytes {
    const length = this.#bytes.subarray(pointer, pointer + NAME_BYTES_MAX).indexOf(0);
    return binaryOf(this.#bytes, pointer, pointer + (length < 0 ? NAME_BYTES_MAX : length));
  }

  #refuel(): number {
    if (this.#payer !== undefined) {
      this.charge(STEPS_PER_REFUEL);
      this.#checkStack();
    }
    return STEPS_PER_REFUEL * FUEL_PER_STEP;
  }

  #checkStack(): void {
    // Suspend metering: `stackSave` is metered code too, and could trigger this check recursively.
    const payer = this.#payer;
    this.#payer = undefined;
    const freeBytes = this.api.stackSave() - this.#stackEnd;
    this.#payer = payer;
    if (freeBytes < STACK_RESERVE_BYTES) throw overBudget('stack');
  }

  #invoke(pointer: number, first: number, second: number): void {
    const { api } = this;
    let target = this.#functions.get(pointer);
    if (target === undefined) {
      target = api.__indirect_function_table.get(pointer);
      this.#functions.set(pointer, target);
    }
    this.charge(1);
    const stack = api.stackSave();
    try {
      target(first, second);
    } catch (error) {
      if (!(error instanceof LongJump)) throw error;
      this.charge(error.clock.excessMs() * STEPS_PER_MS);
      api.stackRestore(stack);
      api.setThrew(1, 0);
    }
  }

  #grow(bytes: number): number {
    if (bytes > this.memoryBytesMax) throw overMemory(this.memoryBytesMax);
    const { memory } = this.api;
    // Grow in large steps: growing is slow, and unused pages take no physical memory.
    let size = KEPT_MEMORY_BYTES;
    while (size < bytes) size *= 2;
    memory.grow((Math.min(size, this.memoryBytesMax) - this.#bytes.length) / PAGE_BYTES);
    this.#bytes = new Uint8Array(memory.buffer);
    this.#words = new Int32Array(memory.buffer);
    return 1;
  }
}
