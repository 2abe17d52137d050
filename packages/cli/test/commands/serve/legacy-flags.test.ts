// Checks the node options that result from the command lines of the servers that Cashe replaces.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { loadConfig } from '@cashe/server/config';
import { afterAll, describe, expect, it } from '@jest/globals';
import { runProgram } from '../../../src/program/program.js';
import { cashe } from '../../support/command.js';
import { fakeIo } from '../../support/io.js';

const directory = mkdtempSync(join(tmpdir(), 'cashe-legacy-'));
afterAll(() => rmSync(directory, { recursive: true }));

function fileOf(name, content) {
  writeFileSync(join(directory, name), JSON.stringify(content));
  return join(directory, name);
}

async function load(line, variables = {}) {
  const loaded = [];
  const serve = async (flags, configFile) => {
    loaded.push(loadConfig({ flags, configFile, variables, terminal: false }));
    return 0;
  };
  await runProgram(line.split(' ').filter(Boolean), { serve }, fakeIo(), '0');
  expect(loaded).toHaveLength(1);
  return loaded[0];
}

describe('raft-cache', () => {
  it('has one flag for the defaults of its first node', async () => {
    const { options, warnings } = await load('--defaults=raft-cache');
    expect(options).toMatchObject({
      id: 'node1',
      raftListen: { host: 'localhost', port: 8081 },
      listen: { port: 9081 },
      http: { rest: { port: 8000 }, compat: true },
      join: undefined,
    });
    expect(warnings).toEqual([]);
  });

  it.each(['8081', '8082'])(
    'joins through the API endpoint, with --leader-addr on %s',
    async (port) => {
      const { options, warnings } = await load(
        '--local-id=node-2 --raft-addr=localhost:8082 --raft-dir=temp2/ --max-pool=3 ' +
          `--leader-addr=localhost:${port} --port=:8001 ` +
          '--leader-api-endpoint=http://localhost:8000',
      );
      expect(options).toMatchObject({
        id: 'node-2',
        dataDir: 'temp2/',
        raftListen: { port: 8082 },
        listen: { port: 9082 },
        http: { rest: { port: 8001 }, compat: true },
        join: 'localhost:8000',
      });
      expect(warnings.map((line) => line.split(':')[0])).toEqual([
        '--leader-addr is ignored',
        '--max-pool is ignored',
      ]);
    },
  );

  it('takes single dashes and flags of Cashe', async () => {
    const line = '-local-id=-port -timeout 3s -listenaddr :3100 --no-compat';
    expect((await load(line)).options).toMatchObject({
      id: '-port',
      join: undefined,
      listen: { port: 3100 },
      http: { compat: false },
    });
  });
});

describe('minicacher', () => {
  it('gets its routes and default ports from -config, but not from --config', async () => {
    const file = fileOf('node1.yaml', { node: { id: 'node1' }, http: { port: 11001 } });
    expect((await load(`-config ${file}`)).options).toMatchObject({
      raftListen: { port: 12000 },
      http: { rest: { port: 11001 }, compat: true },
    });
    expect((await load(`--config ${file}`)).options).toMatchObject({
      raftListen: { port: 4000 },
      http: { compat: false },
    });
  });

  it('serves its routes when started by its variables alone', async () => {
    expect((await load('', { DCACHE_NODE_ID: 'test1' })).options).toMatchObject({
      listen: { port: 3000 },
      http: { rest: { port: 11000 }, compat: true },
    });
    expect((await load('', { CASHE_NODE_ID: 'test1' })).options.http.rest).toBeUndefined();
  });
});

describe('minicache', () => {
  const entry = (i) => [
    `node${i}`,
    { id: `node${i}`, host: 'localhost', grpc_port: 5005 + i, rest_port: 8080 + i },
  ];
  const nodes = Object.fromEntries([0, 1, 2].map(entry));
  const plain = fileOf('plain.json', { nodes, enable_https: false, server_logfile: 'x.log' });
  const secure = fileOf('secure.json', { nodes, enable_https: true, enable_client_auth: true });

  it('finds its entry by the port, and its flags override the file', async () => {
    const { options } = await load(
      '-grpc_port 5006 -rest_port 8090 -capacity 1000 -enable_https=true ' +
        `-enable_client_auth=true -verbose -config ${plain}`,
    );
    expect(options).toMatchObject({
      id: 'node1',
      raftListen: { port: 6006 },
      http: { rest: { port: 8090 }, compat: true },
      settings: { entriesMax: 1000 },
      tls: { certFile: 'certs/node1.crt', caFile: 'certs/ca.crt', clientAuth: 'require' },
      log: { file: undefined },
    });
  });

  it.each([
    ['', 'require'],
    ['-enable_client_auth=false', 'none'],
    ['-enable_https=0 -enable_client_auth', undefined],
  ])('with a TLS file and "%s" has client authentication %s', async (flags, clientAuth) => {
    const { options } = await load(`${flags} -config=${secure}`);
    expect([options.id, options.tls?.clientAuth]).toEqual(['node0', clientAuth]);
    const admitted = options.access.bindings.map(({ principal }) => principal);
    expect(admitted).toEqual(clientAuth === 'none' ? ['*'] : []);
  });

  it('joins the listed nodes if it is not one of them', async () => {
    const { options } = await load(`-grpc_port 5010 -rest_port 8090 -config ${plain}`);
    expect(options).toMatchObject({ id: `node-5010-${hostname()}`, raftListen: { port: 6010 } });
    expect(options.founders).toHaveLength(3);
  });
});

describe('the legacy flags', () => {
  it.each([
    ['--leader-addr=localhost:9', '--leader-addr: needs --leader-api-endpoint'],
    ['--leader-api-endpoint=https://h:1', 'with TLS, use --leaderaddr'],
    ['--local-id=a --id=b', '--local-id: sets the same option as --id'],
    ['--port=:1 -grpc_port 2', 'is a flag of minicache, not of raft-cache'],
    ['-enable_https=maybe', 'must be true or false'],
    ['--defaults=redis', 'must be one of raft-cache, minicache, minicacher'],
    ['--verbose', 'use --log-level debug'],
  ])('%s is a usage error', async (line, message) => {
    const ran = await cashe(['config', 'print', ...line.split(' ')]);
    expect(JSON.stringify(ran)).toContain(message);
    expect(ran.code).toBe(2);
  });

  it('are not in the help', async () => {
    const ran = JSON.stringify(await cashe(['--help-all']));
    expect(ran).toContain('--leaderaddr');
    expect(ran).not.toMatch(/local-id|grpc_port|go-config/);
  });
});
