// Connects TypeScript, Go and Python to a cluster from `cashe init`, with the tokens and client
// certificates of docs/operating/production.md. All hosts are ports of `localhost`. Needs Debian's
// Go, Python and gRPC packages.
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, readFileSync, symlinkSync } from 'node:fs';
import { createConnection, createServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { pipeline } from 'node:stream';
import { text } from 'node:stream/consumers';
import { freePorts } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { until } from '../../packages/server/test/support/until.js';
import { codeBlocks, readPage } from '../docs/markdown.js';
import { casheCommand, ExampleCluster } from './support/example-cluster.js';
import { buildExamples, type Language, languages, startExample } from './support/languages.js';
import { Project, repository } from './support/projects.js';

const PRODUCTION = readPage('docs/operating/production.md');
const hosts = ['cashe0', 'cashe1', 'cashe2'];
const project = new Project();
const nodes = hosts.map(() => new ExampleCluster(project.directory));
const programs: ChildProcess[] = [];
let ports: number[];
/** Passes connections on to the second node. */
const relay = createServer((client) => {
  pipeline(client, createConnection(ports[1], '127.0.0.1'), client, () => undefined);
});
let cashe: Cashe<'string'>;
/** The variables that the gRPC guide exports. */
let settings: NodeJS.ProcessEnv;

const blocksOf = (page: string, title: string): string[] =>
  codeBlocks(page).flatMap(({ section, code }) => (section === title ? [code] : []));
const [tokenCommands, application] = blocksOf(PRODUCTION, '3-tokens');
const [setup] = blocksOf(readPage('docs/guides/grpc.md'), 'go-and-python-in-production');

/** The default deadline is too short for a loaded test machine. */
function asAdmin(code: string): Promise<string> {
  const patient = code.replace(
    /cashe (set|access token \w+|access \w*bind) /g,
    '$&--timeout=60000 ',
  );
  return project.run('bash', '-ec', `. cluster/admin.env\n${patient}`);
}

/** Replaces each host's ports with its own, and the installed files with those of `cashe init`. */
function localize(file: string, host = ''): void {
  const local = readFileSync(project.path(file), 'utf8')
    .replace(/cashe(\d):([34])000/g, (_, at, kind) => `localhost:${ports[3 * (kind - 3) + +at]}`)
    .replace(':9464', ':0')
    .replaceAll('/etc/cashe', `cluster/hosts/${host}`)
    .replace('/var/lib/cashe', `data/${host}`);
  project.write(file, local);
}

/** Resolves to what the counter printed for one visit: a count, or its error. */
async function count(language: Language, env: NodeJS.ProcessEnv = {}): Promise<string> {
  const program = startExample(project, language, 'counter', { ...settings, ...env });
  programs.push(program);
  program.stdin.on('error', () => undefined).end('home\n');
  const ended = [text(program.stdout), text(program.stderr), once(program, 'exit')] as const;
  const [output, errors] = await Promise.all(ended);
  // Only the error itself counts, and not what the library has logged before it.
  return output || errors.trimEnd().split('\n').at(-1);
}

const countInBoth = (env?: NodeJS.ProcessEnv): Promise<string[]> =>
  Promise.all(languages.map((language) => count(language, env)));
const both = (pattern: RegExp): unknown[] => languages.map(() => expect.stringMatching(pattern));
const COUNTED = /^\d+\n$/;
const billingOf = (folder: string) => ({
  CASHE_TLS_CERT: `${folder}/client/billing.crt`,
  CASHE_TLS_KEY: `${folder}/client/billing.key`,
});

beforeAll(async () => {
  await buildExamples(project);
  ports = await freePorts(6);
  symlinkSync(join(repository, 'node_modules'), project.path('node_modules'));
  project.write('bin/cashe', `#!/bin/sh\nexec '${process.execPath}' '${casheCommand}' "$@"`);
  chmodSync(project.path('bin/cashe'), 0o755);
  project.env['PATH'] = `${project.path('bin')}:${project.env['PATH']}`;
  await project.run('cashe', 'init', ...hosts, '--no-program');
  localize('cluster/admin.env');
  for (const [at, host] of hosts.entries()) {
    localize(`cluster/hosts/${host}/cashe.yaml`, host);
    nodes[at].start([`--config=cluster/hosts/${host}/cashe.yaml`, `--id=${host}`]);
  }
  await asAdmin(`cashe status --wait 100\n${tokenCommands}
    cashe cert create-ca --dir=other && cashe cert issue client/billing --dir=other`);
  const variables = await asAdmin(`${setup}env | grep -E '^CASHE_(URL|TLS_CA|TOKEN_FILE)='`);
  settings = Object.fromEntries(variables.match(/.+/g).map((line) => line.split('=')));
  cashe = await connect(settings['CASHE_URL'], {
    tls: { ca: project.path('cluster/ca.crt') },
    token: { file: project.path('cluster/shop.token') },
    timeoutMs: 100_000,
    connectTimeoutMs: 100_000,
  });
});

afterEach(async () => {
  const alive = programs.splice(0).filter((program) => program.kill('SIGKILL'));
  await Promise.all(alive.map((program) => once(program, 'exit')));
});

afterAll(async () => {
  relay.close();
  await cashe?.close();
  await Promise.all(nodes.map((node) => node.stop()));
  project.remove();
});

it('serves a client certificate from when it is bound until it is unbound', async () => {
  const [issue, bind] = blocksOf(PRODUCTION, 'client-certificates')[0].split('\n');
  const [, tls] = /`(tls: { .+? })`/.exec(PRODUCTION);
  const [, unbind] = /`(cashe access unbind .+?)`/.exec(PRODUCTION);
  const options = `${tls}, timeoutMs: 60_000, connectTimeoutMs: 60_000,`;
  project.write('billing.mjs', application.replace(/tls: .*\n *token: .*/, options));
  const withoutToken = { CASHE_TOKEN_FILE: '', ...billingOf('cluster') };
  await asAdmin(issue);
  expect(await countInBoth(withoutToken)).toEqual(both(/client\/billing/));
  expect(await asAdmin(`${bind}\nnode billing.mjs`)).toMatch(/^hello\n$/m);
  expect(await countInBoth(withoutToken)).toEqual(both(COUNTED));
  await expect(asAdmin(`${unbind}\nnode billing.mjs`)).rejects.toThrow('PERMISSION_DENIED');
});

describe('the Go and Python packages', () => {
  it('take host names and a token, also one name, or a token in the URL', async () => {
    const one = `localhost:${ports[0]}`;
    for (const url of [settings['CASHE_URL'], one]) {
      expect(await countInBoth({ CASHE_URL: url })).toEqual(both(COUNTED));
    }
    const token = readFileSync(project.path('cluster/shop.token'), 'utf8').trim();
    const withToken = { CASHE_URL: `cashes://shop:${token}@${one}`, CASHE_TOKEN_FILE: '' };
    expect(await countInBoth(withToken)).toEqual(both(COUNTED));
    expect(await countInBoth({ CASHE_TOKEN_FILE: '' })).toEqual(both(/anonymous/));
  });

  it.each([
    ['CA', { CASHE_TLS_CA: 'other/ca.crt' }],
    ['default CA', { CASHE_TLS_CA: '' }],
    ['client certificate', billingOf('other')],
    ['server name', { CASHE_TLS_SERVER_NAME: 'elsewhere' }],
  ])('name a wrong %s while they connect, although a node is down', async (_, env) => {
    const [unused] = await freePorts(1);
    const addresses = `${settings['CASHE_URL']},localhost:${unused}`;
    const errors = await countInBoth({ ...env, CASHE_URL: addresses });
    expect(errors).toEqual(both(/(no node has served the call|unauthenticated): .*certificate/i));
  });

  it('end a watch that the cluster rejects', async () => {
    const watchers = languages.map((language) =>
      startExample(project, language, 'watch', { ...settings, CASHE_TOKEN_FILE: '' }),
    );
    programs.push(...watchers);
    expect(await Promise.all(watchers.map(({ stderr }) => text(stderr)))).toEqual(
      both(/anonymous/),
    );
  });

  it('resume a watch after the loss of its node, and after a token rotation', async () => {
    // The watches begin on the first node, because the second address opens only later.
    const [laterPort] = await freePorts(1);
    const env = { ...settings, CASHE_URL: `localhost:${ports[0]},localhost:${laterPort}` };
    const watchers = languages.map((language) => {
      const program = startExample(project, language, 'watch', env);
      const lines: string[] = [];
      createInterface(program.stdout).on('line', (line) => lines.push(line));
      programs.push(program);
      return { program, lines };
    });
    const printed = (count: number): Promise<void> =>
      until(() => watchers.every(({ lines }) => lines.length >= count), `${count} lines`).catch(
        () => expect(watchers.map(({ lines }) => lines.length)).toEqual([count, count]),
      );

    await printed(1);
    await cashe.set('config:a', 'before');
    await printed(2);
    await nodes[0].kill();
    await cashe.set('config:a', 'meanwhile');
    relay.listen(laterPort, '127.0.0.1');
    await printed(3);
    await asAdmin(`cashe access token rotate shop > new.token && mv new.token cluster/shop.token
      cashe access token retire shop`);
    await cashe.set('config:b', 'rotated');
    await printed(4);
    const expected = [
      'config',
      'config config:a=before',
      'config config:a=meanwhile',
      'config config:a=meanwhile config:b=rotated',
    ];
    expect(watchers.map(({ lines }) => lines)).toEqual([expected, expected]);
  });
});
