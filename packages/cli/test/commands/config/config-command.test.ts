// `cashe config` prints the effective configuration, and reports every error in a file.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Variables } from '@cashe/server/config';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { configActions } from '../../../src/commands/config/config-command.js';
import type { Actions } from '../../../src/program/actions.js';
import { runProgram } from '../../../src/program/program.js';
import { type FakeIo, fakeIo } from '../../support/io.js';

const configs = join(__dirname, '../../../../../configs');
let directory = '';
beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'cashe-config-'));
});
afterAll(() => rmSync(directory, { recursive: true }));

interface Ran {
  readonly code: number;
  readonly out: string;
  readonly errorLines: FakeIo['errorLines'];
}

async function run(argv: readonly string[], variables: Variables = {}): Promise<Ran> {
  const io = fakeIo();
  const actions = configActions(variables, io) as Actions;
  const code = await runProgram(['config', ...argv], actions, io, '1.2.3');
  return { code, out: io.out.join(''), errorLines: io.errorLines };
}

function written(content: string, name = 'x.yaml'): string {
  const file = join(directory, name);
  writeFileSync(file, content);
  return file;
}

describe('config print', () => {
  it('prefers flags to the environment, and the environment to the file', async () => {
    const file = written('cache: { capacity: 1, max_bytes: 1MiB }\nnode: { id: c }\n');
    const variables = { CASHE_CACHE_CAPACITY: '2', CASHE_NODE_ID: 'b', CASHE_CONFIG: file };
    const { code, out, errorLines } = await run(['print', '--id=a'], variables);
    expect([code, errorLines]).toEqual([0, []]);
    expect(out).toMatch(/^ {2}id: a +# flag --id$/m);
    expect(out).toMatch(/^ {2}capacity: 2 +# environment CASHE_CACHE_CAPACITY$/m);
    expect(out).toMatch(/^ {2}max_bytes: 1MiB +# .*x\.yaml:1$/m);
    expect(out).toMatch(/^ {2}drain_ms: 10000 +# default$/m);
  });

  it('prints a file that `config check` accepts', async () => {
    const config = `--config=${join(configs, 'local-3-nodes.yaml')}`;
    const { out } = await run(['print', config, '--id=raft1', '--restaddr=:8080']);
    expect(await run(['check', written(out)])).toMatchObject({ code: 0, errorLines: [] });
  });

  it('warns of suspicious variables, and rejects invalid ones', async () => {
    const warned = await run(['print', '--json'], { CASHE_SOMETHING_ELSE: 'x' });
    expect(warned.errorLines).toEqual([
      'cashe: warning: CASHE_SOMETHING_ELSE in the environment is not an option',
    ]);
    expect(JSON.parse(warned.out)).toHaveProperty(['node.id', 'value'], 'raft0');
    const rejected = await run(['print'], { CASHE_NODE_ID: 'a b' });
    expect([rejected.code, rejected.out]).toEqual([2, '']);
    expect(rejected.errorLines[0]).toMatch(/^cashe: CASHE_NODE_ID: must be 1 to 64/);
  });
});

describe('config check', () => {
  it('prints each problem on its own line', async () => {
    const file = written(`cache:
  capcity: 3
  eviction: LFU
nod: { id: a }
log: { level: loud, format: json }
cluster:
  genesis: [{ id: a, client: "h:1" }, { id: "a b", client: "h:2", raft: "h:3" }]
`);
    const { code, out, errorLines } = await run(['check', file]);
    expect([code, out]).toEqual([2, '']);
    expect(errorLines.map((line) => line.replace(`${file}:`, ''))).toEqual([
      '2: cache.capcity: unknown key; did you mean cache.capacity?',
      '4: nod: unknown section; did you mean node?',
      '7: cluster.genesis[0].raft: is missing: must be HOST:PORT',
      '7: cluster.genesis[1].id: must be 1 to 64 of A-Z a-z 0-9 . _ -',
      '3: cache.eviction: must be one of lru, noeviction, volatile-lru, not "LFU"',
      '5: log.level: must be one of error, warn, info, debug, not "loud"',
    ]);
  });

  it('reports every violated rule between options', async () => {
    const file = written('tls: { cert: c }\nraft: { heartbeat_ms: 45, stickiness_ms: 60 }\n');
    const { errorLines } = await run(['check', file]);
    expect(errorLines).toHaveLength(3);
    expect(errorLines[0]).toContain('tls.cert: needs tls.key and tls.ca too');
  });

  it('validates the file for each initial member', async () => {
    const file = written(`cluster:
  genesis:
    - { id: a, client: "10.0.0.1:1", raft: "10.0.0.1:2" }
    - { id: b, client: "127.0.0.1:1", raft: "127.0.0.1:2" }
    - { id: c, client: "10.0.0.3:1", raft: "10.0.0.3:2" }
`);
    const { code, errorLines } = await run(['check', file]);
    expect(code).toBe(2);
    const lines = errorLines.map((line) => /:(\d): cluster\.genesis\[\d\]\.(\w+): /.exec(line));
    expect(lines.map((found) => found?.slice(1).join(' '))).toEqual([
      '3 client',
      '3 raft',
      '5 client',
      '5 raft',
    ]);
    expect(await run(['check', file, '--insecure'])).toMatchObject({ code: 0 });
    expect((await run(['check', file, '--id=b'])).out).toBe(`${file}: no problems\n`);
  });

  it('accepts the example files, regardless of the environment', async () => {
    for (const name of ['every-option.yaml', 'local-3-nodes.yaml', 'founders.json']) {
      const file = join(configs, name);
      const { code, errorLines } = await run(['check', file], { CASHE_NODE_ID: 'a b' });
      expect([name, code, errorLines]).toEqual([name, 0, []]);
    }
  });

  it.each([
    ['cache: [', /:1: /],
    ['a: 1\na: 2\n', /:2: Map keys must be unique/],
    ['# nothing yet', /^$/],
  ])('reads %j', async (content, message) => {
    const { errorLines } = await run(['check', written(content)]);
    expect(errorLines.join('\n')).toMatch(message);
  });

  it('reports a missing file in one line', async () => {
    expect(await run(['check', '/nowhere'])).toEqual({
      code: 2,
      out: '',
      errorLines: ['cashe: /nowhere: cannot be read (ENOENT): no such file'],
    });
  });
});

describe('config example and reference', () => {
  it('print the file and the tables of the repository', async () => {
    const { out } = await run(['example']);
    expect(out).toBe(readFileSync(join(configs, 'every-option.yaml'), 'utf8'));
    expect((await run(['reference'])).out).toContain('| `node.id` | `--id ID` | raft0 |');
  });
});
