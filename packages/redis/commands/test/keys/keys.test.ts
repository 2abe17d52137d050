// What is specific to Cashe. test/system/redis-differential compares the rest with Redis.
import { slotOfBinary } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { errorWith, granting } from '../support/expectations.js';
import { ModelServer } from '../support/model-server.js';

function serverWithKeys(...keys) {
  const server = new ModelServer();
  server.run('MSET', ...keys.flatMap((key) => [key, 'v']));
  return server;
}

describe('expiry', () => {
  it('converts Unix times to cluster time and back exactly', () => {
    const server = serverWithKeys('k');
    const atMs = server.wallOffsetMs + server.nowMs + 10_499;
    server.run('PEXPIREAT', 'k', atMs);
    expect(server.run('TTL', 'k')).toBe(10);
    server.nowMs += 10_498;
    expect([server.run('PEXPIRETIME', 'k'), server.run('PTTL', 'k')]).toEqual([atMs, 1]);
    server.nowMs += 1;
    expect(server.run('PTTL', 'k')).toBe(-2);
  });

  it('rejects an equal time under GT and LT', () => {
    const server = serverWithKeys('k');
    const replies = ['NX', 'GT', 'LT', 'XX'].map((option) => server.run('EXPIRE', 'k', 5, option));
    expect(replies).toEqual([1, 0, 0, 1]);
  });

  it('shortens a TTL beyond 2^53 ms', () => {
    const server = serverWithKeys('k');
    expect(server.run('PEXPIREAT', 'k', '9223372036854775807')).toBe(1);
    expect(server.keys.get('k').expireAtMs).toBe(Number.MAX_SAFE_INTEGER);
  });
});

describe('KEYS, SCAN and RANDOMKEY', () => {
  const endless = {
    size: () => 1e9,
    scan: (_database, cursor) => ({ keys: [], cursor: cursor + 1 }),
  };

  it('end KEYS on a huge database with an error that names SCAN', () => {
    const server = Object.assign(new ModelServer(), { view: endless });
    expect(server.run('KEYS', 'a*')).toEqual(errorWith(/work budget.* SCAN/));
  });

  it('end KEYS with a pathological pattern in the same way', () => {
    const server = serverWithKeys('a'.repeat(1000));
    expect(server.run('KEYS', `*[${'b'.repeat(20_000)}]`)).toEqual(errorWith(/work budget.* SCAN/));
  });

  it('look up a pattern without wildcards', () => {
    const server = Object.assign(serverWithKeys('a*', 'ab'), { view: endless });
    expect(server.run('KEYS', 'a\\*')).toEqual(['a*']);
    expect(server.run('KEYS', 'a')).toEqual([]);
    expect(server.run('KEYS', 'a'.repeat(16_385))).toEqual([]);
  });

  it('page through all keys', () => {
    const keys = Array.from({ length: 25 }, (_, at) => `k${at}`);
    const server = serverWithKeys(...keys);
    const pages = [server.run('SCAN', 0)];
    while (pages.at(-1)[0] !== '0') pages.push(server.run('SCAN', pages.at(-1)[0]));
    expect(pages.map(([, page]) => page.length)).toEqual([10, 10, 5]);
    expect(pages.flatMap(([, page]) => page)).toEqual(keys);
    expect(server.run('SCAN', '18446744073709551615')).toEqual(['0', []]);
    expect(server.run('SCAN', '18446744073709551616')).toEqual(errorWith('invalid cursor'));
  });

  it('choose different random keys', () => {
    const server = serverWithKeys('a', 'b', 'c');
    expect(new Set(Array.from({ length: 40 }, () => server.run('RANDOMKEY'))).size).toBe(3);
  });

  it('hide keys that the caller may not read', () => {
    const server = serverWithKeys('secret', 'app:1');
    server.authorizer = granting({ read: 'app:' });
    expect([server.run('KEYS', '*'), server.run('KEYS', 'secret')]).toEqual([['app:1'], []]);
    expect(server.run('SCAN', 0)).toEqual(['0', ['app:1']]);
    for (let draw = 0; draw < 10; draw++) expect(server.run('RANDOMKEY')).toBe('app:1');
  });

  it('cover the slots of a shard without CROSSSLOT or a redirection', () => {
    const server = serverWithKeys('a', 'b');
    server.environment = { ownsSlot: (slot) => slot !== slotOfBinary('foreign') };
    expect(server.run('SCAN', 0, 'TYPE', 'string')).toEqual(['0', ['a', 'b']]);
    expect(server.run('KEYS', 'foreign')).toEqual([]);
  });
});

describe('OBJECT and MEMORY', () => {
  it('describe how Cashe stores a key', () => {
    const server = serverWithKeys('k');
    server.run('SADD', 'set', 'member');
    const encodings = ['k', 'set', 'missing'].map((key) => server.run('OBJECT', 'encoding', key));
    expect(encodings).toEqual(['raw', 'btree', null]);
    expect(server.run('OBJECT', 'REFCOUNT', 'k')).toBe(1);
    expect(server.run('OBJECT', 'IDLETIME', 'k')).toEqual(errorWith('idle time not tracked'));
    expect(server.run('OBJECT', 'FREQ', 'k')).toEqual(errorWith('frequency not tracked'));
    expect(server.run('OBJECT', 'HELP')).toHaveLength(4);
    expect(server.run('MEMORY', 'USAGE', 'k', 'SAMPLES', 0)).toBe(74);
    expect(server.run('MEMORY', 'USAGE', 'missing')).toBeNull();
  });

  it.each([
    ['OBJECT ENCODING', "'object|encoding' command"],
    ['OBJECT HELP k', "'object|help' command"],
    ['OBJECT size k', "unknown subcommand 'size'. Try OBJECT HELP."],
    ['MEMORY USAGE', "'memory|usage' command"],
    ['MEMORY USAGE k SAMPLES', 'syntax error'],
    ['MEMORY USAGE k SAMPLES -1', 'syntax error'],
    ['MEMORY DOCTOR', 'Try MEMORY HELP.'],
  ])('reject %s', (line, error) => {
    expect(new ModelServer().run(...line.split(' '))).toEqual(errorWith(error));
  });
});

it('SETTAGS takes more than 8 tags', () => {
  const server = new ModelServer();
  server.run('set', 'k', 'v');
  expect(server.run('settags', 'k', ...'123456789')).toBe(1);
});
