// Runs the `ts`, `js` and `console` blocks of the user pages, in order, against one three-node
// cluster, and checks the types of the `ts` blocks. Each block is a module of its own. A block
// after a comment `<!-- not run: REASON -->` is left out, as are `sh` blocks, which start servers
// or install software. The REST and gRPC pages need other programs, so test/system runs theirs.
import { execFile, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { ClusterProcess } from '@cashe/bench';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { transformSync } from '@swc/core';
import { casheCommand } from '../processes/support/server-process.js';
import { codeBlocks, readPage, root, shellCommands } from './markdown.js';

const pagesIn = (folder: string): string[] =>
  readdirSync(join(root, folder))
    .filter((name) => name.endsWith('.md'))
    .map((name) => `${folder}/${name}`);

const pages = [
  'README.md',
  ...['docs/start', 'docs/guides', 'docs/concepts'].flatMap(pagesIn),
  'docs/reference/sdk.md',
  'docs/reference/grpc-client.md',
  'docs/reference/caching.md',
  'docs/reference/workers.md',
  'docs/operating/local-clusters.md',
  'docs/reference/cli.md',
  'packages/client/README.md',
  'packages/server/README.md',
  'packages/integrations/testing/README.md',
];
const blocks = pages
  .flatMap((path) => codeBlocks(readPage(path)).map((block) => ({ ...block, path })))
  .filter(({ language, isRunnable }) => isRunnable && /^(ts|js|console)$/.test(language));
/** These pages kill nodes and call grpcurl, so only their types are checked here. */
const systemPages = ['docs/start/getting-started.md', 'docs/guides/grpc.md'];
const runBlocks = blocks.filter(({ path }) => !systemPages.includes(path));
const cashe = `'${process.execPath}' '${casheCommand}'`;

let directory = '';
let cluster: ClusterProcess;
let endpoint = '';
let env = process.env;
let runner: ReturnType<typeof startRunner> | undefined;
let scriptCount = 0;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'cashe-docs-'));
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'));
  cluster = await ClusterProcess.start({ size: 3 });
  endpoint = cluster.endpoints[0] ?? '';
  env = { ...env, CASHE_ENDPOINT: endpoint, CASHE_URL: `cashe://${endpoint}` };
});

afterAll(async () => {
  runner?.child.kill('SIGKILL');
  await runner?.failure;
  await cluster?.stop('kill');
  rmSync(directory, { recursive: true, force: true });
});

async function run(program: string, args: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(program, args, { cwd: directory, env });
  return stdout.trimEnd();
}

function startRunner() {
  const options = { cwd: directory, env, execArgv: [], silent: true };
  const child = fork(join(__dirname, 'block-runner.mjs'), options);
  child.stdout.resume();
  const failure = Promise.all([text(child.stderr), once(child, 'exit')]).then(([stderr]) => {
    runner = undefined;
    return [`the process ended early\n${stderr}`];
  });
  return { child, failure };
}

/** Supplies `cashe` if the block uses it without connecting. */
function withClient(code: string): string {
  if (!/\bcashe[.,)]/.test(code) || code.includes('const cashe =')) return code;
  const client = "await (await import('@cashe/client')).connect('cashe://localhost:3000')";
  return `const cashe = ${client};\n${code}\nawait cashe.close();`;
}

/** Runs a block, in which `expression; // => value` is an assertion, also inside `console.log`. */
async function runScript(code: string): Promise<string> {
  const body = withClient(code)
    // The examples' deadlines are too short for a loaded test machine.
    .replace(/(timeoutMs|breakAfterMs): [\d_]+/g, '$1: 60_000')
    .replaceAll("localhost:3000')", "localhost:3000', { timeoutMs: 60_000 })")
    .replaceAll('localhost:3000', endpoint)
    .replace(/console\.log\((.+)\)(?=; \/\/ => )/g, '$1')
    .replace(/^( *)(.+); \/\/ => (.+)$/gm, '$1assertEqual($2, $3);');
  if (body.includes('// =>')) throw new Error('a "// =>" comment does not follow an expression');
  const source = `import { deepStrictEqual as assertEqual } from 'node:assert';\n${body}`;
  const jsc = { parser: { syntax: 'typescript' }, target: 'es2022' } as const;
  const file = join(directory, `block-${++scriptCount}.mjs`);
  writeFileSync(file, transformSync(source, { jsc, swcrc: false }).code);
  runner ??= startRunner();
  runner.child.send(file);
  const [outcome] = await Promise.race([once(runner.child, 'message'), runner.failure]);
  return outcome;
}

/** The compiler's errors in a strict project, for code that Node.js can run without a build. */
function typeErrors(checked: { path: string; line: number; code: string }[]): Promise<string> {
  const files = checked.map(({ path, line, code }) => {
    const file = `${path.replaceAll('/', '-')}-${line}.mts`;
    writeFileSync(join(directory, file), withClient(code));
    return file;
  });
  const flags = ['--strict', '--erasableSyntaxOnly', '--verbatimModuleSyntax', '--skipLibCheck'];
  const args = [...flags, '--noEmit', '--module', 'nodenext', '--types', 'node', ...files];
  return run(join(root, 'node_modules/.bin/tsc'), args).catch((error) => error.stdout || error);
}

it.each([
  ['shows a wrong value in a comment', '1 + 1; // => 3', 'AssertionError'],
  ['prints a wrong value', 'console.log(1 + 1); // => 3', 'AssertionError'],
  ['throws after its last line', 'setTimeout(() => null.late, 50);', 'TypeError'],
  ['waits for nothing', 'await new Promise(() => {});', 'ended early'],
])('fails a block that %s', async (_, code, reason) => {
  expect(await runScript(code)).toContain(reason);
});

it('compiles the TypeScript blocks, but none with a wrong type', async () => {
  const code = "await cashe.namespace<number>('counts').set('a', 'one');";
  const typed = blocks.filter(({ language }) => language === 'ts');
  const errors = await typeErrors([{ path: 'wrong', line: 1, code }, ...typed]);
  expect(errors).toMatch(/'string' is not assign/);
  expect(errors.match(/^\S.*/gm)).toEqual([expect.stringMatching(/^wrong-1/)]);
});

it.each(runBlocks)('runs the $language block at $path:$line', async ({ language, code }) => {
  if (language !== 'console') {
    expect(await runScript(code)).toBe('finished');
    return;
  }
  for (const { command, output } of shellCommands(code)) {
    // The default deadline is too short for a loaded test machine.
    const line = command.replace(/npx cashe (\S+)/g, `${cashe} $1 --timeout 60000`);
    expect(await run('sh', ['-c', line])).toMatch(output);
  }
});
