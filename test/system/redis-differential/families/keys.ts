import type { Reply } from '@cashe/codec';
import type { Draw } from '../harness/draw.js';
import type { Family, Generator } from '../harness/family.js';
import { shapeOnly, sorted } from '../harness/normalizers.js';

const database: Generator = (draw) => draw.pick(0, 0, 0, 1, 1, 15, 16, 2 ** 31);
const pattern: Generator = (draw) =>
  draw.pick('*', draw.key(), draw.bytes(5, 'abc**?[]^-\\'), `[${draw.bytes(4, 'abc^-\\')}]*`);

function expire(draw: Draw, name: string, unit: Parameters<Draw['expiry']>[0]) {
  const edges = ['-9223372036854775808', '-9223372036854775', '-9223372036854776', '-5'];
  if (unit !== 'PXAT') edges.push('9223372036854775807');
  const time = draw.chance(0.1) ? draw.pick(...edges) : draw.expiry(unit);
  return [name, draw.key(), time, draw.many(0, 2, () => draw.pick('NX', 'XX', 'gt', 'LT'))];
}

/** What DUMP returns for the string `v` and for the list `a`, and a wrong checksum. */
const payloads = [
  '000176090041fa9f7e4dbee97f',
  '0101016109002542035fd94687d3',
  '000176090000000000000000ff',
].map((hex) => Buffer.from(hex, 'hex').toString('latin1'));

function restore(draw: Draw) {
  const option = () =>
    draw.pick('REPLACE', 'replace', ['IDLETIME', draw.pick(5, -1)], ['FREQ', draw.pick(5, 256)]);
  const ttl = draw.pick(0, -1, draw.expiry('PX'));
  return ['RESTORE', draw.key(), ttl, draw.pick(...payloads), draw.many(0, 2, option)];
}

export const keys: Family = {
  name: 'keys',
  generators: [
    (draw) => ['MSET', draw.many(1, 4, () => [draw.key(), draw.bytes(4)])],
    (draw) => ['SET', draw.key(), draw.bytes(4), 'EX', draw.expiry('EX')],
    (draw) => [draw.pick('DEL', 'UNLINK', 'EXISTS', 'TOUCH'), draw.many(1, 3, () => draw.key())],
    (draw) => [draw.pick('RPUSH', 'SADD'), draw.key(), draw.bytes(2, 'ab')],
    (draw) => ['HSET', draw.key(), draw.integer(1, 3), draw.bytes(2, 'ab')],
    (draw) => [draw.pick('TYPE', 'PERSIST', 'GET'), draw.key()],
    (draw) => [draw.pick('TTL', 'PTTL', 'EXPIRETIME', 'PEXPIRETIME'), draw.key()],
    (draw) => draw.pick(expire(draw, 'EXPIRE', 'EX'), expire(draw, 'PEXPIRE', 'PX')),
    (draw) => draw.pick(expire(draw, 'EXPIREAT', 'EXAT'), expire(draw, 'PEXPIREAT', 'PXAT')),
    (draw) => [draw.pick('RENAME', 'RENAMENX'), draw.key(), draw.key()],
    (draw) => [
      'COPY',
      draw.key(),
      draw.key(),
      draw.maybe('DB', database(draw)),
      draw.maybe('REPLACE'),
    ],
    (draw) => draw.pick(['DUMP', draw.key()], restore(draw)),
    (draw) => ['MOVE', draw.key(), database(draw)],
    (draw) => ['SELECT', database(draw)],
    (draw) => ['KEYS', pattern(draw)],
    (draw) => [
      'SCAN',
      0,
      'COUNT',
      1000,
      draw.maybe('MATCH', pattern(draw)),
      draw.maybe('TYPE', draw.pick('string', 'LIST', 'zset')),
    ],
    (draw) =>
      draw.chance(0.1)
        ? [draw.pick('FLUSHDB', 'FLUSHALL'), draw.maybe(draw.pick('ASYNC', 'sync'))]
        : draw.pick('DBSIZE', 'RANDOMKEY'),
    (draw) =>
      draw.pick(
        'TIME',
        'UNWATCH',
        ['PING', draw.maybe('x')],
        ['ECHO', draw.bytes(4)],
        [draw.pick('PUBLISH', 'SPUBLISH'), draw.key(), 'x'],
      ),
  ],
  normalizers: {
    dump: shapeOnly,
    randomkey: shapeOnly,
    time: shapeOnly,
    scan: (reply) => (reply as Reply[]).map(sorted),
  },
  excludes: ([name, ...args]) =>
    // Cursors other than 0 are specific to a server. Cashe also reads the empty one as 0.
    (/^scan$/i.test(name!) && /^([ +-]?\d*[1-9]\d*)?$/.test(args[0] ?? '0')) ||
    // Redis matches the empty key with `*`, but not with `**`.
    args.some((arg) => /^\*\*+$/.test(arg)),
};
