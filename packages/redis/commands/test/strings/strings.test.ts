// What is specific to Cashe. test/system/redis-differential compares the rest with Redis.
import { OK_REPLY } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { errorWith, granting, unit } from '../support/expectations.js';
import { ModelServer } from '../support/model-server.js';

function serverWith(environment) {
  return Object.assign(new ModelServer(), { environment });
}

describe('the default TTL', () => {
  it.each([
    'SET k v',
    'SET k v KEEPTTL',
    'SETNX k v',
    'GETSET k v',
    'MSET k v',
    'MSETNX k v',
    'INCR k',
    'INCRBYFLOAT k 1.5',
    'APPEND k v',
    'SETRANGE k 3 v',
    'SETBIT k 9 0',
  ])('applies to the key that %s creates', (line) => {
    const server = serverWith({ defaultTtlMs: 5000 });
    server.send([unit(line)]);
    expect(server.run('PTTL', 'k')).toBe(5000);
  });

  it.each(['SET k 2 KEEPTTL', 'INCR k', 'INCRBYFLOAT k 1', 'APPEND k 1', 'SETBIT k 0 1'])(
    'is not restarted by %s',
    (line) => {
      const server = serverWith({ defaultTtlMs: 5000 });
      server.run('SET', 'k', 1);
      server.nowMs += 2000;
      expect(server.send([unit(line)]).changes).toHaveLength(1);
      expect(server.run('PTTL', 'k')).toBe(3000);
    },
  );

  it('yields to an explicit TTL and to PERSIST', () => {
    const server = serverWith({ defaultTtlMs: 5000 });
    server.run('SET', 'k', 1, 'EX', 60);
    expect(server.run('TTL', 'k')).toBe(60);
    server.run('GETEX', 'k', 'PERSIST');
    server.run('INCR', 'k');
    expect(server.run('TTL', 'k')).toBe(-1);
  });
});

describe('limits', () => {
  it.each([
    'SET k 123456789',
    'APPEND k 12345',
    'SETRANGE k 8 x',
    'SETRANGE k 9223372036854775807 x',
    'SETBIT k 64 1',
    'INCRBY k 100000000',
    'MSET other 1 k 123456789',
  ])('%s exceeds a value limit of 8 bytes and changes nothing', (line) => {
    const server = serverWith({ valueBytesMax: 8 });
    server.run('SET', 'k', '1234');
    const { replies, changes } = server.send([unit(line)]);
    expect(replies[0]).toMatch(/^-ERR .*cache\.max_value_bytes/);
    expect(changes).toEqual([]);
  });

  it('accepts a value of exactly the limit', () => {
    expect(serverWith({ valueBytesMax: 8 }).run('SETBIT', 'k', 63, 1)).toBe(0);
  });

  it('rejects a key of more than 16 KiB, also in MGET', () => {
    const server = new ModelServer();
    expect(server.run('SET', 'k'.repeat(16_384), 'v')).toEqual(OK_REPLY);
    expect(server.run('SET', 'k'.repeat(16_385), 'v')).toEqual(errorWith('16385 bytes'));
    expect(server.run('MGET', 'k'.repeat(16_385))).toEqual(errorWith('16385 bytes'));
  });

  it('ends LCS of long strings with the budget error', () => {
    const server = new ModelServer();
    server.run('MSET', 'short', 'ab'.repeat(200), 'long', 'ba'.repeat(1500));
    expect(server.run('LCS', 'short', 'long', 'LEN')).toBe(400);
    expect(server.run('LCS', 'long', 'long')).toEqual(errorWith('work budget'));
  });

  it('ends BITOP of many large sources with the budget error', () => {
    const server = new ModelServer();
    server.run('SETRANGE', 'k', 500_000, 'x');
    expect(server.run('BITOP', 'OR', 'to', ...Array(40).fill('k'))).toEqual(errorWith('budget'));
  });

  it('logs only the changed part of a large string', () => {
    const server = new ModelServer();
    server.run('SET', 'k', 'x'.repeat(10_000));
    const { changes } = server.send(['APPEND k y', 'SETRANGE k 5 y', 'SETBIT k 0 1'].map(unit));
    expect(changes.map((change) => change.length < 20)).toEqual([true, true, true]);
  });
});

describe('a caller that may write but not read', () => {
  const replyTo = (line) => {
    const server = new ModelServer();
    server.run('SET', 'k', '5');
    server.authorizer = granting({ write: '' });
    return server.send([unit(line)]).replies[0];
  };

  it.each([
    'SET k get',
    'SET k v NX EX 5',
    'SETEX k 5 v',
    'MSET k v',
    'DEL k',
    'EXPIRE k 5',
    'FLUSHDB',
  ])('may run %s', (line) => {
    expect(replyTo(line)).toMatch(/^[+:$]/);
  });

  it.each([
    'SET k v gEt',
    'GETSET k v',
    'GETDEL k',
    'GETEX k',
    'INCRBY k 0',
    'APPEND k v',
    'SETBIT k 1 1',
    'BITOP NOT to k',
    'RENAME k to',
    'COPY k to',
    'MOVE k 1',
  ])('may not run %s', (line) => {
    expect(replyTo(line)).toBe('-NOPERM needs read\r\n');
  });
});

describe('keyspace events', () => {
  it('are recorded for writes that happen, and only if they are wanted', () => {
    const lines = ['SET k 1 EX 5', 'SET k 2 NX', 'INCR k', 'INCRBY k x', 'GETDEL k', 'GETDEL k'];
    const [wanting, other] = [serverWith({}), serverWith({ wantsEvents: false })];
    for (const server of [wanting, other]) server.send(lines.map(unit));
    const events = wanting.publications.map(({ eventClass, event }) => `${eventClass} ${event}`);
    expect(events).toEqual(['n new', '$ set', 'g expire', '$ incrby', 'g del']);
    expect(other.publications).toEqual([]);
  });
});
