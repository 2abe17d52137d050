/** Runs keyed writes on a real store until their records far exceed the allowance. */
import {
  binaryOf,
  Code,
  decodeReply,
  encodeEffectList,
  encodeIdempotencyToken,
  errorTextOf,
  FeatureFormat,
  idempotencyErrors,
  opFor,
  unitOf,
  WOKEN_COMMAND,
} from '@cashe/codec';
import { Evaluator } from '@cashe/commands';
import { checkInvariants } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { Driver, restore, scanAll } from '../../../../core/store/test/support/driver.js';
import { commitIn } from '../../../../core/store/test/support/effects.js';

const BYTES_MAX = 1 << 20;
const TTL_MS = 1000;
const FULL = `OOM ${idempotencyErrors.IDEMPOTENCY_MEMORY_FULL}`;
const budget = {
  ...{ bytesLeft: 1e8, unitBytesMax: 1e8, replyBytesLeft: 1e8 },
  workLimit: { check: () => undefined },
  isOverdue: () => false,
};
const job = (number: number, bytes = 20_000) => `${number}`.padEnd(bytes);

class Shard extends Driver {
  #calls = 0;

  constructor(eviction: string, bytesMax = BYTES_MAX) {
    super({ eviction, bytesMax, sessionBytesMax: 1 << 16, valueBytesMax: bytesMax / 8 });
    this.session = this.open();
  }

  get stats() {
    return this.machine.stats();
  }

  run(args: string[], idempotency = undefined) {
    const evaluator = new Evaluator({
      ...{ wallOffsetMs: 1e12, defaultTtlMs: 0, valueBytesMax: 1 << 23, backlog: {} },
      view: this.machine.keyView(this.clusterTimeMs),
      looked: () => undefined,
    });
    const request = {
      database: 0,
      protocol: 3,
      units: [{ ...unitOf(args), idempotency }],
      scripts: [],
    };
    const { changes, replies } = evaluator.evaluate(request, { principal: 'alice' }, budget);
    const encoded = changes.map((effects) => binaryOf(encodeEffectList(effects)));
    if (encoded.length > 0) commitIn(evaluator.format, this, [encoded]);
    const reply = decodeReply(replies[0]);
    return errorTextOf(reply) ?? reply;
  }

  token(anchor = 'jobs') {
    const id = `${this.#calls++}`.padEnd(12);
    return { id, fingerprint: 'request1', step: 1, ttlMs: TTL_MS, records: 'all', anchor };
  }

  /** Runs the command with a new key, and repeats it. */
  keyed(...args: string[]) {
    const token = this.token();
    const reply = this.run(args, token);
    expect(this.run(args, token)).toEqual(reply);
    return reply;
  }

  /** Returns whether a keyed op succeeds. */
  increments(): boolean {
    if (this.#calls > 5000) throw new Error('the records have no limit');
    const op = {
      ...opFor.increment('n', { by: 1 }),
      idempotency: encodeIdempotencyToken(this.token('')),
    };
    return (
      this.write([op], { formatVersion: FeatureFormat.recordPools }).exceptions[0].code === Code.OK
    );
  }

  fill(command: (number: number) => string[]): number {
    let count = 0;
    do this.run(command(count++));
    while (this.stats.bytes * (1 + 1.2 / count) < BYTES_MAX && count < 100);
    return count;
  }

  /** A restored replica counts the same, and expiry returns all the memory. */
  check(): void {
    const { machine } = this;
    checkInvariants(machine);
    machine.beginSnapshot();
    this.machine = restore(scanAll(machine), machine.appliedIndex);
    expect(this.stats).toEqual(machine.stats());
    expect(this.machine.keyView(0).roomForRecords).toBe(machine.keyView(0).roomForRecords);
    this.run(['flushall']);
    for (let entry = 0; entry < 4; entry++) this.clock(TTL_MS);
    expect(this.stats).toMatchObject({ bytes: 0, idempotencyBytes: 0, idempotencyFullness: 0 });
  }
}

const read = ['xreadgroup', 'GROUP', 'g', 'c', 'COUNT', '1', 'STREAMS', 'jobs', '>'];
const queues = {
  list: {
    add: (number) => ['rpush', 'jobs', job(number)],
    take: (shard) => shard.keyed('lpop', 'jobs'),
  },
  'list with a processing list': {
    add: (number) => ['rpush', 'jobs', job(number)],
    take: (shard) => {
      const taken = shard.keyed('lmove', 'jobs', 'active', 'LEFT', 'LEFT');
      expect(shard.keyed('lrem', 'active', '1', taken)).toBe(1);
      return taken;
    },
  },
  'sorted set': {
    add: (number) => ['zadd', 'jobs', `${number}`, job(number)],
    take: (shard) => shard.keyed('zpopmin', 'jobs')[0],
  },
  'set of strings': {
    add: (number) => ['set', `job${number}`, job(number)],
    take: (shard, number) => shard.keyed('getdel', `job${number}`),
  },
  stream: {
    add: (number) => ['xadd', 'jobs', '*', 'job', job(number)],
    take: (shard, number) => {
      if (number === 0) shard.run(['xgroup', 'CREATE', 'jobs', 'g', '0']);
      const [[id, fields]] = shard.keyed(...(number % 2 ? [WOKEN_COMMAND, 'w'] : []), ...read)
        .items[1];
      expect(shard.keyed('xack', 'jobs', 'g', id)).toBe(1);
      return fields[1];
    },
  },
};

describe.each(['lru', 'volatile-lru', 'noeviction'])('under %s', (eviction) => {
  it.each(Object.keys(queues))('drains a %s that fills the cache', (kind) => {
    const shard = new Shard(eviction);
    const count = shard.fill(queues[kind].add);
    for (let at = 0; at < count; at++) expect(queues[kind].take(shard, at)).toBe(job(at));
    for (let at = 0; at < 20; at++) expect(shard.increments()).toBe(true);
    expect(shard.stats.evictions).toBe(0);
    expect(shard.stats.bytes).toBeLessThanOrEqual(BYTES_MAX);
    shard.check();
  });

  it('keeps room for small results when large ones have none', () => {
    const shard = new Shard(eviction);
    shard.fill((number) => ['set', `${number}`, job(number)]);
    shard.set('large', job(0, 2000));
    const replies = Array.from({ length: 200 }, () => shard.keyed('getset', 'large', job(0, 2000)));
    expect(replies.at(-1)).toBe(FULL);
    for (let at = 1; at <= 40; at++) expect(shard.keyed('incr', 'n')).toBe(at);
    shard.check();
  });

  it('evicts no queue for records', () => {
    const shard = new Shard(eviction);
    const count = shard.fill(queues.list.add);
    while (shard.increments());
    shard.clock(0);
    expect(shard.run(['llen', 'jobs'])).toBe(count);
  });
});

it.each(['lru', 'volatile-lru'])(
  'gives records half of a full %s cache, and warns first',
  (eviction) => {
    const shard = new Shard(eviction);
    shard.fill((number) => ['set', `${number}`, job(number), 'EX', '60']);
    const fullness = [];
    while (shard.increments()) fullness.push(shard.stats.idempotencyFullness);
    expect(shard.get('n')).toBe(`${fullness.length}`);
    expect(shard.stats.idempotencyBytes / BYTES_MAX).toBeCloseTo(0.5, 1);
    expect(fullness[fullness.length >> 1]).toBeCloseTo(0.5, 1);
    expect(shard.stats.bytes).toBeLessThanOrEqual(BYTES_MAX);
    shard.check();
  },
);

it('delivers and claims an entry of 5 MB without a copy, and reports its deletion', () => {
  const shard = new Shard('lru', 64 * BYTES_MAX);
  const entry = ['1-0', ['job', job(0, 5e6)]];
  shard.run(['xadd', 'jobs', ...entry.flat()]);
  shard.run(['xgroup', 'CREATE', 'jobs', 'g', '0']);
  const token = shard.token();
  expect(shard.run(read, token).items).toEqual(['jobs', [entry]]);
  expect(shard.keyed('xclaim', 'jobs', 'g', 'c', '0', '1-0')).toEqual([entry]);
  expect(shard.keyed('xautoclaim', 'jobs', 'g', 'c', '0', '0')).toEqual(['0-0', [entry], []]);
  expect(shard.stats.idempotencyBytes).toBeLessThan(2000);
  shard.run(['xdel', 'jobs', '1-0']);
  expect(shard.run(read, token).items).toEqual(['jobs', [['1-0', null]]]);
});
