// Separates the project's files from a user's scratch files in the same checkout.
const { spawnSync } = require('node:child_process');
const { existsSync } = require('node:fs');
const { join } = require('node:path');

/** New TypeScript in these folders is project code even before `git add`. */
const sourceFile = /^((packages(\/[^/]+)?|tools)\/[^/]+\/(src|test)|test)\/.*\.ts$/;
/** Without Git, as in a source archive, these folders are all that is known to be ours. */
const codeFolders = ['packages', 'tools', 'test', 'scripts', 'deploy'];

function gitFiles(root, ...flags) {
  const { stdout } = spawnSync('git', ['ls-files', '-z', ...flags], {
    cwd: root,
    encoding: 'utf8',
  });
  return (stdout ?? '').split('\0').filter((file) => file !== '');
}

/** The untracked files that are not project code, relative to `root`. */
function scratchFiles(root) {
  return gitFiles(root, '--others', '--exclude-standard').filter((file) => !sourceFile.test(file));
}

/** The fewest files and folders that cover the project and contain no scratch file. */
function projectPaths(root) {
  const exists = (path) => existsSync(join(root, path));
  const tracked = gitFiles(root);
  if (tracked.length === 0) return codeFolders.filter(exists);
  const scratch = scratchFiles(root);
  const paths = tracked.map((file) => {
    const parts = file.split('/');
    const ancestors = parts.map((_, depth) => parts.slice(0, depth + 1).join('/'));
    return ancestors.find((path) => !scratch.some((one) => one.startsWith(`${path}/`)));
  });
  return [...new Set(paths)].filter(exists);
}

module.exports = { projectPaths, scratchFiles };
