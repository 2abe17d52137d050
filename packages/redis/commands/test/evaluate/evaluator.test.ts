import {
  decodeEffects,
  EffectKind,
  encodeEffectList,
  encodeLibraries,
  LibraryTable,
  NewEffect,
  NULL_ARRAY,
  OK_REPLY,
  slotOfBinary,
  unitOf,
} from '@cashe/codec';
import { describe, expect, it, jest } from '@jest/globals';
import * as fc from 'fast-check';
import { Evaluator, isReadOnlyUnit, StagedUnit } from '../../src/index.js';
import { errorWith, granting, repliesOf, transaction, unit } from '../support/expectations.js';
import { ModelServer } from '../support/model-server.js';

/** Evaluates commands and transactions in one round, and returns their replies. */
function round(server, ...units) {
  return repliesOf(server.send(units.map((one) => (typeof one === 'string' ? unit(one) : one))));
}

function serverWith(overrides, ...lines) {
  const server = new ModelServer();
  round(server, ...lines);
  server.publications.length = 0;
  return Object.assign(server, overrides);
}

describe('the overlay', () => {
  it('shows earlier writes to later units, and gives each writing unit one change', () => {
    const result = new ModelServer().send([
      unit('INCR k'),
      unit('GET k'),
      transaction('INCR k', 'INCR k'),
      unit('DEL missing'),
    ]);
    expect(repliesOf(result)).toEqual([1, '1', [2, 3], 0]);
    expect(result.changes).toHaveLength(2);
  });

  it('counts and lists keys across writes and a flush', () => {
    const server = serverWith({}, 'MSET a 1 b 1 untouched 1');
    const replies = round(
      server,
      'DEL a',
      'SET b 2',
      'SET c 1',
      'DBSIZE',
      'KEYS ?',
      'FLUSHDB',
      'MGET b untouched',
      'SET a 3',
      'DBSIZE',
      'KEYS *',
    );
    expect(replies.slice(3)).toEqual([3, ['b', 'c'], OK_REPLY, [null, null], OK_REPLY, 1, ['a']]);
    expect([...server.keys.keys()]).toEqual(['a']);
  });

  it('gives the same replies and keys however the units are split into rounds', () => {
    const key = fc.constantFrom('a', 'b', 'c');
    const templates = [
      ...['SET $1 1', 'SET $1 2 PX 50', 'SET $1 3 KEEPTTL', 'INCR $1', 'APPEND $1 0', 'GET $1'],
      ...['DEL $1', 'RENAME $1 $2', 'COPY $1 $2 REPLACE', 'MOVE $1 1', 'PEXPIRE $1 70', 'PTTL $1'],
      ...['RPUSH $1 $2', 'LPOP $1', 'LRANGE $1 0 -1', 'LMOVE $1 $2 LEFT RIGHT', 'SADD $1 $2'],
      ...['FLUSHDB', 'FLUSHALL', 'DBSIZE', 'KEYS $1*', 'MSET $1 1 $2 too-long-a-value'],
    ];
    const line = fc
      .tuple(fc.constantFrom(...templates), key, key)
      .map(([text, first, second]) => text.replace('$1', first).replace('$2', second));
    const units = fc.oneof(
      line.map(unit),
      fc.array(line, { maxLength: 4 }).map((lines) => transaction(...lines)),
    );
    const rounds = fc.array(fc.array(units, { maxLength: 10 }), { minLength: 3, maxLength: 5 });
    const property = fc.property(rounds, (batches) => {
      const [batched, single] = [0, 1].map(() => serverWith({ environment: { valueBytesMax: 8 } }));
      const replies = batches.flatMap((batch) => batched.send(batch).replies);
      expect(replies).toEqual(batches.flat().flatMap((one) => single.send([one]).replies));
      expect(batched.keys).toEqual(single.keys);
    });
    void fc.assert(property, { seed: 1, numRuns: 100 });
  });

  it("shows the newest of the coordinator's tables of functions to later units", () => {
    const tables = [2, 1].map((version) => encodeLibraries(new LibraryTable(version, [])));
    const change = tables.map((table) => new NewEffect(EffectKind.LIBRARIES, '', '', table, 0, 0));
    const rules = { format: 0, mayUseReserve: false, ttlShiftMs: 0, clockShiftMs: 0 };
    const staged = new StagedUnit({ ...rules, effects: decodeEffects(encodeEffectList(change)) });
    const spy = jest.spyOn(Evaluator.prototype, 'evaluate');
    round(new ModelServer(), 'GET a');
    const [[evaluator], [[request, caller, budget]]] = [spy.mock.contexts, spy.mock.calls];
    spy.mockRestore();
    const replies = [staged, unit('cashe.libraries')].flatMap((one) =>
      repliesOf(evaluator.evaluate({ ...request, units: [one] }, caller, budget, true)),
    );
    expect(replies).toEqual([OK_REPLY, tables[0]]);
  });

  it('limits SELECT to its unit', () => {
    const server = new ModelServer();
    const replies = round(server, transaction('SELECT 1', 'SET k v', 'DBSIZE'), 'GET k');
    expect(replies).toEqual([[OK_REPLY, OK_REPLY, 1], null]);
    expect([...server.keys.keys()]).toEqual(['\xff\x01k']);
  });
});

describe('rollback', () => {
  it('discards a failed command, but not the rest of its transaction', () => {
    const server = serverWith({ environment: { valueBytesMax: 4 } });
    const [replies] = round(server, transaction('SET a 1', 'MSET a 2 b 2 c 12345', 'MGET a b'));
    expect(replies).toEqual([OK_REPLY, errorWith('maximum allowed size'), ['1', null]]);
    expect([...server.keys.keys()]).toEqual(['a']);
    expect(server.publications.map(({ event }) => event)).toEqual(['new', 'set']);
  });

  it('discards a whole unit that exceeds its work budget, and carries on', () => {
    const server = serverWith({}, `SET long ${'x'.repeat(3000)}`, 'RPUSH list a');
    const doomed = transaction('RPUSH list c', 'PUBLISH news x', 'COPY long k', 'LCS k k');
    const flushing = transaction('FLUSHALL', `SET k ${'x'.repeat(3000)}`, 'LCS k k');
    const replies = round(server, 'RPUSH list b', doomed, flushing, 'LRANGE list 0 -1', 'DBSIZE');
    const error = errorWith('work budget');
    expect(replies).toEqual([2, error, error, ['a', 'b'], 2]);
    expect(server.run('LRANGE', 'list', 0, -1)).toEqual(['a', 'b']);
    expect(server.publications.map(({ event }) => event)).toEqual(['rpush']);
  });

  it('runs nothing of a transaction with an unknown command or a wrong arity', () => {
    const server = new ModelServer();
    const replies = round(server, transaction('SET k v', 'NOPE'), transaction('SET k v', 'GET'));
    expect(replies).toEqual([errorWith(/^EXECABORT .*unknown/), errorWith(/^EXECABORT .*number/)]);
    expect(server.keys.size).toBe(0);
  });

  it('turns an exception into an error reply', () => {
    const size = () => {
      throw new Error('broken\r\n');
    };
    const server = serverWith({ view: { size } });
    const replies = round(server, transaction('SET k v', 'DBSIZE'), 'GET k');
    expect(replies).toEqual([errorWith('internal error: Error: broken??'), null]);
  });
});

describe('partial results', () => {
  const large = 'x'.repeat(1000);

  it('leave the units that do not fit undone', () => {
    const server = serverWith({ budget: { bytesLeft: 1500 } });
    const result = server.send([`SET a ${large}`, `SET b ${large}`, 'SET c 1'].map(unit));
    expect(repliesOf(result)).toEqual([OK_REPLY]);
    expect(result.bytes).toBeGreaterThan(result.changes[0].length);
    expect([...server.keys.keys()]).toEqual(['a']);
    expect(server.publications.map(({ event }) => event)).toEqual(['new', 'set']);
  });

  it('do not apply to a unit that can never fit, which gets an error', () => {
    const server = serverWith({ budget: { unitBytesMax: 500 } });
    expect(round(server, `SET a ${large}`, 'GET a')).toEqual([errorWith('exceed 500 bytes'), null]);
  });

  it('make progress when the time is up', () => {
    const server = serverWith({ budget: { isOverdue: () => true } });
    expect(round(server, 'INCR k', 'INCR k')).toEqual([1]);
  });

  it('stop at a large reply when reply memory is short, but not at a small one', () => {
    const server = serverWith({ budget: { replyBytesLeft: 0 } }, `SET a ${large}`);
    expect(round(server, 'INCR k', 'GETDEL a')).toEqual([1]);
    expect(server.keys.has('a')).toBe(true);
  });

  it('hold only one small reply when reply memory is short', () => {
    const server = serverWith({ budget: { replyBytesLeft: 0 } });
    expect(round(server, 'INCR k', 'INCR k')).toEqual([1]);
  });

  it('leave a large read and a WATCH to a query', () => {
    const server = serverWith({}, 'SETRANGE big 100000 x');
    for (const line of ['GET big', 'WATCH k']) {
      expect(round(server, 'SET k 1', line, 'SET k 2')).toEqual([OK_REPLY]);
      expect(server.send([unit(line)], { isReadOnly: true }).replies).toHaveLength(1);
    }
  });
});

describe('the work budget', () => {
  it('stops a range of large elements before all of them are copied', () => {
    const server = serverWith({}, `RPUSH list${' x'.repeat(1000)}`);
    const { elements } = server.keys.get('list');
    const value = 'x'.repeat(1024 * 1024);
    elements.items = elements.items.map(([position]) => [position, value]);
    let copied = 0;
    elements.range = (start, end) => {
      copied += end - start;
      return elements.items.slice(start, end).flat();
    };
    expect(server.run('LRANGE', 'list', 0, -1)).toEqual(errorWith('work budget'));
    expect(copied).toBeLessThan(200);
  });

  it('counts empty script sources', () => {
    const evaluator = new Evaluator({ view: {}, backlog: {} });
    const scripts = Array(1000).fill('');
    const request = { database: 0, protocol: 2, units: [], scripts, suppliesScripts: false };
    evaluator.evaluate(request, { isReadOnly: true }, { isOverdue: () => false });
    expect(evaluator.steps).toBeGreaterThan(scripts.length);
  });
});

describe('queries', () => {
  it('check the time limit before they encode a huge reply', () => {
    const server = new ModelServer();
    server.send([unit('SADD s m')]);
    const pending = [];
    const workLimit = { check: (_unit, _steps, pendingSteps) => pending.push(pendingSteps) };
    server.budget = { workLimit, unitBytesMax: 500_000 };
    server.send([unit('SRANDMEMBER s -500000')], { isReadOnly: true });
    expect(pending.at(-1)).toBe(250_000);
  });

  it.each([
    'SRANDMEMBER s -5000',
    'HRANDFIELD h -5000 WITHVALUES',
    'ZRANDMEMBER z -5000',
    'SORT_RO list BY nosort GET value*',
  ])('stop collecting the values of %s once the reply is too large', (command) => {
    const server = new ModelServer();
    const large = 'x'.repeat(10_000);
    const writes = [`SADD s ${large}`, `HSET h f ${large}`, `ZADD z 1 ${large}`];
    server.send([...writes, `SET value1 ${large}`, `RPUSH list${' 1'.repeat(5_000)}`].map(unit));
    let stepsMax = 0;
    const check = (_unit, steps) => {
      stepsMax = Math.max(stepsMax, steps);
    };
    server.budget = { workLimit: { check }, unitBytesMax: 100_000 };
    const result = server.send([unit(command)], { isReadOnly: true });
    expect(repliesOf(result)).toEqual([errorWith(/cache.max_reply_bytes/)]);
    expect(stepsMax).toBeLessThan(50_000);
  });

  it('reject writes', () => {
    const units = [unit('SET k v'), transaction('GET k', 'DEL k'), unit('GET k'), unit('NOPE')];
    const result = new ModelServer().send(units, { isReadOnly: true });
    expect(repliesOf(result).slice(0, 3)).toEqual([
      errorWith(/^READONLY/),
      errorWith(/^EXECABORT/),
      null,
    ]);
    expect(result.changes).toEqual([]);
    expect(units.map(isReadOnlyUnit)).toEqual([false, false, true, true]);
  });
});

describe('watches', () => {
  function watching(server, key) {
    const [watches] = repliesOf(server.send([unitOf(['WATCH', key])], { isReadOnly: true }));
    return { ...transaction('PING x'), watches };
  }

  it.each([
    ['SET other 1', ['x']],
    ['SET k 1', NULL_ARRAY],
    ['EXPIRE k 5', NULL_ARRAY],
    ['FLUSHDB', NULL_ARRAY],
  ])('take account of %s earlier in the round', (line, reply) => {
    const server = serverWith({}, 'SET k 1');
    expect(round(server, line, watching(server, 'k'))[1]).toEqual(reply);
  });

  it('abort a transaction after an expiry or a change, and fail it if they are lost', () => {
    const server = serverWith({}, 'SET k 1 PX 5');
    const [expiring, missing] = [watching(server, 'k'), watching(server, 'missing')];
    server.nowMs += 5;
    expect(round(server, expiring, missing)).toEqual([NULL_ARRAY, ['x']]);
    server.environment = { watches: { stateOf: () => 'changed' } };
    expect(round(server, missing)).toEqual([NULL_ARRAY]);
    server.environment = { watches: { stateOf: () => 'unknown' } };
    const lost = { text: expect.stringMatching(/^EXECABORT .*: TRYAGAIN .* start again/) };
    expect(round(server, expiring, missing)).toMatchObject([NULL_ARRAY, lost]);
  });
});

describe('slots', () => {
  const environment = { ownsSlot: (slot) => slot !== slotOfBinary('foreign') };
  const crossSlot = errorWith(/^CROSSSLOT/);

  it("may differ, but must all be the shard's own", () => {
    const server = serverWith({ environment });
    expect(round(server, 'RENAME a foreign', 'SET a 1')).toEqual([crossSlot]);
    expect(round(server, transaction('SET a 1', 'SET foreign 1'))).toEqual([crossSlot]);
    expect(server.keys.size).toBe(0);
    expect(round(server, 'MSETNX a 1 b 1', transaction('INCR a', 'INCR b'))).toEqual([1, [2, 2]]);
    expect(round(server, 'RENAMENX a c')).toEqual([1]);
  });

  it("must all be there for a pipeline's command on all keys", () => {
    expect(round(serverWith({ environment }), 'INCR a', 'FLUSHDB', 'INCR b')).toEqual([1]);
    expect(round(serverWith({}), 'INCR a', 'DBSIZE', 'INCR b')).toEqual([1, 1, 1]);
  });

  it("do not stop the coordinator's effects because an earlier request had a foreign one", () => {
    const change = [new NewEffect(EffectKind.PUT, 'b', '', '1', 0, 0)];
    const rules = { format: 0, mayUseReserve: false, ttlShiftMs: 0, clockShiftMs: 0 };
    const staged = new StagedUnit({ ...rules, effects: decodeEffects(encodeEffectList(change)) });
    const server = serverWith({ environment });
    const spy = jest.spyOn(Evaluator.prototype, 'evaluate');
    round(server, 'RENAME a foreign');
    const [[evaluator], [[request, caller, budget]]] = [spy.mock.contexts, spy.mock.calls];
    spy.mockRestore();
    const result = evaluator.evaluate({ ...request, units: [staged] }, caller, budget, true);
    expect(repliesOf(result)).toEqual([OK_REPLY]);
  });

  it('may differ within the shard for a command that fans out', () => {
    const replies = round(serverWith({ environment }), 'MSET a 1 b 1', 'MGET a b');
    expect(replies).toEqual([OK_REPLY, ['1', '1']]);
  });

  it('of several shards end the request at a command that fans out', () => {
    const server = serverWith({ environment }, 'SET a 1');
    expect(round(server, 'GET a', 'DEL a foreign', 'SET a 2')).toEqual(['1', crossSlot]);
    expect(server.run('GET', 'a')).toBe('1');
  });

  it('of watched keys must match those of the transaction', () => {
    const server = serverWith({
      environment: { ...environment, watches: { stateOf: () => 'changed' } },
    });
    const watching = (key) => ({ ...transaction('SET a 1'), watches: [`stamp 0${key}`] });
    // The request ends there, because the sender repeats the transaction across shards.
    expect(round(server, watching('foreign'), watching('a'))).toEqual([crossSlot]);
    expect(round(server, watching('a'))).toEqual([NULL_ARRAY]);
  });

  it('of another shard end the request', () => {
    const result = serverWith({ environment }).send(['INCR a', 'INCR foreign', 'INCR a'].map(unit));
    expect(repliesOf(result)).toEqual([1]);
  });

  it('of another shard are an error in the first unit, by which the request was routed', () => {
    expect(round(serverWith({ environment }), 'INCR foreign')).toEqual([crossSlot]);
  });

  it('that one atomic unit spans are reported while there is one shard', () => {
    let reports = 0;
    const server = serverWith({ environment: { onSpannedSlots: () => reports++ } });
    round(server, 'MSET a 1 b 1', 'MSETNX {t}a 1 {t}b 1', 'SCAN 0 TYPE string');
    expect(reports).toBe(0);
    expect(round(server, transaction('INCR a', 'INCR b'))).toEqual([[2, 2]]);
    expect(reports).toBe(1);
  });
});

describe('permissions', () => {
  const authorizer = granting({ read: '', write: 'app:' });
  const denied = errorWith('NOPERM needs write');

  it('are needed for every key, and for all keys to flush', () => {
    const server = serverWith({ authorizer }, 'SET other 1');
    const replies = round(
      server,
      'SET app:k 1',
      'GET other',
      'DEL app:k other',
      'FLUSHDB',
      'DBSIZE',
    );
    expect(replies).toEqual([OK_REPLY, '1', denied, denied, 2]);
  });

  it('for all keys are needed to flush the scripts', () => {
    let flushes = 0;
    const environment = { scripts: { flush: () => flushes++ } };
    const flush = (overrides) => round(serverWith({ environment, ...overrides }), 'SCRIPT FLUSH');
    expect([flush({ authorizer }), flushes]).toEqual([[denied], 0]);
    expect([flush({ authorizer: granting({ write: '' }) }), flushes]).toEqual([[OK_REPLY], 1]);
  });

  it('are checked before a transaction starts', () => {
    const server = serverWith({ authorizer });
    expect(round(server, transaction('SET app:k 1', 'SET other 1'))).toEqual([denied]);
    expect(server.keys.size).toBe(0);
  });
});

describe('without eviction', () => {
  const full = errorWith(/^OOM/);

  it('the units of a round share the memory that is left', () => {
    const server = serverWith({ view: { bytesLeft: 100 } });
    const replies = round(server, 'SET a 1', 'SET b 1', 'GET b', 'DEL a', 'SET b 1');
    expect(replies).toEqual([OK_REPLY, full, null, 1, OK_REPLY]);
    expect([...server.keys.keys()]).toEqual(['b']);
  });

  it('writes that add nothing succeed beyond the limit', () => {
    const server = serverWith({ view: { bytesLeft: -500, entriesLeft: -1 } }, 'MSET a 12 b 1');
    const replies = round(server, 'SET a 1', 'EXPIRE a 5', 'APPEND a 2', 'DEL b');
    expect(replies).toEqual([OK_REPLY, 1, full, 1]);
  });

  it('tags need memory, and removing them does not', () => {
    const server = serverWith({ view: { bytesLeft: 200 } }, 'SADD a 1', 'SADD b 1');
    expect(round(server, 'SETTAGS a x', 'SETTAGS b y', 'SETTAGS b')).toEqual([1, full, 1]);
  });

  it('the number of keys is limited', () => {
    const server = serverWith({ view: { bytesLeft: 1e6, entriesLeft: 1 } });
    expect(round(server, 'MSET a 1 b 1', 'SET a 1', 'RENAME a b')).toEqual([
      full,
      OK_REPLY,
      OK_REPLY,
    ]);
  });
});

describe('patches of a string', () => {
  const appends = (count) => transaction(...Array(count).fill('APPEND k ab'));

  it('cost the whole string only once in a transaction', () => {
    const server = serverWith({}, 'SETRANGE k 499999 x');
    expect(round(server, appends(2000))[0].at(-1)).toBe(504_000);
  });

  it.each(['APPEND other ab', 'INCR n', 'EXPIRE k 100'])('may alternate with %s', (between) => {
    const server = serverWith({}, 'SETRANGE k 499999 x', 'SETRANGE other 499999 x');
    const commands = Array(300).fill([between, 'APPEND k ab']).flat();
    expect(round(server, transaction(...commands))[0].at(-1)).toBe(500_600);
  });

  it('are undone by a rollback, also beyond the former end', () => {
    const server = serverWith({ budget: { unitBytesMax: 200 } }, 'SET k abc');
    const failing = transaction('SETRANGE k 1 XYZ', 'SETRANGE k 300 x', 'GET k');
    const replies = round(server, 'APPEND k d', failing, 'SETRANGE k 6 e', 'GET k');
    expect(replies).toEqual([4, errorWith('exceed'), 7, 'abcd\0\0e']);
    expect(server.run('GET', 'k')).toBe('abcd\0\0e');
  });
});

describe('strings that the log does not contain', () => {
  const each = (command: (at: number) => string[]) => {
    const server = serverWith({ view: { chargeMax: 2 ** 20 } }, 'SETRANGE k0 999999 x');
    return round(server, transaction(...Array.from({ length: 36 }, (_, at) => command(at)).flat()));
  };

  it("may not far exceed the shard's memory", () => {
    expect(each((at) => [`COPY k0 c${at}`])).toEqual([errorWith(/^OOM/)]);
    expect(each((at) => [`SET c${at} x`, `SETRANGE c${at} 999999 x`])).toEqual([errorWith(/^OOM/)]);
  });

  it('do not count if they are only moved', () => {
    expect(each((at) => [`RENAME k${at} k${at + 1}`])[0]).toHaveLength(36);
  });
});

describe('under volatile-lru', () => {
  const full = errorWith(/^OOM.*without a TTL/);
  const view = { bytesLeft: 150, evictsOnlyTtls: true };

  it('keys with a TTL take no room, but each must fit beside those without one', () => {
    const large = `SET c ${'x'.repeat(100)} EX 9`;
    const writes = ['SET a 1 EX 9', 'SET b 1 EX 9', large, 'SET p 1', 'SET d 1 EX 9'];
    const replies = round(serverWith({ view }), ...writes);
    expect(replies).toEqual([OK_REPLY, OK_REPLY, full, OK_REPLY, full]);
  });

  it('EXPIRE frees the room of a key, and PERSIST takes it', () => {
    const server = serverWith(
      { view: { ...view, bytesLeft: 0, reserveBytes: 300 } },
      'SET a 1',
      'SET b 1 EX 9',
    );
    expect(round(server, 'PERSIST b', 'EXPIRE a 9', 'PERSIST b')).toEqual([full, 1, 1]);
  });
});

it.each([
  ['lru, by bytes', { chargeMax: 250 }],
  ['lru, by keys', { keysMax: 2 }],
  ['volatile-lru', { bytesLeft: 250, evictsOnlyTtls: true }],
])('rejects a unit whose keys would evict each other under %s', (_, view) => {
  const sets = (keys) => transaction(...[...keys].map((key) => `SET ${key} 1 EX 9`));
  const replies = round(serverWith({ view }), sets('abc'), sets('ab'));
  expect(replies).toEqual([errorWith(/^OOM/), [OK_REPLY, OK_REPLY]]);
});

describe('a key larger than its shard', () => {
  it('is rejected', () => {
    const server = serverWith({ view: { chargeMax: 100 } });
    const value = 'x'.repeat(50);
    expect(round(server, `SET k ${value}`, `RPUSH k ${value}`, 'DBSIZE')).toEqual([
      errorWith(/^OOM/),
      errorWith(/^OOM/),
      0,
    ]);
  });
});
