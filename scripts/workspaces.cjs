// Finds the workspaces of a checkout. A package is in packages/NAME or in packages/GROUP/NAME.
const { existsSync, readdirSync } = require('node:fs');
const { basename, join } = require('node:path');

function foldersIn(root, parent) {
  return readdirSync(join(root, parent), { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && entry.name !== 'node_modules')
    .map(({ name }) => `${parent}/${name}`);
}

const hasManifest = (root, folder) => existsSync(join(root, folder, 'package.json'));

/** The folders of all packages, relative to `root` and sorted by the packages' names. */
function packageFolders(root) {
  return foldersIn(root, 'packages')
    .flatMap((folder) => (hasManifest(root, folder) ? [folder] : foldersIn(root, folder)))
    .filter((folder) => hasManifest(root, folder))
    .sort((a, b) => (basename(a) < basename(b) ? -1 : 1));
}

/** The folders of all packages and tools, relative to `root`. */
function workspaceFolders(root) {
  const tools = foldersIn(root, 'tools').filter((folder) => hasManifest(root, folder));
  return [...packageFolders(root), ...tools];
}

/** The folder of the package `@cashe/NAME`, relative to `root`. */
function packageFolder(root, name) {
  const folder = packageFolders(root).find((one) => basename(one) === name);
  if (folder === undefined) throw new Error(`${root} has no package ${name}`);
  return folder;
}

module.exports = { packageFolder, packageFolders, workspaceFolders };
