import { encodeCommandRequest, OpsEncoder, opFor, surveyBatch, unitOf } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { clientUses, listedClients } from '../../../src/frontends/shared/overview/client-uses.js';
import { Clients } from '../../../src/telemetry/activity/clients.js';

const policy = { tokens: ['old', 'new'].map((sha256) => ({ name: 'app', sha256 })) };
const listed = (clients: Clients) => listedClients(clientUses(clients, policy));
const clientOf = (name: string, tokenSha256 = 'new', port = 1) => ({
  name,
  caller: { origin: { principal: 'token/app', address: `[::1]:${port}` }, tokenSha256 },
});

it("sums a client's connections, follows AUTH, and forgets a client that has left", () => {
  const clients = new Clients();
  const pool = [1, 2].map((port) => clientOf('web', 'old', port));
  const meters = pool.map((client) => clients.open('redis', client));
  for (let second = 0; second < 60; second++) {
    for (const meter of meters) Object.assign(meter, { ops: 5, sentBytes: 100 });
    clients.tick();
  }
  expect(listed(clients)).toMatchObject([
    {
      address: '[::1]',
      connections: 2,
      opsPerMinute: 600,
      sentBytesPerSecond: 200,
      usesOldSecret: true,
    },
  ]);
  pool[0].caller = clientOf('web').caller;
  clients.close(meters[1]);
  for (let second = 0; second < 700; second++) clients.tick();
  expect(listed(clients)).toMatchObject([
    { connections: 1, opsPerMinute: 0, usesOldSecret: false },
  ]);
});

it('shows a busy client and an idle old secret among countless names', () => {
  const clients = new Clients();
  clients.open('redis', clientOf('idle', 'old'));
  const busy = clients.open('sdk', clientOf('busy'));
  for (let second = 0; second < 5; second++) {
    for (let at = 0; at < 3_000; at++) {
      const call = clients.call('grpc', clientOf(`${second} ${at} ${'x'.repeat(500)}`));
      call.ops = 10;
      clients.close(call);
    }
    expect(clients.all().length).toBeLessThan(1_030);
    busy.ops = 100_000;
    clients.tick();
  }
  const uses = listed(clients);
  expect(uses.slice(0, 2).map(({ name }) => name)).toEqual(['busy', '*']);
  expect(uses.filter((one) => one.usesOldSecret)).toMatchObject([{ connections: 1 }]);
  expect(Math.max(...uses.map(({ name }) => name.length))).toBe(128);
});

it('logs a flush although the same principal clears prefixes all the time', () => {
  const commands: string[] = [];
  const clients = new Clients({ info: (_, { command }) => commands.push(command) });
  for (let port = 0; port < 100; port++)
    clients.call('rest', clientOf('', 'new', port)).noteClear(true);
  const meter = clients.call('redis', clientOf(''));
  for (let second = 0; second <= 10; second++) {
    meter.noteCommand('flushAll');
    clients.tick();
  }
  expect(commands).toEqual([...Array(10).fill('clear of a prefix'), 'FLUSHALL', 'FLUSHALL']);
});

it('counts the ops and commands of a batch, and survives any damage to it', () => {
  const transaction = {
    commands: [['GET', 'flushall'], ['flushdb']],
    isTransaction: true,
    watches: ['w'],
  };
  const units = [unitOf(['SET', 'k', 'v'.repeat(300)]), transaction];
  const encoder = new OpsEncoder();
  encoder.add(opFor.delete('k'));
  encoder.add(
    opFor.execute('k', encodeCommandRequest({ database: 2, protocol: 3, units, scripts: ['s'] })),
  );
  const batch = encoder.finish(new Uint8Array(8).fill(1));
  const survey = (bytes: Uint8Array) => {
    const found = {
      ops: 0,
      names: [],
      noteCommand: (name) => found.names.push(name),
      noteClear: () => 0,
    };
    surveyBatch(bytes, 'write', found);
    return found;
  };
  expect(survey(batch)).toMatchObject({ ops: 4, names: ['flushdb'] });
  fc.assert(
    fc.property(
      fc.nat(40),
      fc.nat(255),
      (at, byte) => survey(batch.with(at, byte)).ops < batch.length,
    ),
  );
});
