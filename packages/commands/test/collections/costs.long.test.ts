import { errorTextOf } from '@cashe/codec';
import { ModelServer } from '../support/model-server.js';
import { logged, numbered } from './support.js';

const SIZE = 1000;
const server = new ModelServer();

beforeAll(() => {
  const names = numbered('m', SIZE);
  server.run('hset', 'hash', ...names.flatMap((name) => [name, 'v']));
  server.run('sadd', 'set', ...names);
  server.run('zadd', 'zset', ...names.flatMap((name, at) => [at, name]));
  server.run('rpush', 'list', ...names);
  for (let at = 1; at <= 250; at++) server.run('xadd', 'stream', at, 'f', 'v');
});

describe('the log', () => {
  it.each([
    ['hset hash m500 w', 1],
    ['hdel hash m501', 1],
    ['sadd set new', 1],
    ['spop set', 1],
    ['zadd zset 7 new', 2],
    ['zincrby zset 7 m500', 3],
    ['zpopmin zset', 2],
    ['linsert list before m500 new', 1],
    ['lset list 400 new', 1],
    ['lrem list 1 m600', 1],
    ['rpoplpush list list', 2],
    ['ltrim list 200 -200', 2],
    ['xadd stream maxlen ~ 200 * f v', 2],
    ['xtrim stream maxlen 10', 1],
  ])('gets only the change of %s', (command, count) => {
    const { effects, bytes } = logged(server, ...command.split(' '));
    expect(effects).toBe(count);
    expect(bytes).toBeLessThan(60 * count);
  });

  it.each(['hdel hash none', 'hsetnx hash m1 w', 'zadd zset 900 m900', 'lrem list 0 none'])(
    'gets nothing from %s',
    (command) => expect(logged(server, ...command.split(' ')).effects).toBe(0),
  );

  it('gets nothing from adding a member of a set again', () => {
    server.run('sadd', 'set', 'again');
    expect(logged(server, 'sadd', 'set', 'again').effects).toBe(0);
  });
});

describe('the work budget', () => {
  const repeated = (key: string) => Array.from({ length: 500 }, () => key);
  it.each([
    ['srandmember', ['set', '-9223372036854775807']],
    ['hrandfield', ['hash', '-4000000000', 'withvalues']],
    ['sinterstore', ['out', ...repeated('set')]],
    ['zunionstore', ['out', 500, ...repeated('zset')]],
  ])('ends a huge %s without a change', (name, args) => {
    expect(errorTextOf(server.run(name, ...args))).toMatch(/exceeds its work budget/);
    expect(server.keys.has('out')).toBe(false);
  });
});
