import { execFile, execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import * as proto from '@cashe/proto';
import { expect, it } from '@jest/globals';
import { messageSchemas, methodSchemas } from '../../src/admin/gen/schema.js';
import { MessageCodec } from '../../src/admin/message-codec.js';
import { adminServer } from '../support/admin-server.js';

const root = join(__dirname, '../../../..');

/** A message in which every field is set. */
function sample(type) {
  const values = {
    string: 'é',
    bytes: Buffer.of(1),
    bool: true,
    uint32: 7,
    uint64: 2 ** 40,
    enum: 1,
  };
  return Object.fromEntries(
    messageSchemas[type].map(({ name, kind, message, isRepeated, oneof }) => {
      const value = kind === 'message' ? sample(message) : values[kind];
      if (oneof) return [oneof, { $case: name, value }];
      return [name, isRepeated ? [value, value] : value];
    }),
  );
}

it('encodes and decodes every message like @cashe/proto', () => {
  const codec = new MessageCodec(messageSchemas);
  for (const type of Object.keys(messageSchemas)) {
    const reference = Reflect.get(proto, type);
    for (const message of [sample(type), reference.create()]) {
      const bytes = Buffer.from(reference.encode(message).finish());
      expect(codec.decode(type, bytes)).toEqual(message);
      expect(reference.decode(Buffer.from(codec.encode(type, message)))).toEqual(message);
    }
  }
});

it('has every RPC, and resends only those that change nothing', () => {
  const paths = (methods) => Object.values(methods).map(({ path }) => path);
  expect(paths(methodSchemas)).toEqual(paths(proto.ClusterService));
  const safe = Object.keys(methodSchemas).filter((name) => methodSchemas[name].effect !== 'write');
  expect(safe.join(' ')).toBe(
    'Status GetOverview ListMembers GetAccess GetSettings Backup WatchTopology',
  );
});

it('gains a working, typed method when an RPC is added to the proto', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'cashe-admin-'));
  const server = await adminServer((call) => {
    call.send(call.request);
    call.end();
  });
  try {
    cpSync(join(root, 'proto/cashe'), join(directory, 'cashe'), { recursive: true });
    const file = join(directory, 'cashe/v1/cluster.proto');
    const rpc = '$&\n// Echoes.\nrpc Echo(Sound) returns (Sound);';
    const source = readFileSync(file, 'utf8').replace('service Cluster {', rpc);
    writeFileSync(file, `${source}\nmessage Sound { repeated uint32 pitch_hz = 1; }\n`);
    const run = (program, ...args) =>
      execFileSync(program, args, { cwd: directory, stdio: 'pipe' });
    run(join(root, 'node_modules/.bin/buf'), 'build', '-o', 'descriptor.json');
    cpSync(join(__dirname, '../../src'), join(directory, 'src'), { recursive: true });
    symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'));
    const generator = join(root, 'scripts/generate-admin.mjs');
    run(process.execPath, generator, 'descriptor.json', 'src/admin/gen');
    expect(readFileSync(join(directory, 'src/admin/gen/admin.ts'), 'utf8')).toMatch(
      /Echoes\. \*\/\s+echo\(\s+request\?: Input<messages\.Sound>/,
    );

    writeFileSync(
      join(directory, 'main.ts'),
      `import { connectAdmin } from './src/admin/gen/index.js';
      const admin = await connectAdmin('cashe://${server.address}', { timeoutMs: 60_000 });
      process.stdout.write(JSON.stringify(await admin.echo({ pitchHz: [440] })));
      admin.close();`,
    );
    const flags = ['--bundle', '--packages=external', '--platform=node', '--format=esm'];
    run(join(root, 'node_modules/.bin/esbuild'), 'main.ts', ...flags, '--outfile=main.mjs');
    const { stdout } = await promisify(execFile)(process.execPath, [join(directory, 'main.mjs')]);
    expect(JSON.parse(stdout)).toEqual({ pitchHz: [440] });
    expect(server.calls).toEqual(['Echo']);
  } finally {
    server.close();
    rmSync(directory, { recursive: true });
  }
});
