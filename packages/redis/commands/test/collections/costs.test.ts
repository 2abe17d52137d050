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

/** Returns 2 ** `pairs` members with one FNV-1a hash, as combinations of colliding parts. */
function collidingMembers(pairs: number): string[] {
  let members = [''];
  let state = 0x811c9dc5 | 0;
  while (members.length < 2 ** pairs) {
    const seen = new Map<number, string>();
    for (let number = 0; ; number++) {
      const part = (Math.imul(number, 0x9e3779b1) >>> 0).toString(36);
      let hash = state;
      for (const char of part) hash = Math.imul(hash ^ char.charCodeAt(0), 0x01000193);
      const other = seen.get(hash);
      seen.set(hash, part);
      if (other === undefined) continue;
      members = members.flatMap((member) => [member + part, member + other]);
      state = hash;
      break;
    }
  }
  return members;
}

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

describe('the work of a command', () => {
  /** Returns whether the command fits into the budget this many times in one transaction. */
  function fits(times: number, ...args: string[]): boolean {
    const commands = Array.from({ length: times }, () => args);
    const { replies } = server.send([{ commands, isTransaction: true, watches: [] }]);
    return replies[0]?.includes('exceeds its work budget') !== true;
  }

  it('includes comparing a long member', () => {
    server.run('sadd', 'long', 'x'.repeat(1e6));
    const keys = (count: number) => [`${count}`, ...Array(count).fill('long')];
    expect(fits(1, 'sintercard', ...keys(10))).toBe(true);
    expect(fits(1, 'sintercard', ...keys(100))).toBe(false);
  });

  it('includes the colliding hashes of members in ZUNION', () => {
    server.run('sadd', 'wide', ...collidingMembers(11));
    expect(fits(1, 'sintercard', '1', 'wide')).toBe(true);
    expect(fits(1, 'zunion', '1', 'wide')).toBe(false);
  });

  it('allows fewer edits in a large hash than in a small one, but not in a large list', () => {
    const wide = 'w'.repeat(900_000);
    const names = numbered('n', 8000);
    for (const field of ['a', 'b', 'c']) {
      server.run('hset', 'large hash', field, wide);
      server.run('rpush', 'large list', wide);
    }
    const pairs = names.flatMap((name) => [name, 'v']);
    expect(errorTextOf(server.run('hset', 'large hash', ...pairs))).toMatch(/its work budget/);
    expect(server.run('hlen', 'large hash')).toBe(3);
    expect(server.run('hset', 'small hash', ...pairs)).toBe(8000);
    expect(server.run('rpush', 'large list', ...names)).toBe(8003);
  });

  it('includes printing scores', () => {
    server.run('zadd', 'scores', 1, 'plain', 1e-300, 'tiny');
    expect(fits(1, 'zmscore', 'scores', ...Array(5000).fill('plain'))).toBe(true);
    expect(fits(1, 'zmscore', 'scores', ...Array(5000).fill('tiny'))).toBe(false);
  });

  it('allows searching more list items than a reply may hold', () => {
    server.run('rpush', 'searched', ...numbered('m', SIZE));
    expect(fits(300, 'lrem', 'searched', '0', 'none')).toBe(true);
    expect(fits(300, 'lrange', 'searched', '0', '-1')).toBe(false);
  });
});
