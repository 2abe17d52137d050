import type { CommandArgs } from '@cashe/codec';
import type { Family, Generated, Generator } from '../harness/family.js';
import { sorted, sortedPairs } from '../harness/normalizers.js';
import {
  batch,
  blanked,
  count,
  counted,
  disturbance,
  EVERYTHING,
  hasForeignCursor,
  index,
  isBlockingPop,
  key,
  keys,
  name,
  names,
  randomPick,
  randomPicked,
  scan,
  scanPage,
  timeout,
} from './collection-parts.js';

const float: Generator = (draw) => draw.pick('0.1', '-2.5', '3e3', '1e-3', 'inf', 'nan', '7');
const value: Generator = (draw) => draw.pick(draw.int64(), float(draw), draw.bytes(6));

export const hashes: Family = {
  name: 'hashes',
  generators: [
    disturbance,
    (draw) => ['HSET', key(draw), batch(draw, (field) => [field, value(draw)])],
    (draw) => ['HMSET', key(draw), batch(draw, (field) => [field, value(draw)])],
    (draw) => ['HSETNX', key(draw), name(draw), value(draw)],
    (draw) => ['HDEL', key(draw), batch(draw, (field) => field)],
    (draw) => ['HINCRBY', key(draw), name(draw), draw.int64()],
    (draw) => ['HINCRBYFLOAT', key(draw), name(draw), float(draw)],
    (draw) => [draw.pick('HGET', 'HEXISTS', 'HSTRLEN'), key(draw), name(draw)],
    (draw) => ['HMGET', key(draw), names(draw)],
    (draw) => [draw.pick('HLEN', 'HGETALL', 'HKEYS', 'HVALS'), key(draw)],
    randomPick('HRANDFIELD', 'WITHVALUES'),
    scan('HSCAN'),
  ],
  normalizers: {
    hkeys: sorted,
    hvals: sorted,
    hrandfield: randomPicked,
    hscan: scanPage(sortedPairs),
  },
  excludes: hasForeignCursor,
};

/** The servers pop different members from this set, so each member is added only once. */
const POPPED = 'popped';

function wouldDiverge([command, target, ...rest]: CommandArgs): boolean {
  const popped = Number(rest[0] ?? 1);
  if (/^spop$/i.test(command!)) return target !== POPPED && popped > 0 && popped < EVERYTHING;
  return target === POPPED && rest.some((member) => !member.startsWith('once'));
}

export const sets: Family = {
  name: 'sets',
  generators: [
    disturbance,
    (draw) => ['SADD', key(draw), batch(draw, (member) => member)],
    (draw) => ['SADD', key(draw), names(draw)],
    (draw) => ['SREM', key(draw), batch(draw, (member) => member)],
    (draw) => ['SMOVE', key(draw), key(draw), name(draw)],
    (draw) => [draw.pick('SCARD', 'SMEMBERS'), key(draw)],
    (draw) => ['SISMEMBER', key(draw), name(draw)],
    (draw) => ['SMISMEMBER', key(draw), names(draw)],
    (draw) => [draw.pick('SINTER', 'SUNION', 'SDIFF'), keys(draw)],
    (draw) => [draw.pick('SINTERSTORE', 'SUNIONSTORE', 'SDIFFSTORE'), key(draw), keys(draw)],
    (draw) => ['SINTERCARD', counted(draw), draw.maybe('LIMIT', count(draw))],
    (draw) =>
      draw.pick<Generated>(
        [
          'SADD',
          POPPED,
          draw.many(1, draw.pick(9, 9, 200), () => `once${draw.integer(0, 2 ** 31)}`),
        ],
        ['SPOP', POPPED, draw.maybe(count(draw))],
        ['SPOP', key(draw), draw.pick(0, EVERYTHING)],
      ),
    randomPick('SRANDMEMBER', 'WITHVALUES'),
    scan('SSCAN'),
  ],
  normalizers: {
    sinter: sorted,
    sunion: sorted,
    sdiff: sorted,
    smembers: (reply, args) => (args[1] === POPPED ? blanked(reply) : sorted(reply)),
    spop: (reply, args) => (args[1] === POPPED ? blanked(reply) : sorted(reply)),
    srandmember: randomPicked,
    sscan: scanPage(sorted),
  },
  excludes: (args) => hasForeignCursor(args) || wouldDiverge(args),
};

const side: Generator = (draw) => draw.pick('LEFT', 'right');
const multiPop: Generator = (draw) => [counted(draw), side(draw), draw.maybe('COUNT', count(draw))];

export const lists: Family = {
  name: 'lists',
  generators: [
    disturbance,
    (draw) => ['LPUSH', key(draw), batch(draw, (item) => item)],
    (draw) => ['RPUSH', key(draw), batch(draw, (item) => item)],
    (draw) => [draw.pick('LPUSHX', 'RPUSHX'), key(draw), names(draw)],
    (draw) => [draw.pick('LPOP', 'RPOP'), key(draw), draw.maybe(count(draw))],
    (draw) => draw.pick(['LLEN', key(draw)], ['LINDEX', key(draw), index(draw)]),
    (draw) => [draw.pick('LRANGE', 'LRANGE', 'LTRIM'), key(draw), index(draw), index(draw)],
    (draw) => ['LSET', key(draw), index(draw), name(draw)],
    (draw) => ['LINSERT', key(draw), draw.pick('BEFORE', 'after'), name(draw), name(draw)],
    (draw) => ['LREM', key(draw), draw.integer(-2, 2), name(draw)],
    (draw) => [
      ['LPOS', key(draw), name(draw)],
      draw.maybe('RANK', draw.pick(draw.integer(-3, 3), index(draw))),
      draw.maybe('count', count(draw)),
      draw.maybe('MAXLEN', count(draw)),
    ],
    (draw) =>
      draw.pick(
        ['LMOVE', key(draw), key(draw), side(draw), side(draw)],
        ['RPOPLPUSH', key(draw), key(draw)],
        ['LMPOP', multiPop(draw)],
      ),
    (draw) =>
      draw.pick(
        [draw.pick('BLPOP', 'BRPOP'), keys(draw), timeout(draw)],
        ['BLMOVE', key(draw), key(draw), side(draw), side(draw), timeout(draw)],
        ['BRPOPLPUSH', key(draw), key(draw), timeout(draw)],
        ['BLMPOP', timeout(draw), multiPop(draw)],
      ),
  ],
  // In a small list, Redis uses only the low 32 bits of this index.
  excludes: ([command, , at]) => /^lset$/i.test(command!) && Math.abs(Number(at)) >= 2 ** 31,
  mayBlock: isBlockingPop,
};
