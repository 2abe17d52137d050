// Reads the files that test/fixtures/rdb/record.sh saved with real servers, whole and damaged.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { RdbError, RdbReader, readRdbFile } from '../../src/index.js';
import { listpackElements, listpackOf } from '../../src/rdb/packed.js';
import { rdbString } from '../../src/rdb/payload.js';

const names = ['redis-6.2', 'redis-7.0', 'redis-8.8', 'valkey-9.1'];
const fileOf = (name) =>
  readFileSync(join(__dirname, `../../../../../test/fixtures/rdb/${name}.rdb`), 'latin1');
const long = 'ab'.repeat(3000);
const future = 4102444800000;

/** Returns one line per part, by key. The parts of sets and hashes are in no fixed order. */
function read(file, { chunkBytes = 7, verifies = true, stringBytesMax = 100_000 } = {}) {
  let at = -chunkBytes;
  const pull = () => {
    at += chunkBytes;
    return file.slice(at, at + chunkBytes);
  };
  const reader = new RdbReader({ pull, stringBytesMax, verifies });
  const found = {};
  for (const record of readRdbFile(reader, verifies)) {
    if (record.kind !== 'key') found[record.kind] = record.code ?? record.what;
    else {
      const lines = [...record.parts].map(({ kind, ...rest }) => Object.values(rest).join(' '));
      const name = [record.database, record.key, record.expiresAtMs].join(' ').trim();
      found[name] = /list|stream/.test(name) ? lines : lines.sort();
    }
  }
  return found;
}

describe.each(names)('a file of %s', (name) => {
  const file = fileOf(name);

  it('yields every key', () => {
    const isOld = name === 'redis-6.2';
    const expiry = isOld || name === 'redis-7.0' ? 0 : future;
    const numbers = '0 12 127 -1 -4096 4095 32767 -8388608 2147483647 -9223372036854775808';
    const isLatest = name === 'redis-8.8';
    expect(read(file)).toEqual({
      '0 binary\xff': ['\0\r\n'],
      '0 int8': ['-7'],
      '0 int16': ['30000'],
      '0 int32': ['-2000000000'],
      [`0 compressed ${future}`]: [long],
      '0 list': [...numbers.split(' '), '', long, long, 'end'],
      '0 intset16': ['-2', '1'],
      '0 intset64': ['1', '9223372036854775807'],
      '0 set:small': ['1', 'a'],
      '0 set:large': ['a', long],
      '0 hash:small': ['a 1 0', 'b two 0'],
      '0 hash:large': ['a 1 0', `b ${long} 0`],
      '0 zset:small': ['a 1', 'b -2.5', 'c Infinity'],
      '0 zset:large': ['a 0.1', `${long} -Infinity`],
      '0 stream': [
        '1-5 a,1',
        '3-0 b,3,c,4',
        '18446744073709551615-1 a,5',
        `18446744073709551615-1 ${isOld ? '3 0-0' : '4 2-0'}`,
        `GROUP,workers,3-0,${isOld ? -1 : 3}`,
        expect.stringMatching(/^CONSUMER,workers,ada,\d{13}$/),
        expect.stringMatching(/^PENDING,workers,ada,2-0,\d{13},1$/),
        isLatest ? 'PENDING,workers,,3-0,0,1' : expect.stringMatching(/^PENDING,workers,ada,3-0,/),
      ],
      '0 stream:empty': ['0-0 0 0-0', `GROUP,idle,0-0,${isOld ? 0 : -1}`],
      '3 ttls:small': [`a 1 ${expiry}`, 'b 2 0'],
      '3 ttls:large': [`a 1 ${expiry}`, `b ${long} 0`],
      '3 last': ['value'],
      ...(!isOld && { library: expect.stringMatching(/^#!lua name=lib\n/) }),
      ...(isLatest && {
        '3 idempotent': expect.arrayContaining([expect.stringMatching(/idempotency records/)]),
        '3 vectors': ['the type vectorset is not supported'],
        '3 array': ['the type array is not supported'],
      }),
    });
  });

  it('is read to its end when long strings are skipped', () => {
    const found = read(file, { stringBytesMax: 1000 });
    expect([found['0 set:large'], found['3 last']]).toEqual([['', 'a'], ['value']]);
  });

  it('is rejected if it is cut anywhere', () => {
    for (let end = 9; end < file.length; end += 37) {
      expect(() => read(file.slice(0, end), { chunkBytes: 4096 })).toThrow('is truncated');
    }
  });

  it('is rejected with an RdbError after any change', () => {
    const edit = fc.tuple(fc.nat(file.length - 10), fc.integer({ min: 1, max: 255 }));
    const property = fc.property(
      fc.uniqueArray(edit, { minLength: 1, maxLength: 3, selector: ([at]) => at }),
      (edits) => {
        const bytes = Buffer.from(file, 'latin1');
        for (const [at, mask] of edits) bytes[at + 9] ^= mask;
        expect(() => read(bytes.toString('latin1'), { chunkBytes: 4096 })).toThrow(RdbError);
      },
    );
    fc.assert(property, { seed: 1, numRuns: Number(process.env['RDB_RUNS'] ?? 100) });
  });
});

it('names other files, unknown records and the base of an AOF', () => {
  expect(() => read('')).toThrow('is not an RDB file');
  expect(() => read('REDIS0015\x1e\x01k')).toThrow(/^is too new: it has RDB version 15/);
  expect(() => read('REDIS0014\x1e\x01k')).toThrow(/^is damaged: .* type 30/);
  expect(() => read('REDIS0002\x09\x01k')).toThrow(/^is too old/);
  expect(read(`REDIS0010\xfa\x08aof-base\xc0\x01\xff${'\0'.repeat(8)}`)).toHaveProperty('aof');
});

it('reads key metadata, slot records and the field TTLs of prereleases', () => {
  const end = `\xff${'\0'.repeat(8)}`;
  expect(read(`REDIS0013\xf3\x01meta\x02\x05\0\0\x01a\x011\0\x01b\x012${end}`)).toEqual({
    '0 a': ['1', expect.stringMatching(/metadata/)],
    '0 b': ['2'],
  });
  expect(read(`VALKEY080\xf3\x03job\x01\x05\x09\xfa\x09slot-info\x011${end}`)).toStrictEqual({
    lost: expect.stringMatching(/slots that were moving/),
    slot: undefined,
  });
  const packed = rdbString(listpackOf(['f', 'v', 8]));
  expect(read(`REDIS0012\x16\x01a\x01\x07\x01f\x01v\x17\x01b${packed}${end}`)).toEqual({
    '0 a': ['f v 7'],
    '0 b': ['f v 8'],
  });
});

it.each([16_378, 2_097_146])('reads both back-lengths of an element of %d bytes', (length) => {
  const elements = ['x'.repeat(length), 'next'];
  const longer = listpackOf(elements);
  const shorter = Buffer.from(longer.replace('x\0', 'x'), 'latin1');
  shorter.writeUInt32LE(shorter.length);
  shorter[11 + length] &= 0x7f;
  for (const blob of [longer, shorter.toString('latin1')]) {
    expect([...listpackElements(blob)]).toEqual(elements);
  }
});

it('reads the records with opcode 243 that real servers wrote', () => {
  expect(read(fileOf('redis-8.8-key-metadata'))).toEqual({
    [`0 marked ${future}`]: ['1', expect.stringMatching(/metadata/)],
    '0 plain': ['2'],
  });
  expect(read(fileOf('valkey-9.1-slot-import'))).toEqual({
    '0 a': ['1'],
    '0 b': ['2'],
    lost: expect.stringMatching(/slots that were moving/),
  });
});
