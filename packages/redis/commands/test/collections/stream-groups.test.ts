// What the comparison with Redis cannot see: exact times, costs and the internal restore command.
import { bytesOfBinary, decodeEffects, decodeReply, isQuietEffect, unitOf } from '@cashe/codec';
import { itemsOf } from '../../src/index.js';
import { errorWith, granting } from '../support/expectations.js';
import { ModelServer } from '../support/model-server.js';
import { logged, numbered } from './support.js';

/** Returns a server on which the consumer `a` has `count` pending entries. */
function withPending(count: number): ModelServer {
  const server = new ModelServer();
  const commands = numbered('1-', count + 1).map((id) => ['xadd', 's', id, 'f', 'v']);
  server.send([{ commands, isTransaction: true, watches: [] }]);
  server.run('xgroup', 'create', 's', 'g', 0);
  server.run('xreadgroup', 'group', 'g', 'a', 'count', count, 'streams', 's', '>');
  return server;
}

it('an entry can be claimed once it has been idle for exactly the minimum', () => {
  const server = withPending(2);
  server.nowMs += 999;
  expect(server.run('xclaim', 's', 'g', 'b', 1000, '1-0', 'justid')).toEqual([]);
  expect(server.run('xautoclaim', 's', 'g', 'b', 1000, '-', 'justid')).toEqual(['0-0', [], []]);
  server.nowMs += 1;
  expect(server.run('xclaim', 's', 'g', 'b', 1000, '1-0', 'justid')).toEqual(['1-0']);
  expect(server.run('xautoclaim', 's', 'g', 'c', 1000, '-', 'justid')[1]).toEqual(['1-1']);
});

it('idle times are not negative under a leader whose clock is behind', () => {
  const server = withPending(1);
  server.wallOffsetMs -= 5000;
  expect(server.run('xpending', 's', 'g', '-', '+', 1)).toEqual([['1-0', 'a', 0, 1]]);
  expect(server.run('xclaim', 's', 'g', 'b', 0, '1-0', 'justid')).toEqual(['1-0']);
});

it.each([
  ['xack s g 1-100 1-101 1-102 1-103', 2],
  ['xreadgroup group g b streams s >', 4],
  ['xreadgroup group g b streams s 0', 1],
  ['xgroup delconsumer s g a', 3],
  ['xgroup destroy s g', 4],
])('%s logs few changes', (command, count) => {
  expect(logged(withPending(200), ...command.split(' ')).effects).toBe(count);
});

it('a second delivery takes the entry from its first consumer', () => {
  const server = withPending(2);
  server.run('xack', 's', 'g', '1-0');
  server.run('xgroup', 'setid', 's', 'g', 0);
  server.run('xreadgroup', 'group', 'g', 'b', 'streams', 's', '>');
  expect(server.run('xpending', 's', 'g')).toEqual([3, '1-0', '1-2', [['b', '3']]]);
});

it('a read that finds nothing logs no change', () => {
  const server = withPending(1);
  const read = 'xreadgroup group g a streams s >'.split(' ');
  server.run(...read);
  server.nowMs += 10;
  expect(server.send([unitOf(read)]).changes).toEqual([]);
});

it('the items of a backup recreate the groups, in chunks of any size', () => {
  const server = withPending(5);
  server.run('xclaim', 's', 'g', 'b\xff'.repeat(100), 0, '1-2', 'idle', 77);
  server.run('xgroup', 'create', 's', 'g'.repeat(200), '$');
  // A backup does not keep the count that the loss of an undelivered entry would start.
  server.run('xreadgroup', 'group', 'g', 'a', 'streams', 's', '>');
  server.run('xtrim', 's', 'maxlen', 0);
  const { items } = server.keys.get('s').elements;
  for (const element of items) {
    for (const item of itemsOf('stream', element).groupItems) {
      server.run('cashe.xrestore', 'copy', ...item);
    }
  }
  expect(server.keys.get('copy').elements.items.slice(1)).toEqual(items.slice(1));
});

it.each([
  ['PENDING none a 1-1 5 1', 'NOGROUP'],
  ['PENDING g a 1-1 5', 'syntax'],
  ['CONSUMER g a soon', 'not an integer'],
  ['GROUP g x 1', 'Invalid stream ID'],
  ['OTHER g 1 1', 'syntax'],
])('the restore of %s is rejected', (item, error) => {
  expect(withPending(1).run('cashe.xrestore', 's', ...item.split(' '))).toEqual(errorWith(error));
});

it('XREADGROUP needs read and write permission, and XACK only write', () => {
  const server = withPending(1);
  const read = 'xreadgroup group g a streams s >'.split(' ');
  for (const permission of ['read', 'write']) {
    server.authorizer = granting({ [permission]: 's' });
    expect(server.run(...read)).toEqual(errorWith('NOPERM'));
  }
  expect(server.run('xack', 's', 'g', '1-0')).toBe(1);
});

describe('the times of a consumer', () => {
  const poll = (server, name) => server.run('xreadgroup', 'group', 'g', name, 'streams', 's', '>');
  /** The idle and the inactive time of each consumer. */
  const timesOf = (server) =>
    server.run('xinfo', 'consumers', 's', 'g').map((one) => [one[5], one[7]]);

  it('tell attempts, which are recorded once per second, from deliveries', () => {
    const server = withPending(1);
    poll(server, 'a');
    server.nowMs += 999;
    poll(server, 'a');
    poll(server, 'b');
    expect(timesOf(server)).toEqual([
      [999, 999],
      [0, -1],
    ]);
    server.nowMs += 1;
    poll(server, 'a');
    expect(timesOf(server)).toEqual([
      [0, 1000],
      [1, -1],
    ]);
  });
});

describe('a command that finds nothing', () => {
  const finds = [
    'xreadgroup group g new streams s >',
    'xreadgroup group g new streams s 0',
    'xautoclaim s g new 9000 -',
    'xclaim s g new 9000 1-0',
  ];
  function drained(): ModelServer {
    const server = withPending(1);
    server.run('xreadgroup', 'group', 'g', 'a', 'streams', 's', '>');
    return server;
  }

  it.each(finds)('writes quietly: %s', (command) => {
    const { changes } = drained().send([unitOf(command.split(' '))]);
    const effects = changes.flatMap((change) => decodeEffects(bytesOfBinary(change)));
    expect(effects.map(isQuietEffect)).toEqual([true]);
  });

  it.each([
    [[finds[0]], true],
    [[finds[0], 'xadd s * f v'], false],
    [['xack s g 1-0', finds[0]], false],
  ])('aborts no WATCH in its round: after %j, EXEC runs: %s', (commands, runs) => {
    const server = drained();
    const watches = decodeReply(
      server.send([unitOf(['watch', 's'])], { isReadOnly: true }).replies[0],
    );
    const exec = { commands: [['set', 'ran', '1']], isTransaction: true, watches };
    server.send([...commands.map((command) => unitOf(command.split(' '))), exec]);
    expect(server.run('exists', 'ran')).toBe(Number(runs));
  });
});

it('CASHE.XTIDY removes no entry behind more pending ones than it examines', () => {
  const server = withPending(1100);
  server.run('xack', 's', 'g', '1-5', '1-1050');
  server.run('cashe.xtidy', 's', 'g', 'finished');
  expect([server.run('xlen', 's'), server.run('xrange', 's', '1-5', '1-5')]).toEqual([1100, []]);
});

it('CASHE.XTIDY calls no stream evictable across shards, where memory has no limit', () => {
  const server = withPending(1);
  server.view = { bytesLeft: Infinity, evictsAnyKey: false };
  expect(server.run('cashe.xtidy', 's', 'g', 'report')[1]).toBe(0);
});
