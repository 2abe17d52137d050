// Jest's module loader, with caches that last for all test files of a worker. Each file still gets
// fresh instances of its modules, but Jest would also find, read and compile all of them again.
const { Script } = require('node:vm');
const { default: Runtime } = require('jest-runtime');

/** By resolver, which watch mode replaces when a file changes. */
const caches = new WeakMap();

/** Jest clears the maps that it is given after each test file. */
class LastingMap extends Map {
  clear() {
    // Keeps the entries.
  }
}

function cached(map, key, compute) {
  if (!map.has(key)) map.set(key, compute());
  return map.get(key);
}

/**
 * swc exports through getters, which cost a call on each use. No module reassigns an export, so
 * their values can be copied.
 */
function withoutGetters(exports) {
  return Object.defineProperty({ ...exports }, '__esModule', { value: true });
}

module.exports = class extends Runtime {
  constructor(config, environment, resolver, transformer, _texts, ...rest) {
    const { texts, paths, mapped, transformed, scripts } = cached(caches, resolver, () => ({
      texts: new LastingMap(),
      paths: new LastingMap(),
      mapped: new Map(),
      transformed: new Map(),
      scripts: new Map(),
    }));
    super(config, environment, resolver, transformer, texts, ...rest);
    this._resolution.cjsCache = paths;
    // This applies `moduleNameMapper`, which every import among the sources needs.
    const map = this._resolution.getCjsMockModule.bind(this._resolution);
    this._resolution.getCjsMockModule = (from, name) =>
      cached(mapped, `${from}\0${name}`, () => map(from, name));
    // Fastify would search all modules for the file name of each plugin of each node.
    const unlisted = new Proxy(this.registries.getRequireCacheProxy(), { ownKeys: () => [] });
    this.registries.getRequireCacheProxy = () => unlisted;

    const transform = transformer.transform.bind(transformer);
    transformer.transform = (file, ...args) =>
      cached(transformed, file, () => transform(file, ...args));

    const head = `(function (${this.executor.injectedModuleParameters}) {`;
    this.executor.compile = (code, filename) => {
      const context = environment.getVmContext();
      if (context === null) return null;
      const compile = () => new Script(`${head}\n${code}\n})`, { filename, lineOffset: -1 });
      const run = cached(scripts, filename, compile).runInContext(context);
      if (!filename.endsWith('.ts')) return run;
      return (module, ...args) => {
        run(module, ...args);
        module.exports = withoutGetters(module.exports);
      };
    };
  }
};
