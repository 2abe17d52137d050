import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { Crc64 } from '../../src/rdb/crc64.js';
import { errorWith } from '../support/expectations.js';
import { ModelServer } from '../support/model-server.js';

const OK = { kind: 'status', text: 'OK' };
const sealed = (signed) => signed + new Crc64().update(signed).digest();
const keys = ['string', 'list', 'set', 'hash', 'zset', 'stream'];

function filled() {
  const server = new ModelServer();
  const many = Array.from({ length: 120 }, (_, n) => `\xff${n}`);
  for (const args of [
    ['SET', 'string', 'x'.repeat(20_000), 'EX', 100],
    ['RPUSH', 'list', 'b', '', 'a'],
    ['SADD', 'set', ...many],
    ['HSET', 'hash', ...many],
    ['ZADD', 'zset', '-inf', 'a', 0.1, 'b'],
    ...many.map((name, n) => ['XADD', 'stream', `${n * 40_000}-${120 - n}`, n % 3 ? 'f' : name, n]),
    ['XGROUP', 'CREATE', 'stream', 'group', 0],
    ['XREADGROUP', 'GROUP', 'group', 'ada', 'COUNT', 2, 'STREAMS', 'stream', '>'],
    ['XDEL', 'stream', '0-120'],
  ]) {
    expect(server.run(...args)).not.toEqual(errorWith(''));
  }
  return server;
}

it('computes the check value of CRC-64/REDIS', () => {
  const digest = new Crc64().update('1234').update('56789').digest();
  expect(Buffer.from(digest, 'latin1').reverse().toString('hex')).toBe('e9c6d914c4b8d9ca');
});

it('restores exactly the stored elements of every type, without the TTL', () => {
  const server = filled();
  for (const key of keys) {
    expect(server.run('RESTORE', 'copy', 0, server.run('DUMP', key), 'REPLACE')).toEqual(OK);
    const contentOf = (name) => {
      const { type, value, elements } = server.keys.get(name);
      return [type, value, elements?.range(0, elements.size)];
    };
    expect(contentOf('copy')).toEqual(contentOf(key));
    expect(server.run('TTL', 'copy')).toBe(-1);
  }
  expect(server.run('DUMP', 'missing')).toBeNull();
});

it('applies the options, and keeps the old value after any error', () => {
  const server = filled();
  const restore = (...args) => server.run('RESTORE', 'list', ...args);
  const payload = server.run('DUMP', 'set');
  const fieldTtl = sealed(`\x16\x01\x01f\x01v${'\0'.repeat(6)}\x01\0\x50\0`);
  for (const [args, message] of [
    [[0, payload], 'BUSYKEY'],
    [[-1, payload, 'REPLACE'], 'Invalid TTL'],
    [[0, payload, 'FREQ', 256], 'Invalid FREQ'],
    [[0, payload, 'IDLETIME', 1, 'FREQ', 1], 'syntax'],
    [[0, `x${payload}`, 'REPLACE'], 'checksum are wrong'],
    [[0, sealed('\x02\x02\x01a\x01a\x09\0'), 'REPLACE'], 'Bad data format'],
    [[0, sealed('\x01\x00\x09\0'), 'REPLACE'], 'Bad data format'],
  ]) {
    expect(restore(...args)).toEqual(errorWith(message));
  }
  expect(server.run('LLEN', 'list')).toBe(3);
  expect(restore(0, fieldTtl, 'REPLACE')).toEqual(OK);
  expect(server.run('HPEXPIRETIME', 'list', 'FIELDS', 1, 'f')).toEqual([2 ** 46 - 1]);
  expect([restore(5000, payload, 'REPLACE'), server.run('PTTL', 'list')]).toEqual([OK, 5000]);
  expect([restore(5000, payload, 'REPLACE', 'ABSTTL'), server.run('TTL', 'list')]).toEqual([
    OK,
    -2,
  ]);
});

it('rejects a damaged payload with a valid checksum, or restores a key that dumps again', () => {
  const server = filled();
  server.run('XTRIM', 'stream', 'MAXLEN', 4);
  server.run('SET', 'string', 'short');
  const payloads = keys.map((key) => server.run('DUMP', key).slice(0, -8));
  const edits = fc.array(fc.tuple(fc.nat(2000), fc.nat(255)), { minLength: 1, maxLength: 3 });
  const property = fc.property(fc.constantFrom(...payloads), edits, (payload, changes) => {
    const bytes = Buffer.from(payload, 'latin1');
    for (const [at, byte] of changes) bytes[at % bytes.length] = byte;
    const reply = server.run('RESTORE', 'copy', 0, sealed(bytes.toString('latin1')), 'REPLACE');
    if (reply.kind === 'error') return;
    expect(server.run('RESTORE', 'again', 0, server.run('DUMP', 'copy'), 'REPLACE')).toEqual(OK);
  });
  fc.assert(property, { seed: 1, numRuns: Number(process.env['RDB_RUNS'] ?? 500) });
});

it('gives a stream that would crash some servers a version that they all reject', () => {
  const server = new ModelServer();
  const versions = [16_377, 16_378].map((length) => {
    server.run('XADD', 'stream', '*', 'f', 'x'.repeat(length));
    const payload = server.run('DUMP', 'stream');
    expect(server.run('RESTORE', 'copy', 0, payload, 'REPLACE')).toEqual(OK);
    return payload.charCodeAt(payload.length - 10);
  });
  expect(versions).toEqual([10, 79]);
});
