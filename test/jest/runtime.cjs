// Loads sources and dependencies once per Jest worker instead of once per test file. Jest has no
// option for this, so this class edits its private module registries, and Jest's version is pinned.
// With the standard runtime, reloading modules and losing their optimized code for every file takes
// the quick tests past their three-minute budget on two cores.
//
// Sharing is safe because sources keep no module-level state (the tidy test checks that). Tests and
// their support modules are still loaded per file.
const { default: Runtime } = require('jest-runtime');

const isShared = (path) =>
  /\/node_modules\/(?!jest-circus\/)|\/(packages|tools)\/[^/]+\/src\//.test(path);
/**
 * Modules that this worker's test files have loaded, by path, for each of Jest's two registries.
 */
const shared = { moduleRegistry: new Map(), internalModuleRegistry: new Map() };
const sourceMaps = new Map();
/**
 * The runtime of the running test file. Shared modules from earlier files do their lazy loading
 * through it.
 */
let current;

module.exports = class extends Runtime {
  #isWatching;

  constructor(...args) {
    super(...args);
    const { watch, watchAll } = args.at(-1);
    this.#isWatching = watch || watchAll;
    current = this;
    this.transformCache.sourceMaps = sourceMaps;
    for (const [name, modules] of Object.entries(shared)) {
      for (const [path, module] of modules) this.registries[name].set(path, module);
    }
  }

  requireModuleOrMock(from, name) {
    if (this !== current) return current.requireModuleOrMock(from, name);
    return super.requireModuleOrMock(from, name);
  }

  requireInternalModule(from, name) {
    if (this !== current) return current.requireInternalModule(from, name);
    return super.requireInternalModule(from, name);
  }

  setMock(_from, name) {
    throw new Error(`${name} may be loaded already: hand what it is to do to the code under test`);
  }

  teardown() {
    for (const [name, modules] of Object.entries(shared)) {
      for (const [path, module] of this.registries[name]) {
        if (module.loaded && isShared(path) && !this.#isWatching) modules.set(path, module);
      }
    }
    super.teardown();
  }
};
