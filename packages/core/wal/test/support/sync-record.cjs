// Observes the syncs of this process, to find what a power failure would take from real files.
// It is plain JavaScript, so that a program outside Jest can use it too.
const fs = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');
const { join, relative } = require('node:path');

function childrenOf(path) {
  if (!fs.statSync(path).isDirectory()) return [];
  return fs
    .readdirSync(path, { withFileTypes: true })
    .filter((entry) => entry.isFile() || entry.isDirectory())
    .map(({ name }) => join(path, name));
}

const treeOf = (path) => [path, ...childrenOf(path).flatMap(treeOf)];
const idOf = ({ dev, ino }) => `${dev}:${ino}`;
const idAt = (path) => idOf(fs.statSync(path));

/** A file's content, or a directory's names with their inodes. */
function stateOf(path) {
  if (fs.statSync(path).isFile()) return fs.readFileSync(path, 'latin1');
  return childrenOf(path)
    .map((child) => `${child}:${idAt(child)}`)
    .join();
}

/**
 * Runs `action`, and lists the files and directories in `root` that it has changed without syncing
 * them afterwards. With `isInherited`, what was there before counts as unsynced too.
 */
async function unsyncedAfter(root, action, isInherited = false) {
  const synced = new Map();
  const record = (path) => synced.set(idAt(path), stateOf(path));
  if (!isInherited) treeOf(root).forEach(record);
  const onSync = (descriptor) => {
    const id = idOf(fs.fstatSync(descriptor));
    const path = treeOf(root).find((one) => idAt(one) === id);
    if (path !== undefined) record(path);
  };
  const handle = await fs.promises.open(root);
  await handle.close();
  const handles = Object.getPrototypeOf(handle);
  const originals = [fs.fsyncSync, handles.sync];
  const install = (ofDescriptor, ofHandle) => {
    fs.fsyncSync = ofDescriptor;
    handles.sync = ofHandle;
    syncBuiltinESMExports();
  };
  install(onSync, async function () {
    onSync(this.fd);
  });
  try {
    await action();
  } finally {
    install(...originals);
  }
  return treeOf(root)
    .filter((path) => synced.get(idAt(path)) !== stateOf(path))
    .map((path) => relative(root, path) || '.');
}

module.exports = { unsyncedAfter };
