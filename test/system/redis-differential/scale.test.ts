// Commands on large collections in the real store. `SCALE=1000000` makes them larger still.
import { decodeReply, errorTextOf, unitOf } from '@cashe/codec';
import { StoreServer } from './harness/store-server.js';

const SIZE = Number(process.env.SCALE ?? 200_000);
const BATCH = 2000;

function open() {
  const server = new StoreServer({ wantsEvents: false });
  server.budget = { bytesLeft: 2 ** 28, unitBytesMax: 2 ** 28, replyBytesLeft: 2 ** 28 };
  server.budget.workLimit = { check: () => undefined };
  const run = (command: string, more = []) => {
    const reply = decodeReply(server.run(unitOf([...command.split(' '), ...more])));
    expect(errorTextOf(reply)).toBeUndefined();
    return reply;
  };
  const batches = (argsOf: (at: number) => unknown[], send: (items: string[][]) => unknown) => {
    for (let first = 0; first < SIZE; first += BATCH) {
      send(Array.from({ length: BATCH }, (_, at) => argsOf(first + at).map(String)));
    }
  };
  const transaction = (commands) => server.run({ commands, isTransaction: true, watches: [] });
  return { server, run, batches, transaction };
}

test('the cost of a delivery, claim or acknowledgement does not grow with what is pending', () => {
  const { server, run, batches, transaction } = open();
  batches((at) => ['xadd', 's', `1-${at}`, 'f', 'v'], transaction);
  run('xgroup create s g 0');
  run(`xreadgroup group g slow count ${SIZE - 10} streams s >`);
  expect(server.steps).toBeGreaterThan(SIZE);
  for (const command of [
    'xreadgroup group g fast count 5 streams s >',
    'xreadgroup group g fast streams s 0',
    'xpending s g',
    'xpending s g - + 100 fast',
    `xpending s g 1-${SIZE / 2} + 5`,
    `xautoclaim s g fast 0 1-${SIZE / 2} count 5`,
    'xclaim s g fast 0 1-777',
    'xack s g 1-5 1-777',
    'xinfo stream s full',
    'xinfo groups s',
    'xinfo consumers s g',
    'copy s copy',
    'xgroup destroy copy g',
  ]) {
    run(command);
    expect([command, server.steps < 2000]).toEqual([command, true]);
  }
  expect(run('xgroup delconsumer s g slow')).toBe(SIZE - 17);
  expect(server.steps).toBeGreaterThan(SIZE);
  expect(run('xpending s g')[0]).toBe(10);
}, 300_000);

test('searches, sorts and counts take whole collections, and charge for them', () => {
  const { server, run, batches } = open();
  batches(
    (at) => [(at % 1000) / 100, at / SIZE, at],
    (items) => run('geoadd places', items.flat()),
  );
  const charged = (reply) => (server.steps > SIZE ? reply : 'too cheap');
  expect(charged(run('geosearch places fromlonlat 5 0 byradius 900 km asc').length)).toBe(SIZE);
  const sorted = charged(run('sort places desc'));
  expect([sorted.length, sorted[0]]).toEqual([SIZE, `${SIZE - 1}`]);
  expect(charged(run('pfadd seen', sorted))).toBe(1);
  expect(Math.abs(run('pfcount seen') / SIZE - 1)).toBeLessThan(0.02);
  expect(run('geosearch places frommember 500 byradius 1 m')).toEqual(['500']);
  expect(server.steps).toBeLessThan(2000);
}, 300_000);

test('SWAPDB moves all keys', () => {
  const { server, run, batches } = open();
  batches(
    (at) => [`k${at}`, at],
    (items) => run('mset', items.flat()),
  );
  run('swapdb 0 1');
  expect([server.steps > SIZE, run('dbsize')]).toEqual([true, 0]);
  server.database = 1;
  expect([run('dbsize'), run('get k77')]).toEqual([SIZE, '77']);
}, 300_000);
