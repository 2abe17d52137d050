/**
 * Instantiates the Lua interpreter of the wasmoon-lua5.1 package. The package's JavaScript is not
 * used: it loads asynchronously, and it would connect the interpreter to files and processes.
 */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { LuaApi, LuaFunction } from './api.js';
import { leb128, metered } from './metering.js';
import { patched } from './patches.js';

type Imports = Record<string, Record<string, unknown>>;

/** TypeScript declares WebAssembly only together with the DOM. */
declare const WebAssembly: {
  readonly Module: {
    new (binary: Uint8Array): object;
    imports(module: object): { readonly module: string; readonly name: string }[];
  };
  readonly Instance: new <Exports>(
    module: object,
    imports: Imports,
  ) => { readonly exports: Exports };
};

/** Everything that the interpreter can reach outside its own memory. */
interface Runtime {
  /** Called when the interpreter has used up its fuel (work allowance). Returns more, or throws. */
  refuel(): number;
  /** Calls a function pointer and catches `longjmp`. */
  invoke(pointer: number, first: number, second: number): void;
  longjmp(): never;
  copy(to: number, from: number, bytes: number): void;
  /** Grows the memory to at least this size and returns 1, or throws. */
  grow(bytes: number): number;
}

/**
 * The WebAssembly import through which metered code requests more fuel. Adding an import would
 * renumber all functions, so an existing one of the right type is reused. Its only other caller is
 * `os.clock`, which scripts cannot use.
 */
const REFUEL_IMPORT = { index: 5, name: '_emscripten_get_now_is_monotonic' };

/** The compiled interpreter, from which instances are made. */
export type LuaModule = object;

/** The patches and the memory layout hold for this build only. See the package's README. */
const LUA_FILE = 'wasmoon-lua5.1/dist/liblua5.1.wasm';
const LUA_SHA256 = 'cba969b97e8a319eba8996b5df488aed5cdd22a56f2de53b42598e474014e610';

export function readLua(): Buffer {
  return readFileSync(createRequire(import.meta.url).resolve(LUA_FILE));
}

export function compileLua(binary: Buffer): LuaModule {
  const sha256 = createHash('sha256').update(binary).digest('hex');
  if (sha256 !== LUA_SHA256) {
    throw new Error(
      `${LUA_FILE} has the SHA-256 ${sha256}, expected ${LUA_SHA256}: ` +
        'reinstall Cashe, without overriding the version of that package',
    );
  }
  const module = new WebAssembly.Module(metered(binary, REFUEL_IMPORT.index, patched));
  if (WebAssembly.Module.imports(module)[REFUEL_IMPORT.index]?.name !== REFUEL_IMPORT.name) {
    throw new Error(`import ${REFUEL_IMPORT.index} of ${LUA_FILE} is not ${REFUEL_IMPORT.name}`);
  }
  return module;
}

export function instantiateLua(module: LuaModule, runtime: Runtime): LuaApi {
  const provided: Record<string, unknown> = {
    [REFUEL_IMPORT.name]: runtime.refuel,
    invoke_vii: runtime.invoke,
    _emscripten_throw_longjmp: runtime.longjmp,
    emscripten_memcpy_js: runtime.copy,
    emscripten_resize_heap: runtime.grow,
    // The C library asks for the environment when it starts, and accepts an error.
    environ_sizes_get: () => 1,
  };
  const imports: Imports = {};
  for (const { module: group, name } of WebAssembly.Module.imports(module)) {
    const unavailable = (): never => {
      throw new Error(`Lua called ${name}, which is not available`);
    };
    imports[group] = { ...imports[group], [name]: provided[name] ?? unavailable };
  }
  const api = new WebAssembly.Instance<LuaApi>(module, imports).exports;
  api.emscripten_stack_init();
  api.__wasm_call_ctors();
  return api;
}

/**
 * Returns a function that gives a JavaScript function a C function pointer. A table accepts only
 * WebAssembly functions, so each passes through a module that exports its one import.
 */
export function functionLinker(api: LuaApi): (callback: LuaFunction) => number {
  const section = (id: number, ...bytes: number[]): number[] => [
    id,
    ...leb128(bytes.length),
    ...bytes,
  ];
  const name = [1, 'f'.charCodeAt(0)];
  const adapter = new WebAssembly.Module(
    Uint8Array.of(
      ...[0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
      ...section(1, 1, 0x60, 1, 0x7f, 1, 0x7f), // The type (i32) -> i32
      ...section(2, 1, ...name, ...name, 0, 0), // The import
      ...section(7, 1, ...name, 0, 0), // The export
    ),
  );
  return (f) => {
    const table = api.__indirect_function_table;
    const pointer = table.grow(1);
    table.set(pointer, new WebAssembly.Instance<{ f: unknown }>(adapter, { f: { f } }).exports.f);
    return pointer;
  };
}
