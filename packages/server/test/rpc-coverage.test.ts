// Every RPC in proto/ has a handler and a caller. The test reads the .proto files themselves, so it
// also fails for an RPC whose code has not been generated yet.
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { join } from 'node:path';
import { connect } from '@cashe/client';
import { status } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { dataCalls } from '../../client/test/grpc/support/schema.js';
import { rawRaftService } from '../src/rpc/service.js';
import { ApiFixture } from './support/api-fixture.js';

/** The RPCs that have no SDK method on purpose, and why. */
const leftOut = {
  'KV/Session': 'It carries the other methods.',
  'Locks/Renew': 'A lock renews itself.',
  'Locks/Release': 'It is a method of the lock.',
};

/** The SDK methods that are not named after their RPC. */
const renamed = {
  'KV/Execute': 'commands.execute',
  'Locks/Acquire': 'lock',
  'Locks/Register': 'register',
  'Locks/GetHolder': 'elected',
  'Locks/Observe': 'followElected',
};

const filesIn = (folder: string, suffix: string): string[] =>
  readdirSync(folder, { recursive: true })
    .filter((name) => name.endsWith(suffix))
    .map((name) => join(folder, name));

const protoFolder = join(__dirname, '../../../proto');
const rpcs = Object.values(loadSync(filesIn(protoFolder, '.proto'), { includeDirs: [protoFolder] }))
  .filter((definition) => !('format' in definition))
  .flatMap((service) => Object.values(service))
  .map(({ path, originalName }) => ({ path, name: path.split('.').at(-1), method: originalName }));
const peerRpcs = rpcs.filter(({ path }) => path.startsWith('/cashe.raft.'));
const publicRpcs = rpcs.filter((rpc) => !peerRpcs.includes(rpc));

let fixture: ApiFixture;
beforeAll(async () => {
  fixture = await ApiFixture.start();
});
afterAll(() => fixture.close());

it('the client port has a handler for every public RPC', async () => {
  const session = connectHttp2(`http://127.0.0.1:${fixture.port}`);
  const control = { path: '/cashe.v1.KV/NoSuchMethod' };
  const unhandled = [];
  for (const { path } of [...publicRpcs, control]) {
    const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
    // A handler rejects this malformed message without running anything.
    const call = session.request(headers).end(Buffer.from([0, 0, 0, 0, 1, 0xff]));
    const [response] = await once(call.resume(), 'response');
    if (Number(response['grpc-status']) === status.UNIMPLEMENTED) unhandled.push(path);
  }
  session.close();
  expect(unhandled).toEqual([control.path]);
}, 60_000);

/** The commands with which a typed call's template can begin. */
function commandsOf([first]): string[] {
  if (typeof first === 'string') return [first];
  return first.choices.flatMap(({ steps }) => commandsOf(steps.filter(({ field }) => !field)));
}

function sdkMethodsOf({ path, name, method }): string[] {
  if (name in renamed) return [renamed[name]];
  if (name.startsWith('KV/')) return [method];
  if (name.startsWith('Cluster/')) return [`admin.${method}`];
  const typed = dataCalls.find((call) => call.path === path);
  if (typed === undefined) return ['an entry in renamed or leftOut'];
  return commandsOf(typed.template).map((command) => `commands.${command.toLowerCase()}`);
}

it('the SDK has a method for every public RPC that is not left out on purpose', async () => {
  const cashe = await connect(`127.0.0.1:${fixture.port}`, { lazy: true });
  const lacks = (method: string): boolean =>
    typeof method.split('.').reduce((owner, name) => owner[name], cashe) !== 'function';
  const missing = publicRpcs
    .filter(({ name }) => !(name in leftOut))
    .flatMap((rpc) =>
      sdkMethodsOf(rpc)
        .filter(lacks)
        .map((method) => `${rpc.name} needs ${method}`),
    );
  await cashe.close();
  expect(missing).toEqual([]);
  const listed = Object.keys({ ...leftOut, ...renamed });
  expect(publicRpcs.map(({ name }) => name)).toEqual(expect.arrayContaining(listed));
}, 60_000);

it('every peer RPC is registered, for which the compiler demands a handler', () => {
  const pathsOf = (methods): string[] => methods.map(({ path }) => path).sort();
  expect(pathsOf(Object.values(rawRaftService))).toEqual(pathsOf(peerRpcs));
});

it("every peer RPC is named by a caller in the server's transport", () => {
  const source = filesIn(join(__dirname, '../src/rpc'), '.ts')
    .map((file) => readFileSync(file, 'utf8'))
    .join('');
  const isCalled = ({ method }): boolean =>
    new RegExp(`\\bRaftService\\.${method}\\b|[,:?] '${method}'`).test(source);
  expect(peerRpcs.filter((rpc) => !isCalled(rpc))).toEqual([]);
});
