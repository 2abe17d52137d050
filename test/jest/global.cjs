// A test file's global object. That of Jest's own environment is too slow for the code under test.
const { constants, createContext, runInContext } = require('node:vm');
const { installCommonGlobals } = require('jest-util');

/** Node's own modules return instances of these, so `instanceof` needs the outer classes. */
const outerClasses = ['Buffer', 'ArrayBuffer', 'Uint8Array'];
/** Capturing the stack is most of the cost of a passing `expect`. */
const STACK_FRAMES_MAX = 25;

/** Node's global getters work only on their original global object, so forward reads to it. */
const forwardedGetter = (global, name) => ({
  configurable: true,
  get: () => globalThis[name],
  set: (value) =>
    Object.defineProperty(global, name, { value, configurable: true, writable: true }),
});

function newContext() {
  // Do not contextify: reading a global of a contextified object is about 100 times slower.
  const context = createContext(constants.DONT_CONTEXTIFY);
  const global = runInContext('globalThis', context);
  for (const [name, property] of Object.entries(Object.getOwnPropertyDescriptors(globalThis))) {
    if (Object.hasOwn(global, name)) continue;
    Object.defineProperty(global, name, property.get ? forwardedGetter(global, name) : property);
  }
  global.global = global;
  // Nodes read the clock too often for a forwarded getter.
  global.performance = performance;
  for (const name of outerClasses) global[name] = globalThis[name];
  // Before Node 24 these symbols are polyfills, and Node installs them in the main context only.
  for (const name of ['dispose', 'asyncDispose']) {
    if (name in global.Symbol) continue;
    Object.defineProperty(global.Symbol, name, { value: Symbol[name] });
  }
  installCommonGlobals(global, {});
  global.Error.stackTraceLimit = STACK_FRAMES_MAX;
  return { context, global };
}

module.exports = { newContext };
