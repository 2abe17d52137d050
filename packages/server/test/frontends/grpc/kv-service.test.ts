// Every unary KV method through the generated client: responses, errors, trailers and limits.

import { Code, Consistency, Outcome } from '@cashe/codec';
import { type KVClient, KVService } from '@cashe/proto';
import { Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ApiFixture, failure, responseOf, trailer } from '../../support/api-fixture.js';

const text = (value: string): Uint8Array<ArrayBuffer> => Uint8Array.from(Buffer.from(value));
const set = (key: string, value: Uint8Array<ArrayBuffer> = text('v')) => ({
  key,
  value,
  keepTtl: false,
});

const MARGIN_MS = 1_500;

let fixture: ApiFixture;
let kv: KVClient;

beforeEach(async () => {
  // A wide margin, so that the response beats the client's own timer on a busy machine.
  fixture = await ApiFixture.start({ deadlineMarginMs: MARGIN_MS });
  kv = fixture.kv();
});
afterEach(() => fixture.close());

function expectError(error: ServiceError, code: status, casheCode: string, outcome: string): void {
  const { metadata } = error;
  expect({
    status: status[error.code],
    code: trailer(metadata, 'cashe-code'),
    outcome: trailer(metadata, 'cashe-outcome'),
  }).toEqual({ status: status[code], code: casheCode, outcome });
}

const getOf = (key: string) =>
  responseOf<Awaited<ReturnType<typeof KVService.get.responseDeserialize>>>((done) =>
    kv.get({ key, consistency: Consistency.UNSPECIFIED }, done),
  );

describe('one key', () => {
  it('does not expire with no_ttl, regardless of the default TTL', async () => {
    fixture.calls.defaultTtlMs = 7000;
    await responseOf((done) => kv.set(set('k'), done));
    expect(await getOf('k')).toMatchObject({ ttlMs: 7000 });
    await responseOf((done) => kv.set({ ...set('k'), noTtl: true }, done));
    expect(await getOf('k')).toMatchObject({ ttlMs: undefined });
  });

  it('is set, read with revision, version and ttl, and deleted', async () => {
    const first = await responseOf<{ revision: number }>((done) => kv.set(set('k'), done));
    const second = await responseOf<{ revision: number }>((done) =>
      kv.set({ ...set('k', text('two')), ttlMs: 5000 }, done),
    );
    expect(second.revision).toBe(first.revision + 1);
    expect(await getOf('k')).toEqual({
      found: true,
      value: Buffer.from('two'),
      revision: second.revision,
      version: 2,
      ttlMs: 5000,
    });
    const has = { key: 'k', consistency: Consistency.LINEARIZABLE };
    expect(await responseOf((done) => kv.has(has, done))).toEqual({ found: true });
    expect(await responseOf((done) => kv.delete({ key: 'k' }, done))).toEqual({
      found: true,
      revision: second.revision + 1,
      conditionFailed: false,
    });
    expect(await responseOf((done) => kv.has(has, done))).toEqual({ found: false });
  });

  it('gets a new TTL or none from touch, and keeps its value', async () => {
    fixture.calls.defaultTtlMs = 7000;
    const { revision } = await responseOf<{ revision: number }>((done) => kv.set(set('k'), done));
    const touched = await responseOf((done) => kv.touch({ key: 'k', ttlMs: 5000 }, done));
    expect(touched).toEqual({ found: true, revision: revision + 1 });
    expect(await getOf('k')).toMatchObject({ revision, version: 1, ttlMs: 5000 });
    await responseOf((done) => kv.touch({ key: 'k', noTtl: true }, done));
    expect(await getOf('k')).toMatchObject({ value: Buffer.from('v'), ttlMs: undefined });
    const absent = await responseOf((done) => kv.touch({ key: 'nobody', noTtl: true }, done));
    expect(absent).toEqual({ found: false, revision: 0 });
    const error = await failure((done) => kv.touch({ key: 'k' }, done));
    expectError(error, status.INVALID_ARGUMENT, 'INVALID_ARGUMENT', 'not_committed');
    expect(error.details).toContain('touch needs ttl_ms or no_ttl');
  });

  it('that is absent is a miss, not an error', async () => {
    const miss = { found: false, value: Buffer.alloc(0), revision: 0, version: 0 };
    expect(await getOf('nobody')).toEqual({ ...miss, ttlMs: undefined });
    const deleted = await responseOf((done) => kv.delete({ key: 'nobody' }, done));
    expect(deleted).toEqual({ found: false, revision: 0, conditionFailed: false });
  });

  it('is read as anonymous without TLS, and STALE is passed to the host', async () => {
    await responseOf((done) => kv.get({ key: 'k', consistency: Consistency.STALE }, done));
    expect([...fixture.calls.principals]).toEqual(['anonymous']);
    expect(fixture.calls.reads[0]?.consistency).toBe(Consistency.STALE);
  });
});

describe('many keys', () => {
  it('are set, read and deleted with one status each, in order', async () => {
    const entries = [set('a', text('1')), set('b', text('2')), set('', text('3'))];
    const { results } = await responseOf<{ results: object[] }>((done) =>
      kv.setMany({ entries }, done),
    );
    expect(results).toMatchObject([
      { code: Code.OK, revision: expect.any(Number) },
      { code: Code.OK, revision: expect.any(Number) },
      { code: Code.INVALID_ARGUMENT, outcome: Outcome.NOT_COMMITTED, revision: 0 },
    ]);
    const read = { keys: ['b', 'x', 'a', 'b'], consistency: Consistency.UNSPECIFIED };
    const many = await responseOf<{ results: { found: boolean; value: Uint8Array }[] }>((done) =>
      kv.getMany(read, done),
    );
    expect(many.results.map(({ found, value }) => [found, String(value)])).toEqual([
      [true, '2'],
      [false, ''],
      [true, '1'],
      [true, '2'],
    ]);
    const gone = await responseOf<{ results: object[] }>((done) =>
      kv.deleteMany({ keys: ['a', 'x'], entries: [] }, done),
    );
    expect(gone.results).toMatchObject([
      { code: Code.OK, found: true },
      { code: Code.OK, found: false, revision: 0 },
    ]);
  });

  it('return no results for an empty list', async () => {
    expect(await responseOf((done) => kv.setMany({ entries: [] }, done))).toEqual({ results: [] });
  });

  it('fail together when their values do not fit into the response', async () => {
    const value = new Uint8Array(1024 * 1024);
    const keys = ['1', '2', '3', '4', '5', '6'];
    for (const key of keys) await responseOf((done) => kv.set(set(key, value), done));
    const error = await failure((done) => kv.getMany({ keys, consistency: 0 }, done));
    expectError(error, status.RESOURCE_EXHAUSTED, 'RESOURCE_EXHAUSTED', 'not_committed');
    expect(error.details).toContain('request fewer keys');
  });

  it.each([
    ['getMany', ['a', ''], 'not_committed'],
    ['deleteMany', ['a', ''], 'unknown'],
    ['deleteMany', [''], 'not_committed'],
  ] as const)('of %s %j fail together if one is rejected', async (method, keys, outcome) => {
    const error = await failure((done) => kv[method]({ keys, entries: [], consistency: 0 }, done));
    expectError(error, status.INVALID_ARGUMENT, 'INVALID_ARGUMENT', outcome);
  });

  it('fail together if their shard does not respond', async () => {
    fixture.calls.hold();
    const options = [new Metadata(), { deadline: Date.now() + 2 * MARGIN_MS }] as const;
    const [read, ...written] = await Promise.all([
      failure((done) => kv.getMany({ keys: ['a', 'b'], consistency: 0 }, ...options, done)),
      failure((done) => kv.setMany({ entries: [set('c'), set('d')] }, ...options, done)),
      failure((done) => kv.deleteMany({ keys: [], entries: [{ key: 'e' }] }, ...options, done)),
    ]);
    expectError(read, status.DEADLINE_EXCEEDED, 'DEADLINE_EXCEEDED', 'not_committed');
    for (const error of written) expectError(error, status.UNKNOWN, 'UNKNOWN_OUTCOME', 'unknown');
  });

  it('are rejected above the count limit, which the error names', async () => {
    const keys = Array.from({ length: 1025 }, (_, index) => `k${index}`);
    const error = await failure((done) => kv.deleteMany({ keys, entries: [] }, done));
    expectError(error, status.INVALID_ARGUMENT, 'INVALID_ARGUMENT', 'not_committed');
    expect(error.details).toBe('1025 keys; up to 1024 are allowed in one call');
  });
});

describe('bad arguments', () => {
  it.each([
    ['an empty key', set(''), 'INVALID_ARGUMENT', 'the key is empty'],
    ['a long key', set('k'.repeat(16_385)), 'TOO_LARGE', '16385 bytes, more than 16384'],
    ['a large value', set('k', new Uint8Array(1024 * 1024 + 1)), 'TOO_LARGE', 'more than 1048576'],
    ['ttl 0', { ...set('k'), ttlMs: 0 }, 'INVALID_ARGUMENT', 'ttl_ms is 0; 1 to 2^53 - 1'],
    ['ttl and keep_ttl', { ...set('k'), ttlMs: 1, keepTtl: true }, 'INVALID_ARGUMENT', 'keep_ttl'],
  ])('%s is INVALID_ARGUMENT and says what is allowed', async (_, request, code, details) => {
    const error = await failure((done) => kv.set(request, done));
    expectError(error, status.INVALID_ARGUMENT, code, 'not_committed');
    expect(error.details).toContain(details);
  });

  it.each([
    ['a key that is not UTF-8', [0x0a, 2, 0xc3, 0x28], 'a string is not UTF-8'],
    ['a request that is cut off', [0x0a, 9, 0x61], 'a length prefix exceeds the remaining bytes'],
    ['an unknown consistency', [0x0a, 1, 0x61, 0x10, 9], 'consistency 9 is unknown'],
  ])('%s is INVALID_ARGUMENT', async (_, bytes, details) => {
    const error = await failure((done) =>
      kv.makeUnaryRequest(KVService.get.path, Buffer.from, Buffer.from, bytes, done),
    );
    expectError(error, status.INVALID_ARGUMENT, 'INVALID_ARGUMENT', 'not_committed');
    expect(error.details).toContain(details);
  });

  it('do not include unknown fields from a newer client, which are skipped', async () => {
    const bytes = Buffer.concat([
      KVService.set.requestSerialize(set('newer')),
      Buffer.from([0xfa, 0x07, 1, 0]),
    ]);
    const same = (value: Buffer): Buffer => value;
    await responseOf((done) => kv.makeUnaryRequest(KVService.set.path, same, same, bytes, done));
    expect(fixture.calls.stored.has('newer')).toBe(true);
  });
});

describe('failures', () => {
  const deadlineMs = MARGIN_MS + 1_000;
  const within = () => ({ deadline: Date.now() + deadlineMs });

  it('of a node without a cluster are UNAVAILABLE and say what it waits for', async () => {
    fixture.calls.helloView = undefined;
    const error = await failure((done) => kv.set(set('k'), done));
    expectError(error, status.UNAVAILABLE, 'UNAVAILABLE', 'not_committed');
    expect(error.details).toBe('this node is not serving yet; it waits for founder raft1');
  });

  it('of a read that times out are DEADLINE_EXCEEDED, with an outcome', async () => {
    fixture.calls.hold();
    const error = await failure((done) =>
      kv.get({ key: 'k', consistency: 0 }, new Metadata(), within(), done),
    );
    expectError(error, status.DEADLINE_EXCEEDED, 'DEADLINE_EXCEEDED', 'not_committed');
  });

  it('at the default deadline are UNAVAILABLE only with an idempotency key', async () => {
    const hasty = await ApiFixture.start({ callDeadlineMs: 50 });
    hasty.calls.hold();
    const get = (headers) =>
      failure((done) =>
        hasty.kv().get({ key: 'k', consistency: 0 }, Metadata.fromHttp2Headers(headers), done),
      );
    const errors = await Promise.all([{}, { 'idempotency-key': 'k' }].map(get)).finally(() =>
      hasty.close(),
    );
    expect(errors.map(({ code }) => code)).toEqual([status.DEADLINE_EXCEEDED, status.UNAVAILABLE]);
  });

  it('of a sent write that gets no response are UNKNOWN, outcome unknown', async () => {
    fixture.calls.hold();
    const error = await failure((done) => kv.set(set('k'), new Metadata(), within(), done));
    expectError(error, status.UNKNOWN, 'UNKNOWN_OUTCOME', 'unknown');
  });

  it('of a write that was rejected on every attempt are not committed', async () => {
    const outcome = Outcome.NOT_COMMITTED;
    fixture.calls.writeRejection = { code: Code.RESOURCE_EXHAUSTED, outcome, message: 'full' };
    const error = await failure((done) => kv.set(set('k'), done));
    expectError(error, status.RESOURCE_EXHAUSTED, 'RESOURCE_EXHAUSTED', 'not_committed');
    expect(error.details).toContain('full');
  });

  it('caused by a leader change are retried and deduplicated', async () => {
    const outcome = Outcome.UNKNOWN;
    fixture.calls.hold();
    const done = responseOf<{ revision: number }>((callback) => kv.set(set('once'), callback));
    await fixture.calls.held();
    fixture.calls.writeRejection = { code: Code.UNKNOWN_OUTCOME, outcome, message: 'stepped down' };
    fixture.calls.release();
    fixture.calls.hold();
    await fixture.calls.held();
    fixture.calls.writeRejection = undefined;
    fixture.calls.release();
    await done;
    expect(fixture.calls.stored.get('once')?.version).toBe(1);
    const numbers = fixture.calls.writes.map(({ session, sequence }) => [session, sequence]);
    expect(numbers).toEqual([numbers[0], numbers[0]]);
  });

  it('over the in-flight call limit are RESOURCE_EXHAUSTED', async () => {
    const small = await ApiFixture.start({ unaryCallsMax: 1 });
    try {
      small.calls.hold();
      const client = small.kv();
      const first = responseOf((done) => client.set(set('k'), done));
      await small.calls.held();
      const error = await failure((done) => client.set(set('l'), done));
      expectError(error, status.RESOURCE_EXHAUSTED, 'RESOURCE_EXHAUSTED', 'not_committed');
      small.calls.release();
      await first;
    } finally {
      small.close();
    }
  });

  it('of a cancelled call leave nothing behind', async () => {
    fixture.calls.hold();
    const cancelled = new Promise<ServiceError>((resolve) => {
      const call = kv.get({ key: 'k', consistency: 0 }, (error) => resolve(error as ServiceError));
      void fixture.calls.held().then(() => call.cancel());
    });
    expect((await cancelled).code).toBe(status.CANCELLED);
    fixture.calls.release();
    await getOf('k');
    // The drain completes immediately only if the cancelled call is no longer counted.
    await fixture.server.drain(60_000);
  });

  it('caused by non-gRPC input leave the port serving', async () => {
    await expect(fetch(`http://${fixture.address}/`)).rejects.toThrow();
    expect((await getOf('k')).found).toBe(false);
  });
});
