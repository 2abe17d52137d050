import { bytesOfBinary, decodeEffects, IMPLIED_LOCK, OK_REPLY } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { errorWith, repliesOf, transaction, unit } from '../support/expectations.js';
import { ModelServer } from '../support/model-server.js';

const full = errorWith(/^OOM/);
const text = (length: number): string => 'x'.repeat(length);

function send(server, ...units) {
  return server.send(units.map((one) => (typeof one === 'string' ? unit(one) : one)));
}

/** A full cache with a reserve of 1,000 bytes, and a backlog in each kind of queue. */
function fullServer(view = {}, environment = {}) {
  const server = new ModelServer();
  const entries = Array.from({ length: 50 }, (_, at) => `XADD stream 1-${at} f v`);
  send(server, 'RPUSH list a b c', 'ZADD zset 1 a 2 b', 'HSET job f v', ...entries);
  send(server, 'XGROUP CREATE stream g 0');
  const room = { bytesLeft: 0, entriesLeft: 0, reserveBytes: 1000, reserveEntries: 10, ...view };
  const backlog = { fillsCache: false };
  Object.assign(server, { view: room, environment: { backlog, ...environment } });
  return { server, round: (...units) => repliesOf(send(server, ...units)) };
}

describe('in a full cache', () => {
  it('replaces the oldest entry of a capped stream, although its group loses that', () => {
    expect(fullServer().round('XADD stream MAXLEN 50 2-0 f v')).toEqual(['2-0']);
  });

  it.each([
    ['LMOVE list working LEFT LEFT'],
    ['BRPOPLPUSH list working 0'],
    ['XREADGROUP GROUP g c COUNT 1 STREAMS stream >'],
    ['XGROUP CREATE stream other 0'],
    ['ZPOPMIN zset', 'ZADD working 1 a'],
    ['RPUSH ready a', 'ZREM zset a'],
    ['LTRIM list 1 -1', 'RPUSH working a'],
    ['RENAME list working'],
  ])('a consumer may run %s', (...commands) => {
    const consumer = transaction(...commands);
    expect(fullServer().round(consumer)).toEqual([expect.any(Array)]);
    expect(fullServer({ reserveBytes: 0 }).round(consumer)).toEqual([full]);
  });

  it.each([
    ['RPUSH list d'],
    ['XADD stream * f v'],
    ['SET k v'],
    ['SET new v', 'RENAME new k'],
    ['HSET job g v', 'LPUSH list d'],
    ['HSET new f v', 'XADD stream * f v'],
    ['ZREM zset missing', 'RPUSH list d'],
    [`LPUSH list ${text(20)}`, 'LTRIM list 0 2'],
  ])('a producer may not run %s', (...commands) => {
    const { round } = fullServer();
    expect(round('RPUSH list d', transaction(...commands))).toEqual([full, full]);
  });

  it('workers may record their jobs in half of the reserve, once lists have a backlog', () => {
    const { round, server } = fullServer();
    expect(round('HSET worker f v', 'RPUSH list d')).toEqual([full, full]);
    const progress = transaction('HSET job progress 1', 'XADD stream * f v');
    const replies = round('HSET worker f v', 'SET result v EX 9', progress, `SADD s ${text(300)}`);
    expect(replies).toEqual([1, OK_REPLY, expect.any(Array), full]);

    server.view.bytesLeft = -500;
    expect(round('SADD s a', 'LMOVE list working LEFT LEFT')).toEqual([full, 'a']);

    Object.assign(server.view, { bytesLeft: 1000, entriesLeft: 10 });
    expect(round(`SADD s ${text(1000)}`)).toEqual([full]);
  });

  it('a write that fits only when a flush has freed its keys is skipped, to be sent again', () => {
    expect(fullServer().round('FLUSHALL', 'SET k v')).toEqual([OK_REPLY]);
    expect(fullServer({ isFlushing: true }).round('SET k v')).toEqual([]);
    expect(fullServer().round(transaction('FLUSHALL', 'SET k v'))).toEqual([full]);
  });

  it('consumers learn when they have used up the reserve', () => {
    const { round } = fullServer({ bytesLeft: -990 });
    expect(round('LMOVE list working LEFT LEFT')).toEqual([errorWith(/^OOM.*reserve/)]);
  });

  it('XREADGROUP delivers only as many entries as leave room for other consumers', () => {
    const { round } = fullServer();
    const reads = ['a', 'b'].map((name) => `XREADGROUP GROUP g ${name} STREAMS stream >`);
    expect(round(...reads).map(([[, entries]]) => entries.length)).toEqual([2, 2]);
  });

  it("stores a consumer's expiring key as a lock", () => {
    const { server } = fullServer({ evictsOnlyTtls: true });
    const { changes } = send(server, transaction('LPOP list', 'SET lock token PX 9000'));
    const effects = decodeEffects(bytesOfBinary(changes[0]));
    expect(
      effects.filter(({ first, second }) => first === 9000 && second === IMPLIED_LOCK),
    ).toHaveLength(1);
  });
});
