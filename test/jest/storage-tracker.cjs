// Jest creates an AsyncLocalStorage for every test file and never disables it. Before Node.js 24,
// each new promise copies the value of every enabled storage, so promises would get slower with
// each file that a worker has run.

/**
 * Records the instances of the class that are in use. Returns a function that disables all of them.
 * A storage is enabled again by its next `run`.
 */
function trackStorages({ prototype }) {
  const storages = new Set();
  const { run } = prototype;
  prototype.run = function (...args) {
    storages.add(this);
    return run.apply(this, args);
  };
  return () => {
    for (const storage of storages) storage.disable();
    storages.clear();
  };
}

module.exports = { trackStorages };
