// Adds RPCs to a copy of the repository, and uses them after nothing but `./gen.sh proto`.
import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';

const root = join(__dirname, '../..');
const copy = mkdtempSync(join(tmpdir(), 'cashe-gen-'));
afterAll(() => rmSync(copy, { recursive: true }));

const run = (command: string, ...args: string[]): string =>
  execFileSync(command, args, { cwd: copy, encoding: 'utf8' });

const service = `
// Greeter greets.
service Greeter {
  // Greet says hello to a name.
  rpc Greet(GreetRequest) returns (GreetResponse) {
    option idempotency_level = NO_SIDE_EFFECTS;
  }
  // Chant repeats the greeting.
  rpc Chant(GreetRequest) returns (stream GreetResponse);
}
message GreetRequest {
  string name = 1;
  sint32 times = 2; // +nonzero
}
message GreetResponse { string text = 1; }
`;

const program = `import { connectGrpc } from '@cashe/client/grpc';
import { ClusterService, GreeterService, WatchTopologyResponse } from '@cashe/proto';
import { Server, ServerCredentials, type UntypedServiceImplementation } from '@grpc/grpc-js';

const server = new Server();
let attempts = 0;
server.addService({ watchTopology: ClusterService.watchTopology, ...GreeterService }, {
  watchTopology: (call: any) => call.write(WatchTopologyResponse.create({ groupCount: 1 })),
  greet: ({ request }: any, done: any) =>
    done(attempts++ === 0 ? { code: 14 } : null, { text: 'hello ' + request.name }),
  chant: (call: any) => call.write({ text: 'hey' }, () => call.end()),
} as UntypedServiceImplementation);
server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), async (_, port) => {
  const { greeter, close } = await connectGrpc('127.0.0.1:' + port, { lazy: true, timeoutMs: 1e5 });
  console.log((await greeter.greet({ name: 'Ada' })).text, attempts);
  for await (const { text } of greeter.chant()) console.log(text);
  // @ts-expect-error There is no such field.
  await greeter.greet({ nome: 'Ada' }).catch(({ code }) => console.log(code));
  await close();
  server.forceShutdown();
});`;

it('gives the generated client a new service, with its types, comments and retries', () => {
  const packages = [
    'packages/client',
    'packages/core/codec',
    'packages/core/engine',
    'packages/proto',
  ];
  const filter = (path: string): boolean => !/\/(dist|test)$/.test(path);
  const paths = ['buf.yaml', 'gen.sh', 'package.json', 'proto', 'scripts', 'third_party'];
  for (const path of [...paths, 'packages/server/scripts', 'tsconfig.base.json', ...packages]) {
    cpSync(join(root, path), join(copy, path), { recursive: true, filter });
  }
  symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'));
  // The copies find each other here, before the checkout's packages.
  mkdirSync(join(copy, 'packages/node_modules/@cashe'), { recursive: true });
  for (const folder of packages) {
    symlinkSync(join(copy, folder), join(copy, 'packages/node_modules/@cashe', basename(folder)));
  }
  appendFileSync(join(copy, 'proto/cashe/v1/lock.proto'), service);

  run('./gen.sh', 'proto');

  const compiler = join(root, 'node_modules/.bin/tsc');
  run(compiler, '-b', '--noCheck', 'packages/client', 'packages/proto');
  writeFileSync(join(copy, 'packages/program.mts'), program);
  const flags = '--ignoreConfig --strict --skipLibCheck --module nodenext --types node'.split(' ');
  run(compiler, ...flags, 'packages/program.mts');
  expect(run(process.execPath, 'packages/program.mjs')).toBe(
    'hello Ada 2\nhey\nINVALID_ARGUMENT\n',
  );
  expect(readFileSync(join(copy, 'packages/client/dist/grpc/gen/services.d.ts'), 'utf8')).toMatch(
    /\/\*\* Greet says hello to a name\. \*\/\s+greet\(/,
  );
});
