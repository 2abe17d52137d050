// Follows Getting started and the gRPC guide as printed, except for ports and deadlines, on the
// cluster of `npm start`. Needs grpcurl, openssl, pgrep, and Debian's Python and gRPC packages.
// production-clients.test.ts runs the guide's Go example.
import { chmodSync, cpSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts, Subprocess, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { transformSync } from '@swc/core';
import { until } from '../../packages/server/test/support/until.js';
import { codeBlocks, readPage, shellCommands } from '../docs/markdown.js';
import { launcherCommand, ServerProcess } from '../processes/support/server-process.js';
import { casheCommand, ExampleCluster } from './support/example-cluster.js';
import { Project, repository } from './support/projects.js';

const START = 'docs/start/getting-started.md';
const GUIDE = 'docs/guides/grpc.md';

const project = new Project();
const programs: Subprocess[] = [];
let basePort = 0;
let launcher: ServerProcess;

/** The default deadlines are too short for a loaded test machine. */
const withPatience = (code: string): string =>
  code.replace(/(connect\('.*?')(?:, { (tls) })?\)/g, '$1, { ...patience, $2 })');

const adapted = (text: string): string =>
  withPatience(text)
    .replace(/:([34])00([0-3])/g, (_, kind, node) => `:${basePort + 1000 * (kind - 3) + +node}`)
    .replace('timeoutMs: 10_000', 'timeoutMs: 60_000')
    .replace('-max-time 15', '-max-time 60')
    .replace('npx cashe status --wait', 'cashe status --wait 100')
    .replace('npx cashe status', 'cashe status --timeout 60000');

function section(page: string, title: string): { text: string; blocks: string[] } {
  const parts = adapted(readPage(page)).split(/^#{2,3} /m);
  const text = parts.find((part) => part.startsWith(`${title}\n`))!;
  return { text, blocks: codeBlocks(text).map(({ code }) => code) };
}

const shell = (code: string): Promise<string> => project.run('bash', '-eo', 'pipefail', '-c', code);

async function expectSession(code: string): Promise<void> {
  const commands = shellCommands(code);
  expect(commands).not.toEqual([]);
  for (const { command, output } of commands) {
    expect((await shell(command)).trimEnd()).toMatch(output);
  }
}

/** Supplies `cashe` to the guide's later examples. */
function withClient(code: string): string {
  if (/await connect/.test(code)) return code;
  const connection = adapted("await connect('cashe://localhost:3000')");
  return `import { connect } from '@cashe/client';
    const cashe = ${connection};\n${code}\nawait cashe.close();`;
}

function compiled(block: string): string[] {
  const code = withClient(block);
  const patience = 'const patience = { timeoutMs: 60_000, connectTimeoutMs: 60_000 };';
  const jsc = { parser: { syntax: 'typescript' }, target: 'es2022' } as const;
  return ['--input-type=module', '-e', transformSync(patience + code, { jsc, swcrc: false }).code];
}

const runProgram = (code: string): Promise<string> => project.run('node', ...compiled(code));

/** Starts a program that never ends. The result waits until it has printed `count` lines. */
function startProgram(code: string): {
  program: Subprocess;
  lines(count: number): Promise<string[]>;
} {
  const options = { cwd: project.directory, output: 'pipe', hasChannel: false } as const;
  const program = Subprocess.node(compiled(code), options);
  programs.push(program);
  let [output, errors] = ['', ''];
  program.child.stdout!.on('data', (text) => (output += text));
  program.child.stderr!.on('data', (text) => (errors += text));
  const printed = (): string[] => output.split('\n').slice(0, -1);
  async function lines(count: number): Promise<string[]> {
    await until(() => printed().length >= count || !program.isRunning, `${count} lines`);
    if (!program.isRunning) throw new Error(`the program has ended: ${errors}`);
    return printed();
  }
  return { program, lines };
}

/** Uses the page's command, but looks only among the launcher's own children. */
async function pidOf(id: string): Promise<number> {
  const [, args] = /`pgrep (.+?)`/.exec(readPage(START))!;
  const words = args.replace('raft0', id).split(' ');
  const pid = await project.run('pgrep', '-P', String(launcher.pid), ...words);
  expect(pid).toMatch(/^\d+\n$/);
  return Number(pid);
}

/** Waits until all nodes serve. */
async function leaderId(): Promise<string> {
  return /leader (\w+)/.exec(await shell('cashe status --wait 100'))![1];
}

function startNodes(cluster: ExampleCluster, commands: string): void {
  for (const [, flags] of commands.matchAll(/^npx cashe (.+)/gm)) cluster.start(flags.split(' '));
}

beforeAll(async () => {
  [basePort] = await freePorts(4);
  for (const path of ['node_modules', 'examples', 'proto']) {
    symlinkSync(join(repository, path), project.path(path));
  }
  project.write('bin/cashe', `#!/bin/sh\nexec '${process.execPath}' '${casheCommand}' "$@"`);
  chmodSync(project.path('bin/cashe'), 0o755);
  symlinkSync('/usr/bin/python3', project.path('bin/python3'));
  Object.assign(project.env, {
    PATH: `${project.path('bin')}:${project.env.PATH}`,
    CASHE_ENDPOINT: adapted('localhost:3000'),
  });
});
afterEach(() => Promise.all(programs.splice(0).map((program) => program.kill())));
afterAll(() => project.remove());

describe('on the cluster of npm start', () => {
  beforeAll(async () => {
    const args = [`--base-port=${basePort}`, `--data-dir=${project.path('data/local')}`];
    launcher = new ServerProcess(args, launcherCommand);
    await launcher.printed(/Wait for `(.+?)`/.exec(readPage(START))![1]);
  });
  afterAll(() => launcher?.stop());

  it("the banner's program sets the key that its command gets", async () => {
    const [, code] = /^From a program:\n(.+?)\n\n/ms.exec(launcher.stdout)!;
    await runProgram(withPatience(code));
    const [command] = /cashe get .+/.exec(launcher.stdout)!;
    expect(await shell(`${command} --timeout 60000`)).toBe('hello');
  });

  it('a program sets a key, and grpcurl gets it through another node', async () => {
    const [code, output, session] = section(START, 'Set and get a key').blocks;
    expect(await runProgram(code)).toBe(output);
    await expectSession(session);
  });

  it.each([
    [GUIDE, 'TypeScript'],
    [GUIDE, 'Handle errors'],
    [GUIDE, 'Transactions'],
    [GUIDE, 'Hold a lock'],
    [GUIDE, 'Pages'],
  ])('the program of %s, "%s", prints what the page shows', async (page, title) => {
    const [code, output] = section(page, title).blocks;
    expect(await runProgram(code)).toBe(output);
  });

  it('the Python example runs with the package from the checkout, and from git', async () => {
    const [, commands, output] = section(GUIDE, 'Python').blocks;
    const [fromGit] = /^pip install 'git.+/m.exec(readPage('packages/python/README.md'));
    const folder = 'packages/python';
    cpSync(join(repository, folder), project.path(folder), { recursive: true });
    /** Debian's packages supply the dependencies. */
    const inNewEnvironment = (code: string): Promise<string> =>
      shell(`python3 -m venv --clear --without-pip --system-site-packages venv
        . venv/bin/activate
        pip() { python3 -m pip "$@" --no-index --no-build-isolation >&2; }
        export CASHE_URL=${adapted('localhost:3000')}\n${code}`);
    expect(await inNewEnvironment(commands)).toBe(output);
    const install = fromGit.replace('/path/to/cashe', repository);
    expect(await inNewEnvironment(commands.replace(/^pip .+/, install))).toBe('2\n');
  });

  it('the counter stays exact while the leader is killed', async () => {
    const [code, status] = section(START, 'Kill the leader').blocks;
    const counter = startProgram(code);
    await counter.lines(3);
    await expectSession(status);
    process.kill(await pidOf(await leaderId()), 'SIGKILL');
    const lines = await counter.lines((await counter.lines(0)).length + 5);
    expect(lines).toEqual(lines.map((_, at) => `sent ${at + 1}, counted ${at + 1}`));
  });

  it('the watch gets the changes that were made while its node was lost', async () => {
    await leaderId();
    // The watch begins on the given node or on the leader, which are then the same.
    await shell('cashe transfer raft0 --timeout 60000');
    const watcher = startProgram(section(GUIDE, 'Watch keys').blocks[0]);
    const url = adapted('cashe://localhost:3000');
    await using cashe = await connect(url, { timeoutMs: 60_000, connectTimeoutMs: 60_000 });
    await cashe.set('config:a', 'before');
    await watcher.lines(1);
    // The watcher stands still, so that it cannot resume before the write.
    watcher.program.child.kill('SIGSTOP');
    process.kill(await pidOf('raft0'), 'SIGKILL');
    await cashe.set('config:a', 'meanwhile');
    watcher.program.child.kill('SIGCONT');
    await cashe.set('config:b', 'after');
    expect(await watcher.lines(3)).toEqual([
      'config:a before',
      'config:a meanwhile',
      'config:b after',
    ]);
  });

  it("grpcurl's function goes on to the next node if the first is down", async () => {
    await leaderId();
    const [code, output] = section(GUIDE, 'grpcurl').blocks;
    // The launcher does not restart a node that has stopped gracefully.
    process.kill(await pidOf('raft0'), 'SIGTERM');
    await until(() => (launcher.stdout + launcher.log()).includes('ended by itself'));
    expect(await shell(code)).toBe(output);
  });
});

it('three command lines form a cluster, over which a fourth spreads the keys', async () => {
  const [three, fourth, session] = section(START, 'Start the nodes yourself').blocks;
  const cluster = new ExampleCluster(project.directory);
  /** `--wait` alone does not wait for a node that has yet to join. */
  const shows = (pattern: RegExp): Promise<unknown> =>
    waitUntil(String(pattern), 300_000, async () => {
      const status = await shell('cashe status --wait 100');
      return pattern.exec(status) ?? undefined;
    });
  try {
    startNodes(cluster, three);
    await shows(/3 of 3 voters/);
    await shell('cashe set city Vienna --timeout 60000');
    startNodes(cluster, fourth);
    await shows(/^raft3 +\S+ +serving +[1-9]/m);
    await expectSession(session);
    const read = adapted('cashe get city --endpoint=localhost:3003 --timeout 60000');
    expect(await shell(read)).toBe('Vienna');
  } finally {
    await cluster.stop();
  }
});

it('three nodes with mutual TLS serve only the clients that have a certificate', async () => {
  const [certificates, nodes, code] = section(START, 'Turn on mutual TLS').blocks;
  for (const file of ['gen.sh', 'certs/server-ext.cnf', 'certs/client-ext.cnf']) {
    cpSync(join(repository, file), project.path(file));
  }
  project.write('configs/local-mtls.yaml', adapted(readPage('configs/local-mtls.yaml')));
  await shell(certificates);
  const cluster = new ExampleCluster(project.directory);
  try {
    startNodes(cluster, nodes);
    const tls = '--tls-ca=certs/ca.crt --tls-cert=certs/admin.crt --tls-key=certs/admin.key';
    await shell(`cashe status --wait 100 ${tls}`);
    await runProgram(code);
    expect(await shell(`cashe get greeting --timeout 60000 ${tls}`)).toBe('hello');
    const anonymous = adapted('grpcurl -cacert certs/ca.crt localhost:3001 list');
    await expect(shell(anonymous)).rejects.toThrow('none was sent');
  } finally {
    await cluster.stop();
  }
});
