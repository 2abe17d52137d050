/** Builds and starts Go and Python programs that use the packages, with Debian's libraries. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { cpSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type Project, repository } from './projects.js';

export const languages = ['go', 'python'] as const;
export type Language = (typeof languages)[number];

/** Debian's interpreter sees Debian's packages, whichever Python is first on the PATH. */
export const DEBIAN_PYTHON = '/usr/bin/python3';

/** Builds a wheel from a copy of the package, and installs it in the project. */
export async function installWheel(project: Project): Promise<void> {
  project.env['PYTHONPATH'] = project.path('site');
  const offline = ['--no-index', '--no-deps', '--no-build-isolation'];
  const pip = (...args: string[]) => project.run(DEBIAN_PYTHON, '-m', 'pip', ...args, ...offline);
  cpSync(join(repository, 'packages/python'), project.path('source'), { recursive: true });
  await pip('wheel', '--wheel-dir=wheels', './source');
  await pip('install', '--target=site', `wheels/${readdirSync(project.path('wheels'))[0]}`);
}

/** Builds the program in this folder of the repository as the project's file `program`. */
export async function buildGo(project: Project, folder: string): Promise<void> {
  const script = 'cd "$0" && .ci/debian-go build -o "$1" "./$2"';
  await project.run('sh', '-c', script, repository, project.path('program'), folder);
}

export async function buildExamples(project: Project): Promise<void> {
  cpSync(join(repository, 'examples/grpc/python'), project.directory, { recursive: true });
  await Promise.all([installWheel(project), buildGo(project, 'examples/grpc/go')]);
}

export function startExample(
  project: Project,
  language: Language,
  name: string,
  env: NodeJS.ProcessEnv = {},
): ChildProcessWithoutNullStreams {
  const options = { cwd: project.directory, env: { ...project.env, ...env } };
  return language === 'go'
    ? spawn('./program', [name], options)
    : spawn(DEBIAN_PYTHON, ['-u', `${name}.py`], options);
}
