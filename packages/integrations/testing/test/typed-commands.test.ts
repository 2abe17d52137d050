// The object forms of the command methods, and the reply types that the commands declare.
import { isArrayReply, unitOf } from '@cashe/codec';
import { replyTypes, commands as table } from '@cashe/commands';
import { afterAll, beforeEach, describe, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';

const cluster = new TestCluster();
const { commands } = cluster.connect();
afterAll(() => cluster.close());

beforeEach(async () => {
  await commands.flushall();
  await commands.mset({ text: 'ohmytext', other: 'mynewtext' });
  await commands.hset('hash', { a: 1 });
  await commands.sadd('set', ['a']);
  await commands.rpush('list', ['a', 'b', 'a']);
  await commands.zadd('scores', [
    { member: 'ada', score: 1.5 },
    { member: 'bob', score: Number.POSITIVE_INFINITY },
  ]);
  await commands.geoadd('places', { longitude: 13.361389, latitude: 38.115556, member: 'Palermo' });
  await commands.xadd('stream', '1-1', new Map([['n', 1]]));
  await commands.xgroup('CREATE', 'stream', 'group', '0', {});
  await commands.xreadgroup('group', 'ann', { stream: '>' });
  await commands.xadd('stream', '2-1', { n: 2 });
});

const ada = { member: 'ada', score: 1.5 };
const [first, second] = [1, 2].map((n) => ({ id: `${n}-1`, fields: { n: `${n}` } }));

describe('an object form', () => {
  it.each([
    ['set', ['text', 'v', { ex: 10, nx: true }], null],
    ['set', ['text', 'v', { EX: 10, nx: false, px: undefined, get: true }], 'ohmytext'],
    ['del', [new Set(['text', 'hash', 'missing'])], 2],
    ['mget', [['text', 'missing']], ['ohmytext', null]],
    ['hset', ['hash', [['b', 2]]], 1],
    ['bitcount', ['text', { start: 0, end: 3, bit: true }], 2],
    [
      'bitfield',
      ['n', [{ overflow: 'SAT' }, { incrBy: { type: 'u2', offset: 0, increment: 9 } }]],
      [3],
    ],
    [
      'sort',
      ['list', { alpha: true, limit: { offset: 1, count: 2 }, get: ['#', 'x'] }],
      ['a', null, 'b', null],
    ],
    ['lpop', ['list', { count: 2 }], ['a', 'b']],
    ['blpop', [['missing', 'list'], 1], { key: 'list', element: 'a' }],
    ['lmpop', [['list'], 'right', { count: 1 }], { key: 'list', elements: ['a'] }],
    ['hrandfield', ['hash', { count: 1, withValues: true }], [{ field: 'a', value: '1' }]],
    ['zrange', ['scores', 2, '-inf', { byScore: true, rev: true, withScores: true }], [ada]],
    ['zunion', [['scores', 'set'], { weights: [0, 2], aggregate: 'MAX' }], ['ada', 'bob', 'a']],
    ['zrank', ['scores', 'ada', { withScore: true }], { rank: 0, score: 1.5 }],
    ['zpopmin', ['scores', {}], ada],
    ['zpopmin', ['missing', {}], null],
    ['xadd', ['stream', '3-1', { n: 3 }, { maxLen: 1, approximate: true }], '3-1'],
    ['xtrim', ['stream', { minId: '2' }], 1],
    ['xrange', ['stream', '-', '+', {}], [first, second]],
    ['xread', [{ stream: '1-1', missing: 0 }, { count: 5 }], { stream: [second] }],
    [
      'xautoclaim',
      ['stream', 'group', 'bo', 0, '0', {}],
      { cursor: '0-0', entries: [first], deletedIds: [] },
    ],
    [
      'xpending',
      ['stream', 'group', {}],
      { count: 1, firstId: '1-1', lastId: '1-1', consumers: [{ name: 'ann', count: 1 }] },
    ],
    [
      'xinfo',
      ['STREAM', 'stream', {}],
      expect.objectContaining({ lastGeneratedId: '2-1', firstEntry: first }),
    ],
    [
      'geosearch',
      [
        'places',
        {
          fromLonLat: { longitude: 13.36, latitude: 38.12 },
          byRadius: { radius: 1, unit: 'km' },
          withCoord: true,
          withDist: true,
        },
      ],
      [
        {
          member: 'Palermo',
          distance: expect.closeTo(0, -1),
          position: { longitude: expect.closeTo(13.36), latitude: expect.closeTo(38.12) },
        },
      ],
    ],
  ])('of %s with %j gets its natural reply', async (name, args, reply) => {
    expect(await commands[name](...args)).toEqual(reply);
  });

  it.each([
    ['set', ['k', 'v', { ttl: 5 }], /set has no option "ttl"; its options are nx, xx, get, ex/],
    ['set', ['k', 'v', { ex: 1, px: 1 }], /at most one of ex, px/],
    ['set', ['k', 'v', { nx: 'yes' }], /nx of set must be true or false/],
    ['set', ['k', { json: true }], /value of set must be a string/],
    ['set', ['k', 'v', 'EX', { ex: 1 }], /set takes \(key, value, options\?\)/],
    ['hset', ['k', { name: undefined }], /"name" of hset must be a string/],
    ['hset', ['k', ['a', 'b']], /must be a pair/],
    ['xtrim', ['k', {}], /exactly one of maxLen, minId/],
    ['zrandmember', ['k', { withScores: true }], /needs count/],
    ['xinfo', ['NOTHING', 'k', {}], /must be one of STREAM, GROUPS/],
  ])('of %s rejects %j and writes nothing', async (name, args, message) => {
    await expect(commands[name](...args)).rejects.toThrow(message);
    expect(await commands.exists('k')).toBe(0);
  });

  it('keeps ids as text and a field named __proto__ as data', async () => {
    await commands.xadd('odd', '1-1', [['__proto__', 'x']]);
    const [{ id, fields }] = await commands.with({ as: 'bytes' }).xrange('odd', '-', '+', {});
    expect([id, Object.entries(fields)]).toEqual(['1-1', [['__proto__', Uint8Array.of(120)]]]);
  });

  it('leaves the replies of positional calls as RESP3 has them', async () => {
    expect(await commands.xrange('stream', '-', '1')).toEqual([['1-1', ['n', '1']]]);
    expect(await commands.zrange('scores', 0, 0, 'WITHSCORES')).toEqual([['ada', 1.5]]);
  });
});

it('converts each reply of a transaction for its own command', async () => {
  const replies = await commands.transaction((tx) => [
    tx.incr('n'),
    tx.zrange('scores', 0, 0, { withScores: true }),
    tx.zrange('scores', 0, 0, 'WITHSCORES'),
  ]);
  expect(replies).toEqual([1, [ada], [['ada', 1.5]]]);
  const failing = commands.transaction((tx) => [tx.zpopmin('text', {}), tx.zpopmin('scores', {})]);
  await expect(failing).rejects.toMatchObject({ replyCode: 'WRONGTYPE', replies: [{}, ada] });
});

describe('an iterator', () => {
  const all = async (iterator) => {
    const items = [];
    for await (const item of iterator) items.push(item);
    return items;
  };

  it('visits every page of a scan', async () => {
    const names = Array.from({ length: 300 }, (_, at) => `m${at}`).sort();
    await commands.mset(names.map((name) => [name, 1]));
    await commands.sadd('many', names);
    expect((await all(commands.scanIterator({ match: 'm*', type: 'string' }))).sort()).toEqual(
      names,
    );
    expect((await all(commands.sscanIterator('many', { count: 7 }))).sort()).toEqual(names);
    expect(await all(commands.hscanIterator('hash'))).toEqual([{ field: 'a', value: '1' }]);
    expect(await all(commands.zscanIterator('scores', { match: 'b*' }))).toEqual([
      { member: 'bob', score: Number.POSITIVE_INFINITY },
    ]);
  });

  it('stops consuming at an abort, and leaves the rest of the page pending', async () => {
    const stop = new AbortController();
    const options = { group: 'new', consumer: 'cy' };
    const entries = commands.consume('stream', { ...options, signal: stop.signal });
    await (await entries.next()).value.ack();
    stop.abort();
    await expect(entries.next()).rejects.toMatchObject({ code: 'ABORTED' });
    expect((await commands.consume('stream', options).next()).value.id).toBe('2-1');
  });

  it.each([
    ['flushed', () => commands.flushall()],
    ['deleted or evicted', () => commands.del('stream')],
  ])('goes on consuming a stream that was %s', async (_, remove) => {
    const entries = commands.consume('stream', { group: 'group', consumer: 'cy', startAt: '$' });
    await (await entries.next()).value.ack();
    await remove();
    await commands.xadd('stream', '*', { n: 3 });
    expect((await entries.next()).value.fields).toEqual({ n: '3' });
  });

  it('waits for a group that is being restored, and stops if it was destroyed', async () => {
    const entries = commands.consume('stream', { group: 'group', consumer: 'cy' });
    await entries.next();
    await commands.xgroup('DESTROY', 'stream', 'group');
    const restored = entries.next();
    await cluster.advance(500);
    await commands.xgroup('CREATE', 'stream', 'group', '1-1', {});
    await cluster.advance(1000);
    expect((await restored).value.id).toBe('2-1');

    await commands.xgroup('DESTROY', 'stream', 'group');
    const ended = entries.next().catch((error) => error);
    await cluster.advance(2000);
    expect(await ended).toMatchObject({ replyCode: 'NOGROUP' });
  });

  it("consumes a stream: its own pending entries, new ones, and others' idle ones", async () => {
    const take = async (count, options, acks) => {
      const ids = [];
      for await (const entry of commands.consume('stream', { group: 'group', ...options })) {
        if (acks) await entry.ack();
        if (ids.push(entry.id) === count) break;
      }
      return ids;
    };
    expect(await take(2, { consumer: 'ann' }, false)).toEqual(['1-1', '2-1']);
    await cluster.advance(60_000);
    expect(await take(2, { consumer: 'bo', claimAfterMs: 30_000 }, true)).toEqual(['1-1', '2-1']);
    expect(await commands.xpending('stream', 'group', {})).toMatchObject({ count: 0 });
    expect(await take(1, { group: 'new', consumer: 'cy' }, true)).toEqual(['1-1']);
  });
});

describe('the declared type of a reply', () => {
  const itemsOf = (reply, kind) =>
    kind === undefined ? isArrayReply(reply) && reply : reply?.kind === kind && reply.items;
  const isNull = (reply) => reply === null || reply.kind === 'nullArray';

  function matches(reply, type) {
    if (type === 'any') return true;
    if (['string', 'text', 'decimal'].includes(type)) return typeof reply === 'string';
    if (type === 'integer' || type === 'long') return typeof reply === 'number';
    if (typeof type === 'string') return reply?.kind === type;
    if (type.optional) return isNull(reply) || matches(reply, type.optional);
    const isMap = type.fields !== undefined || (type.map !== undefined && !type.isFlat);
    const items = itemsOf(reply, isMap ? 'map' : undefined) || itemsOf(reply, 'set');
    if (!items) return false;
    if (type.list) return items.every((item) => matches(item, type.list));
    if (type.map) return items.every((item, at) => at % 2 === 0 || matches(item, type.map));
    if (type.fields) {
      return Object.entries(type.fields).every(
        ([name, one]) => items.includes(name) && matches(items[items.indexOf(name) + 1], one),
      );
    }
    const types = Object.values(type.tuple ?? type.chunks);
    if (type.tuple && items.length !== types.length) return false;
    return items.every((item, at) => matches(item, types[at % types.length]));
  }

  const examples = `
    set k v; set text v GET :get; lcs text other; lcs text other IDX :idx; lcs text other LEN :len
    bitfield text GET u8 0; bitfield_ro text GET u8 0; scan 0; sort list ALPHA
    sort list ALPHA STORE k :store; object ENCODING text :ENCODING; object REFCOUNT text :REFCOUNT
    memory USAGE text :USAGE; hrandfield hash; hrandfield hash 1 :count; hscan hash 0; sscan set 0
    hrandfield hash 1 WITHVALUES :withValues; spop set; spop set 1 :count; srandmember set
    lpop list; lpop list 1 :count; blpop list 1; lmpop 1 list LEFT; lpos list a; zadd scores 1 a
    lpos list a COUNT 2 :count; zadd scores INCR 1 a :incr; zrank scores ada; zscan scores 0
    zrank scores ada WITHSCORE :withScore; zrandmember scores 1 WITHSCORES :withScores
    zrange scores 0 1; zrange scores 0 1 WITHSCORES :withScores; zpopmin scores; bzpopmin scores 1
    zpopmin scores 1 :count; zmpop 1 scores MIN; zdiff 1 scores WITHSCORES :withScores
    geopos places Palermo nowhere; georadius places 13 38 99 km; xrange stream - +
    georadius places 13 38 99 km WITHCOORD WITHDIST WITHHASH :withHash; xread STREAMS stream 0
    xreadgroup GROUP group ann STREAMS stream 0; xpending stream group; xclaim stream group bo 0 1-1
    xpending stream group - + 9 :start; xclaim stream group bo 0 1-1 JUSTID :justId
    xautoclaim stream group bo 0 0; xautoclaim stream group bo 0 0 JUSTID :justId
    xinfo STREAM stream :STREAM; xinfo STREAM stream FULL :STREAM full; xinfo GROUPS stream :GROUPS
    xinfo CONSUMERS stream group :CONSUMERS; xgroup DESTROY stream group :DESTROY`;

  it.each(examples.trim().split(/\s*[;\n]\s*/))('fits %s', async (example) => {
    const [command, variant] = example.split(' :');
    const args = command.split(' ');
    const { reply, replyWith } = table.find(({ name }) => name === args[0]);
    const type = replyTypes[variant === undefined ? reply : replyWith[variant]];
    const received = await commands.runUnit(unitOf(args));
    expect(isNull(received)).toBe(false);
    expect(matches(received, type) || received).toBe(true);
  });
});
