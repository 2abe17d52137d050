import { mergeHyperLogLog } from '@cashe/commands';
import type { Draw } from '../harness/draw.js';
import type { Family, Generated, Generator, Normalizer } from '../harness/family.js';

const FLOAT_EDGES = [
  ...['inf', '-Infinity', 'nan', '1e4932', '1.2e4932', '-1e4932', '1e-4950', '1e-4952', '1e99999'],
  ...['0e99999', '.5', '5.', '.', '1e', '1 ', '0x1.8p3', '0X.1', '0x', '-0x1p-16445', '0x1p-16446'],
  ...['18446744073709551617', '18446744073709551619', '0.000000000000000005', '-1e-18', '0x1p-18'],
] as const;

function float(draw: Draw): string {
  if (draw.chance(0.15)) return draw.pick(...FLOAT_EDGES);
  const digits = (count: number) => draw.bytes(count, '0123456789');
  const fraction = draw.maybe(`.${digits(draw.pick(2, 25))}`).join('');
  const power = draw.chance(0.2) ? `${draw.pick('e', 'E')}${draw.integer(-30, 30)}` : '';
  return draw.pick('', '', '-', '+') + digits(draw.pick(3, 3, 22)) + fraction + power;
}

function value(draw: Draw): string {
  return draw.pick(draw.bytes(12), draw.bytes(20, 'abc'), draw.int64());
}

function expiryOption(draw: Draw): Generated {
  const unit = draw.pick('EX', 'PX', 'EXAT', 'PXAT');
  const isRelative = unit.length === 2;
  const edge = isRelative ? draw.pick('9223372036854775807', '-5') : draw.pick('1', '1000');
  return [draw.pick(unit, unit.toLowerCase()), draw.chance(0.1) ? edge : draw.expiry(unit)];
}

const pairs: Generator = (draw) => draw.many(1, 3, () => [draw.key(), value(draw)]);
const keys: Generator = (draw) => draw.many(1, 4, () => draw.key());
const index: Generator = (draw) =>
  draw.pick(draw.int64(), draw.integer(-4, 4), draw.integer(-99, 99));

/** They give keys other types and TTLs, and show what became of them. */
const surroundings: readonly Generator[] = [
  (draw) => ['DEL', draw.key(), draw.key()],
  (draw) => ['PTTL', draw.key()],
  (draw) => ['EXPIRE', draw.key(), draw.expiry('EX')],
  (draw) => [draw.chance(0.4) ? draw.pick('RPUSH', 'SADD') : 'SET', draw.key(), '7'],
];

export const strings: Family = {
  name: 'strings',
  generators: [
    ...surroundings,
    (draw) => ['SET', draw.key(), value(draw)],
    (draw) => ['SET', draw.key(), value(draw), expiryOption(draw)],
    (draw) => [
      ['SET', draw.key(), value(draw)],
      draw.many(1, 3, () => draw.pick('NX', 'xx', 'GET', 'get', 'KEEPTTL', expiryOption(draw))),
      draw.chance(0.05) ? 'PERSIST' : [],
    ],
    (draw) => [
      'GETEX',
      draw.key(),
      draw.many(0, 2, () => draw.pick('PERSIST', expiryOption(draw), expiryOption(draw))),
      draw.chance(0.05) ? draw.pick('NX', 'GET', 'KEEPTTL') : [],
    ],
    (draw) => [draw.pick('GET', 'GETDEL', 'STRLEN'), draw.key()],
    (draw) => [draw.pick('SETNX', 'GETSET', 'APPEND'), draw.key(), value(draw)],
    (draw) => ['SETEX', draw.key(), draw.expiry('EX'), value(draw)],
    (draw) => ['PSETEX', draw.key(), draw.expiry('PX'), value(draw)],
    (draw) => [draw.pick('MSET', 'MSETNX'), pairs(draw)],
    (draw) => ['MGET', keys(draw)],
    (draw) => [draw.pick('GETRANGE', 'SUBSTR'), draw.key(), index(draw), index(draw)],
    (draw) => ['SETRANGE', draw.key(), draw.integer(-1, 30), draw.bytes(4)],
    (draw) => [
      ['LCS', draw.key(), draw.key(), draw.maybe('IDX'), draw.maybe('WITHMATCHLEN')],
      [draw.maybe<Generated>('MINMATCHLEN', draw.integer(-1, 3)), draw.chance(0.2) ? 'LEN' : []],
    ],
  ],
};

export const counters: Family = {
  name: 'counters',
  generators: [
    ...surroundings,
    (draw) => ['SET', draw.key(), draw.pick(draw.int64(), float(draw))],
    (draw) => [draw.pick('INCR', 'DECR'), draw.key()],
    (draw) => [draw.pick('INCRBY', 'DECRBY'), draw.key(), draw.int64()],
    (draw) => ['INCRBYFLOAT', draw.key(), float(draw)],
    (draw) => ['INCRBYFLOAT', 'sum', draw.integer(-99_999, 99_999) / 100],
  ],
};

const unit: Generator = (draw) => draw.maybe(draw.pick('BIT', 'bit', 'BYTE'));

export const bits: Family = {
  name: 'bits',
  generators: [
    ...surroundings,
    (draw) => [
      'SET',
      draw.key(),
      draw.pick(draw.bytes(9), draw.bytes(9, '\0\0\0\x10'), draw.bytes(9, '\xff\xff\xff\xef')),
    ],
    (draw) => [
      'SETBIT',
      draw.key(),
      draw.chance(0.05) ? 2 ** 32 : draw.integer(0, 99),
      draw.pick(0, 1),
    ],
    (draw) => ['GETBIT', draw.key(), draw.pick(index(draw), draw.integer(0, 40), 2 ** 32 - 1)],
    (draw) => [
      'BITCOUNT',
      draw.key(),
      draw.chance(0.8) ? [index(draw), index(draw), unit(draw)] : [],
    ],
    (draw) => ['BITPOS', draw.key(), draw.pick(0, 1), draw.many(0, 2, () => index(draw))],
    (draw) => ['BITPOS', draw.key(), draw.pick(0, 1), index(draw), index(draw), unit(draw)],
    (draw) => ['BITOP', draw.pick('AND', 'or', 'XOR', 'NOT'), draw.key(), keys(draw)],
  ],
};

function bitFieldOperation(draw: Draw): Generated {
  const width = draw.pick(1, 4, 8, 13, 32, 53, 63, 64, draw.integer(0, 65));
  const offset = draw.chance(0.02)
    ? draw.pick(2 ** 32, `#${2 ** 32}`, '#', '#-1')
    : draw.pick(draw.integer(0, 40), draw.integer(0, 4000), `#${draw.integer(0, 3)}`);
  const field = [`${draw.chance(0.02) ? 'I' : draw.pick('i', 'u')}${width}`, offset];
  // Redis's own check overflows when SET gets a value near the minimum of 64 bits.
  const value = draw.int64().replace('-922', '-22');
  return draw.pick<Generated>(
    ['GET', field],
    ['set', field, value],
    ['INCRBY', field, draw.int64()],
    ['OVERFLOW', draw.pick('WRAP', 'sat', 'FAIL')],
  );
}

export const bitFields: Family = {
  name: 'bit fields',
  generators: [
    (draw) => draw.pick(...surroundings)(draw),
    (draw) => ['BITFIELD', draw.key(), draw.many(0, 4, () => bitFieldOperation(draw))],
    (draw) => [
      'BITFIELD',
      draw.key(),
      draw.many(1, 30, () => ['SET', 'u7', draw.integer(0, 9999), 99]),
    ],
    (draw) => ['BITFIELD', 'a', 'OVERFLOW', draw.pick('SAT', 'FAIL'), bitFieldOperation(draw)],
    (draw) => ['BITFIELD_RO', draw.key(), draw.many(0, 2, () => bitFieldOperation(draw))],
  ],
};

const counter: Generator = (draw) => draw.pick('h', 'i', 'j', draw.key());
const visitors: Generator = (draw) =>
  draw.chance(0.9)
    ? draw.many(0, 4, () => draw.bytes(draw.pick(1, 40)))
    : draw.many(200, 1200, () => draw.integer(0, 1e6));

/**
 * Drops the count that Redis caches in the header. Near 3,000 bytes, Redis may turn dense a few
 * elements earlier, so large values are compared by their registers.
 */
const comparableCounter: Normalizer = (reply) => {
  if (typeof reply !== 'string' || !reply.startsWith('HYLL')) return reply;
  if (reply.length < 2950) return reply.slice(0, 8) + reply.slice(16);
  const registers = new Uint8Array(16_384);
  mergeHyperLogLog(registers, reply);
  return registers.join();
};

export const hyperLogLogs: Family = {
  name: 'HyperLogLogs',
  generators: [
    (draw) => draw.pick(...surroundings)(draw),
    (draw) => ['PFADD', counter(draw), visitors(draw)],
    (draw) => ['PFADD', counter(draw), visitors(draw)],
    (draw) => ['PFCOUNT', draw.many(1, 2, () => counter(draw))],
    (draw) => ['PFMERGE', draw.many(1, 3, () => counter(draw))],
    (draw) => [draw.pick('GET', 'GET', 'DEL'), counter(draw)],
  ],
  normalizers: { get: comparableCounter },
};
