// What the comparison with Redis cannot see: waits, keys, randomness and the order of replies.
import { NULL_ARRAY } from '@cashe/codec';
import { formatDouble, formatRounded } from '../../src/collections/shared/double.js';
import { commandNamed, keysOf } from '../../src/index.js';
import { ModelServer } from '../support/model-server.js';
import { numbered } from './support.js';

function waitOf(command: string) {
  const args = command.split(' ');
  return commandNamed(args[0]).blocking(args);
}

describe('a blocking command', () => {
  it.each([
    ['blpop a b 0', ['a', 'b'], 0],
    ['brpop a 0.0001', ['a'], 1],
    ['blmove a b left right 2', ['a'], 2000],
    ['brpoplpush a b 1.5', ['a'], 1500],
    ['blmpop 3 2 a b left count 2', ['a', 'b'], 3000],
    ['bzpopmax a b 1', ['a', 'b'], 1000],
    ['bzmpop 3 1 a min', ['a'], 3000],
  ])('%s waits for its sources', (command, keys, timeoutMs) => {
    expect(waitOf(command)).toEqual({ keys, timeoutMs, consumes: true });
  });

  it('XREAD waits only with BLOCK', () => {
    expect(waitOf('xread streams block 0')).toBeUndefined();
    expect(waitOf('xread block 5 streams a 0')).toMatchObject({ timeoutMs: 5, consumes: false });
  });
});

it.each([
  ['zunionstore out 2 a b weights 1 2', ['out', 'a', 'b']],
  ['zinter 1 a withscores', ['a']],
  ['sintercard 2 a b limit 1', ['a', 'b']],
  ['blmpop 0 2 a b left', ['a', 'b']],
  ['bzpopmin a b 0', ['a', 'b']],
  ['xread count 1 streams streams b 0 0', ['streams', 'b']],
  ['xread streams a b 0', []],
  ['lmpop junk a left', []],
])('%s declares its keys', (command, keys) => {
  const args = command.split(' ');
  expect(keysOf(commandNamed(args[0]), args)).toEqual(keys);
});

describe('a random selection', () => {
  const members = numbered('m', 20);

  it('reaches every member, and repeats none for a positive count', () => {
    const server = new ModelServer();
    server.run('zadd', 'k', ...members.flatMap((member) => [1, member]));
    const picks = Array.from({ length: 40 }, () => server.run('zrandmember', 'k', 5));
    expect(picks.filter((pick) => new Set(pick).size !== 5)).toEqual([]);
    expect(new Set(picks.flat())).toEqual(new Set(members));
    expect(new Set(server.run('zrandmember', 'k', -400))).toEqual(new Set(members));
  });

  it('by SPOP removes exactly the members that it returns', () => {
    const server = new ModelServer();
    server.run('sadd', 'k', ...members);
    const popped = [...server.run('spop', 'k', 12), server.run('spop', 'k')];
    expect([...popped, ...server.run('smembers', 'k')].sort()).toEqual(members.toSorted());
  });
});

it('returns small hashes and sets in order', () => {
  const server = new ModelServer();
  server.run('hset', 'h', 'c', 1, 'a', 2, 'b', 3);
  server.run('sadd', 's', 10, -1, 9, '9007199254740993', '9007199254740992');
  expect(server.run('hgetall', 'h')).toEqual(['a', '2', 'b', '3', 'c', '1']);
  expect(server.run('smembers', 's').join()).toBe('-1,9,10,9007199254740992,9007199254740993');
});

it('returns the score with a rank, as Redis 7.2 does', () => {
  const server = new ModelServer();
  server.run('zadd', 'k', 1.5, 'a', 2, 'b');
  expect(server.run('zrevrank', 'k', 'a', 'WithScore')).toEqual([1, '1.5']);
  expect(server.run('zrank', 'k', 'none', 'withscore')).toEqual(NULL_ARRAY);
  expect(server.run('zrank', 'k', 'a', 'withscores').text).toBe('ERR syntax error');
});

it('keeps the last ID of an empty stream, and never goes back with the clock', () => {
  const server = new ModelServer();
  const first = server.run('xadd', 'k', 'maxlen', 0, '*', 'f', 'v');
  server.wallOffsetMs -= 5000;
  expect([first, server.run('xlen', 'k')]).toEqual(['1800000001000-0', 0]);
  expect(server.run('xadd', 'k', '*', 'f', 'v')).toBe('1800000001000-1');
});

it.each([
  [0.1, '0.10000000000000001'],
  [-1e17, '-1e+17'],
  [1e16, '10000000000000000'],
  [0.00001, '1.0000000000000001e-05'],
  [2 ** -25, '2.9802322387695312e-08'],
  [1700000000.5, '1700000000.5'],
  [1700000000 + 1 / 256, '1700000000.0039062'],
  [1700000000 + 3 / 256, '1700000000.0117188'],
  [Number.NEGATIVE_INFINITY, '-inf'],
])('formats %d as C does', (value, text) => expect(formatRounded(value, 17)).toBe(text));

it.each([
  '0.1',
  '-0.000001',
  '1e-7',
  '1.2345e-4',
  '12345.678',
  '1.23456789012e+4',
  '1e+19',
  '100000000000000000',
  '12345678901230000000',
])('prints the score %s as Redis does', (text) => expect(formatDouble(Number(text))).toBe(text));
