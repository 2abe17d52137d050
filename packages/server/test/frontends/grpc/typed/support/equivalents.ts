/**
 * For each typed call: its random fields, the command that a Redis user would write, and the
 * response that the command's reply implies. None of this is derived from the generator's table.
 */
import fc from 'fast-check';
import { bytes } from './data-client.js';

const of = fc.constantFrom;
const some = (item) => fc.array(item, { minLength: 1, maxLength: 4 });
const maybe = (item) => fc.option(item, { nil: undefined, freq: 2 });
const flag = fc.boolean();
const small = fc.nat(3);
const index = fc.integer({ min: -4, max: 4 });
const data = of('', '0', 'NX', '\xff\0', '\xc3\xa9').map(bytes);
const score = of(0, 1, 1, -2.5, 0.1, 1e300, 5e-324, Infinity, -Infinity);
const id = fc.integer({ min: 1, max: 12 }).map((ms) => `${ms}-1`);
export const KEYS: readonly string[] = ['a', 'é'];
/** The test stores a string under `text`. */
const key = of(...KEYS, ...Array(10).fill('a'), 'text');
const group = of('g', 'g', 'g', 'g', 'BLOCK');
const consumer = of('c', 'ü');
const waitMs = of(0, 0, 0, 1);
const HOUR_MS = 3_600_000;
const minIdleMs = of(0, 0, HOUR_MS);
const fields = some(fc.record({ name: data, value: data }));
const pattern = of('', 'N*', '?').map(bytes);
const scores = { min: maybe(score), max: maybe(score), minExclusive: flag, maxExclusive: flag };
const [names, members, pageSize] = [some(data), some(data), small];
/** The test adds the fields of `choice` to the request. */
const trims = [{ maxLength: 0 }, { maxLength: 2 }, { minId: '4-0' }];

const when = (condition, ...args) => (condition ? args : []);
const counted = (items) => [items.length, items];
const pairs = (r) => r.fields.map(({ name, value }) => [name, value]);
const double = (value) => `${value}`.replace('inity', '');
const bounds = ({ min = -Infinity, max = Infinity, minExclusive, maxExclusive }) => [
  (minExclusive ? '(' : '') + double(min),
  (maxExclusive ? '(' : '') + double(max),
];
const trim = (r) => [
  when(r.maxLength >= 0, 'MAXLEN', r.maxLength),
  when(r.minId, 'MINID', r.minId),
];

const as =
  (name, convert = (reply) => reply) =>
  (reply) => ({ [name]: convert(reply) });
const each = (convert) => (reply) => reply.map(convert);
const nothing = () => ({});
const optional = (name, zero) => (reply) => ({ found: reply !== null, [name]: reply ?? zero });
const fieldsOf = (flat) =>
  flat.flatMap((name, at) => when(at % 2 === 0, { name, value: flat[at + 1] }));
const entries = each(([id, flat]) => ({ id, fields: fieldsOf(flat ?? []) }));
const read = as('entries', (reply) => entries(Object.values(reply ?? {})[0] ?? []));
const scored = each(([member, score]) => ({ member, score }));
const text = (binary) => bytes(binary).toString();
const popped = (name, convert) => (reply) => ({
  found: reply !== null,
  key: text(reply?.[0] ?? ''),
  [name]: convert(reply?.[1] ?? []),
});
const changes = as(
  'results',
  each((code) => ({ found: code !== -2, changed: code === 1 })),
);
const length = (command) => [{ key }, (r) => [command, r.key], as('length')];
const scan = (command) => (r) => [command, r.key, 0, when(r.pattern.length, 'MATCH', r.pattern)];
/** The two sides run at slightly different times. */
const aboutMs = (ms) => expect.closeTo(ms, -6);

const scripts = [
  'return {KEYS, ARGV, 7, false}',
  'return nil',
  "return redis.call('RPUSH', KEYS[1], unpack(ARGV))",
];
export const LIBRARY = `#!lua name=library
redis.register_function('push', function(k, a) return redis.call('RPUSH', k[1], unpack(a)) end)
redis.register_function{function_name='echo', flags={'no-writes'},
  callback=function(k, a) return {k, a} end}`;
const invocation = { keys: fc.array(key, { maxLength: 2 }), args: fc.array(data), readOnly: flag };

export const equivalents = {
  Hashes: {
    Get: [{ key, name: data }, (r) => ['HGET', r.key, r.name], optional('value', '')],
    GetMany: [
      { key, names },
      (r) => ['HMGET', r.key, r.names],
      as('values', each(optional('value', ''))),
    ],
    Set: [
      {
        key,
        fields,
        choice: of(
          {},
          { ttlMs: HOUR_MS },
          { keepTtl: true },
          { ifAbsent: true, ttlMs: HOUR_MS },
          { ifPresent: true },
        ),
      },
      (r) => [
        ['HSETEX', r.key, when(r.ifAbsent, 'FNX'), when(r.ifPresent, 'FXX')],
        [when(r.ttlMs, 'EX', 3600), when(r.keepTtl, 'KEEPTTL'), 'FIELDS', counted(pairs(r))],
      ],
      as('applied', Boolean),
    ],
    Delete: [{ key, names }, (r) => ['HDEL', r.key, r.names], as('deleted')],
    Increment: [
      { key, name: data, delta: of('0', '1', '-2', '9223372036854775807', '-9007199254740993') },
      (r) => ['HINCRBY', r.key, r.name, r.delta],
      as('value', String),
    ],
    Length: length('HLEN'),
    Scan: [{ key, pattern, pageSize }, scan('HSCAN'), as('fields', (reply) => fieldsOf(reply[1]))],
    Expire: [
      { key, names, ttlMs: of(2 * HOUR_MS, 2000 * HOUR_MS) },
      (r) => ['HEXPIRE', r.key, r.ttlMs / 1000, 'FIELDS', counted(r.names)],
      changes,
    ],
    Persist: [{ key, names }, (r) => ['HPERSIST', r.key, 'FIELDS', counted(r.names)], changes],
    Ttl: [
      { key, names },
      (r) => ['HPTTL', r.key, 'FIELDS', counted(r.names)],
      as(
        'results',
        each((ms) => ({ found: ms !== -2, ttlMs: ms < 0 ? 0 : aboutMs(ms) })),
      ),
    ],
  },
  Lists: {
    Push: [
      { key, elements: some(data), front: flag },
      (r) => [r.front ? 'LPUSH' : 'RPUSH', r.key, r.elements],
      as('length'),
    ],
    Pop: [
      { keys: some(key), count: small, back: flag, waitMs },
      (r) => ['LMPOP', counted(r.keys), r.back ? 'RIGHT' : 'LEFT', when(r.count, 'COUNT', r.count)],
      popped('elements', each(String)),
    ],
    Move: [
      { source: key, destination: key, fromBack: flag, toFront: flag, waitMs },
      (r) => [
        'LMOVE',
        r.source,
        r.destination,
        r.fromBack ? 'RIGHT' : 'LEFT',
        r.toFront ? 'LEFT' : 'RIGHT',
      ],
      optional('element', ''),
    ],
    Get: [{ key, index }, (r) => ['LINDEX', r.key, r.index], optional('element', '')],
    Set: [{ key, index, element: data }, (r) => ['LSET', r.key, r.index, r.element], nothing],
    Range: [
      { key, offset: small, pageSize },
      (r) => ['LRANGE', r.key, r.offset, -1],
      as('elements'),
    ],
    Remove: [
      { key, element: data, count: index },
      (r) => ['LREM', r.key, r.count, r.element],
      as('removed'),
    ],
    Trim: [{ key, start: index, stop: index }, (r) => ['LTRIM', r.key, r.start, r.stop], nothing],
    Length: length('LLEN'),
  },
  Sets: {
    Add: [{ key, members }, (r) => ['SADD', r.key, r.members], as('added')],
    Remove: [{ key, members }, (r) => ['SREM', r.key, r.members], as('removed')],
    Contains: [
      { key, members },
      (r) => ['SMISMEMBER', r.key, r.members],
      as('found', each(Boolean)),
    ],
    // Taking fewer than all members would leave different ones on the two sides.
    Pop: [{ key, count: of(9) }, (r) => ['SPOP', r.key, r.count], as('members')],
    Sample: [
      { key, count: small },
      (r) => ['SRANDMEMBER', r.key, r.count || 1],
      as(
        'members',
        each(() => expect.any(String)),
      ),
    ],
    Length: length('SCARD'),
    Scan: [{ key, pattern, pageSize }, scan('SSCAN'), as('members', (reply) => reply[1])],
  },
  SortedSets: {
    Add: [
      {
        key,
        members: some(fc.record({ member: data, score })),
        choice: of({}, { ifAbsent: true }, { ifGreater: true }, { ifPresent: true, ifLess: true }),
      },
      (r) => [
        ['ZADD', r.key, 'CH', when(r.ifAbsent, 'NX'), when(r.ifPresent, 'XX')],
        [when(r.ifGreater, 'GT'), when(r.ifLess, 'LT')],
        r.members.map((one) => [double(one.score), one.member]),
      ],
      as('changed'),
    ],
    Increment: [
      { key, member: data, delta: score },
      (r) => ['ZINCRBY', r.key, double(r.delta), r.member],
      as('score'),
    ],
    Remove: [{ key, members }, (r) => ['ZREM', r.key, r.members], as('removed')],
    Scores: [
      { key, members },
      (r) => ['ZMSCORE', r.key, r.members],
      as('scores', each(optional('score', 0))),
    ],
    Rank: [
      { key, member: data, reverse: flag },
      (r) => [r.reverse ? 'ZREVRANK' : 'ZRANK', r.key, r.member, 'WITHSCORE'],
      (reply) => ({ found: reply !== null, rank: reply?.[0] ?? 0, score: reply?.[1] ?? 0 }),
    ],
    Range: [
      { key, ...scores, reverse: flag, offset: of(0, 0, 1), pageSize },
      (r) => [
        r.reverse
          ? ['ZREVRANGEBYSCORE', r.key, bounds(r).reverse()]
          : ['ZRANGEBYSCORE', r.key, bounds(r)],
        ['WITHSCORES', 'LIMIT', r.offset, -1],
      ],
      as('members', scored),
    ],
    Count: [{ key, ...scores }, (r) => ['ZCOUNT', r.key, bounds(r)], as('count')],
    Pop: [
      { keys: some(key), count: small, reverse: flag, waitMs },
      (r) => ['ZMPOP', counted(r.keys), r.reverse ? 'MAX' : 'MIN', when(r.count, 'COUNT', r.count)],
      popped('members', scored),
    ],
    RemoveByScore: [
      { key, ...scores, choice: fc.oneof(fc.record({ min: score }), fc.record({ max: score })) },
      (r) => ['ZREMRANGEBYSCORE', r.key, bounds(r)],
      as('removed'),
    ],
    RemoveByRank: [
      { key, start: index, stop: index },
      (r) => ['ZREMRANGEBYRANK', r.key, r.start, r.stop],
      as('removed'),
    ],
  },
  Streams: {
    Add: [
      { key, fields, id: fc.oneof(id, of('12-*')), choice: of({}, {}, ...trims) },
      (r) => ['XADD', r.key, trim(r), r.id, pairs(r)],
      as('id'),
    ],
    Range: [
      { key, minId: maybe(id), maxId: maybe(id), reverse: flag, pageSize },
      ({ key, minId = '-', maxId = '+', reverse }) =>
        reverse ? ['XREVRANGE', key, maxId, minId] : ['XRANGE', key, minId, maxId],
      as('entries', entries),
    ],
    Read: [
      { key, afterId: of('', '3-1', '$'), waitMs, pageSize },
      (r) => ['XREAD', 'STREAMS', r.key, r.afterId || '0-0'],
      read,
    ],
    Delete: [{ key, ids: some(id) }, (r) => ['XDEL', r.key, r.ids], as('deleted')],
    Trim: [{ key, choice: of(...trims) }, (r) => ['XTRIM', r.key, trim(r)], as('deleted')],
    Length: length('XLEN'),
    CreateGroup: [
      { key, group, afterId: of('', '3-1', '$') },
      (r) => ['XGROUP', 'CREATE', r.key, r.group, r.afterId || '0-0', 'MKSTREAM'],
      nothing,
    ],
    DeleteGroup: [
      { key, group },
      (r) => ['XGROUP', 'DESTROY', r.key, r.group],
      as('found', Boolean),
    ],
    DeleteConsumer: [
      { key, group, consumer },
      (r) => ['XGROUP', 'DELCONSUMER', r.key, r.group, r.consumer],
      as('pending'),
    ],
    ListGroups: [
      { key },
      (r) => ['XINFO', 'GROUPS', r.key],
      as(
        'groups',
        each(({ 'last-delivered-id': lastDeliveredId, 'entries-read': count, lag, ...rest }) => ({
          ...rest,
          lastDeliveredId,
          entriesRead: count ?? undefined,
          lag: lag ?? undefined,
        })),
      ),
    ],
    ReadGroup: [
      { key, group, consumer, count: small, waitMs, afterId: of('', '', '0'), noAck: flag },
      (r) => [
        ['XREADGROUP', 'GROUP', r.group, r.consumer, 'COUNT', r.count || 1],
        [when(r.noAck, 'NOACK'), 'STREAMS', r.key, r.afterId || '>'],
      ],
      read,
    ],
    Ack: [
      { key, group, ids: some(id) },
      (r) => ['XACK', r.key, r.group, r.ids],
      as('acknowledged'),
    ],
    ListPending: [
      { key, group, consumer: maybe(consumer), minIdleMs, pageSize },
      (r) => ['XPENDING', r.key, r.group, 'IDLE', r.minIdleMs, '-', '+', 99, r.consumer ?? []],
      as(
        'entries',
        each(([id, name, ms, deliveries]) => ({
          id,
          consumer: text(name),
          idleMs: aboutMs(ms),
          deliveries,
        })),
      ),
    ],
    Claim: [
      { key, group, consumer, ids: some(id), minIdleMs },
      (r) => ['XCLAIM', r.key, r.group, r.consumer, r.minIdleMs, r.ids],
      as('entries', entries),
    ],
    ClaimIdle: [
      { key, group, consumer, minIdleMs, pageSize },
      (r) => ['XAUTOCLAIM', r.key, r.group, r.consumer, r.minIdleMs, '0-0'],
      ([, claimed, deletedIds]) => ({ entries: entries(claimed), deletedIds }),
    ],
  },
  PubSub: {
    Publish: [
      { channel: key, message: data },
      (r) => ['PUBLISH', r.channel, r.message],
      as('receivers'),
    ],
  },
  Scripts: {
    Eval: [
      { script: of(...scripts), ...invocation },
      (r) => [r.readOnly ? 'EVAL_RO' : 'EVAL', r.script, counted(r.keys), r.args],
      as('reply'),
    ],
    LoadLibrary: [
      { code: of(LIBRARY, 'no library'), replace: flag },
      (r) => ['FUNCTION', 'LOAD', when(r.replace, 'REPLACE'), r.code],
      as('name'),
    ],
    CallFunction: [
      { name: of('push', 'echo', 'none'), ...invocation },
      (r) => [r.readOnly ? 'FCALL_RO' : 'FCALL', r.name, counted(r.keys), r.args],
      as('reply'),
    ],
  },
};
