// A node without contact to a leader gives up exactly the calls that another node can repeat.
import { ExecuteRequest, LocksClient } from '@cashe/proto';
import { credentials, Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { ApiFixture, failure, responseOf, trailer, until } from '../../support/api-fixture.js';

let fixture: ApiFixture;
let clockMs: number;
let checks: number;

beforeEach(async () => {
  fixture = await ApiFixture.start({ callDeadlineMs: 60_000 });
  [clockMs, checks] = [0, 0];
  fixture.calls.unpausedClockMs = () => {
    checks += 1;
    return clockMs;
  };
  fixture.calls.hold();
  fixture.calls.setServing(false);
});
afterEach(() => fixture.close());

const entry = { key: 'k', value: Buffer.from('v'), keepTtl: false };
const read = { key: 'k', consistency: 0 };
const pop = { args: ['BLPOP', 'jobs', '0'] };
const keyed = (key: string) => Metadata.fromHttp2Headers({ 'idempotency-key': key });
const summary = ({ code, metadata }: ServiceError) =>
  `${status[code]} ${trailer(metadata, 'cashe-outcome')}`;

it('ends reads, keyed writes and lock calls, but no write that could apply twice', async () => {
  const kv = fixture.kv();
  const locks = fixture.track(new LocksClient(fixture.address, credentials.createInsecure()));
  const claim = { key: 'lock', owner: 'me', name: 'me', ttlMs: 10_000 };
  const unkeyed = responseOf((done) => kv.set(entry, done));
  const fifth = Metadata.fromHttp2Headers({ 'grpc-previous-rpc-attempts': '4' });
  const lastAttempt = responseOf((done) => kv.get({ ...read, key: 'other' }, fifth, done));
  await until(() => fixture.dispatcher.openCount === 2);
  const ended = Promise.all([
    failure((done) => kv.get(read, done)),
    failure((done) => kv.set(entry, keyed('a'), done)),
    failure((done) => kv.execute(ExecuteRequest.create(pop), keyed('b'), done)),
    failure((done) => locks.renew({ claim, token: 1 }, done)),
  ]);
  clockMs = 3_000;
  expect((await ended).map(summary)).toEqual([
    'UNAVAILABLE not_committed',
    'UNAVAILABLE unknown',
    'UNAVAILABLE unknown',
    'UNAVAILABLE unknown',
  ]);
  // A pop that went on waiting could take an element for nobody.
  expect(fixture.dispatcher.unblockers.size).toBe(0);
  fixture.calls.release();
  expect(await unkeyed).toMatchObject({ revision: 1 });
  expect(await lastAttempt).toMatchObject({ found: false });
});

it('holds calls through an election', async () => {
  const response = responseOf((done) => fixture.kv().get(read, done));
  await fixture.calls.held();
  [clockMs, checks] = [2_900, 0];
  await until(() => checks > 3);
  fixture.calls.release();
  expect(await response).toMatchObject({ found: false });
});
