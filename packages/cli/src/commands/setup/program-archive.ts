/**
 * Packs the running installation of Cashe with its dependencies, so that hosts need neither npm nor
 * internet access. There is no native code, so the archive runs on any platform.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
} from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { packageVersion } from '@cashe/server/calls';
import { replaceFile } from '@cashe/server/files';
import { fail, namesIn, PUBLIC_MODE, packaged } from './setup-files.js';

const CLI = 'node_modules/@cashe/cli';
const UNUSED = /^node_modules$|\.(map|d\.[cm]?ts)$/;

export interface Program {
  /** The version and a hash of the content, which tells builds of one version apart. */
  readonly name: string;
  readonly file: string;
}

interface Manifest {
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional?: boolean }>>;
  readonly files?: readonly string[];
}

/** Writes the archive into `directory`, unless it is there. */
export function archiveProgram(directory: string): Program {
  const files = [
    ...filesAt('systemd', packaged('deploy/systemd')),
    ...filesAt('backup.sh', packaged('deploy/backup.sh')),
    ...[...packagesByTarget()].flatMap(([target, source]) =>
      contentOf(source).flatMap((name) => filesAt(join(target, name), join(source, name))),
    ),
  ];
  const hash = createHash('sha256');
  for (const [target, source] of files) hash.update(`${target}\0`).update(readFileSync(source));
  const name = `${packageVersion()}-${hash.digest('hex').slice(0, 10)}`;
  const file = join(directory, `${name}.tgz`);
  if (!existsSync(file)) pack(files, file);
  return { name, file };
}

/** Lays the packages out as npm does: at the top, or below their user if versions conflict. */
function packagesByTarget(): Map<string, string> {
  const placed = new Map([[CLI, realpathSync(packaged('.'))]]);
  // The loop also visits the entries that it adds.
  for (const [target, source] of placed) {
    for (const name of neededBy(manifestOf(source))) {
      const found = lookupPaths(source, name).find((path) => existsSync(path));
      const wanted = realpathSync(found ?? fail(`${source} lacks ${name}; install Cashe again`));
      const visible = lookupPaths(target, name).find((path) => placed.has(path));
      if (visible !== undefined && placed.get(visible) === wanted) continue;
      placed.set(join(visible === undefined ? '.' : target, 'node_modules', name), wanted);
    }
  }
  return placed;
}

function neededBy({
  dependencies = {},
  peerDependencies = {},
  peerDependenciesMeta = {},
}: Manifest): string[] {
  const peers = Object.keys(peerDependencies).filter(
    (name) => !peerDependenciesMeta[name]?.optional,
  );
  return [...Object.keys(dependencies), ...peers];
}

/** Where Node.js looks for a package, nearest first. */
function lookupPaths(from: string, name: string): string[] {
  const above = dirname(from) === from ? [] : lookupPaths(dirname(from), name);
  return [join(from, 'node_modules', name), ...above];
}

function manifestOf(source: string): Manifest {
  return JSON.parse(readFileSync(join(source, 'package.json'), 'utf8')) as Manifest;
}

/** An installed package has only what was published, unlike one in a checkout. */
function contentOf(source: string): string[] {
  const { files } = manifestOf(source);
  if (files === undefined || source.split(sep).includes('node_modules')) return ['.'];
  return ['package.json', ...files].filter((name) => existsSync(join(source, name)));
}

type Copy = readonly [target: string, source: string];

function filesAt(target: string, source: string): Copy[] {
  if (!statSync(source).isDirectory()) return [[target, source]];
  const names = namesIn(source).filter((name) => !UNUSED.test(name));
  return names.flatMap((name) => filesAt(join(target, name), join(source, name)));
}

function pack(files: readonly Copy[], archive: string): void {
  mkdirSync(dirname(archive), { recursive: true, mode: 0o700 });
  const root = mkdtempSync(`${archive}.`);
  try {
    for (const [target, source] of files) {
      mkdirSync(dirname(join(root, target)), { recursive: true });
      copyFileSync(source, join(root, target));
    }
    chmodSync(join(root, CLI, 'bin/cashe.mjs'), 0o755);
    mkdirSync(join(root, 'node_modules/.bin'));
    symlinkSync('../@cashe/cli/bin/cashe.mjs', join(root, 'node_modules/.bin/cashe'));
    // The variable keeps the tar of macOS from adding files with extended attributes.
    const options = { cwd: root, env: { ...process.env, COPYFILE_DISABLE: '1' } };
    const { error, status, stderr } = spawnSync(
      'tar',
      ['-czf', 'all.tgz', ...namesIn(root)],
      options,
    );
    if (status !== 0) fail(`tar cannot write ${archive}: ${error?.message ?? stderr}`);
    replaceFile(archive, readFileSync(join(root, 'all.tgz')), PUBLIC_MODE);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}
