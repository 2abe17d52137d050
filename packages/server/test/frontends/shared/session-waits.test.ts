// The long polls of blocked SDK commands on a Session stream, without a transport.
import { Code, decodeCommandWait, waitBatch, waitIn } from '@cashe/codec';
import { Quotas } from '@cashe/host';
import { defaultSessionLimits } from '../../../src/config/call-limits.js';
import { SessionStream } from '../../../src/frontends/shared/session-stream.js';
import { FakeCalls } from '../../support/fake-calls.js';
import { originOf } from '../../support/origins.js';
import { clientHello } from '../../support/session-client.js';

function start(blockedMax = 100) {
  const [reads, sent, ends] = [[], [], []];
  const calls = new FakeCalls();
  calls.read = ({ ops, transmission }, _origin, done) => {
    const respond = () => done({ kind: 'read', transmission, code: Code.OK, results: [] });
    reads.push({ ...decodeCommandWait(waitIn(ops)), respond });
  };
  const blocked = new Quotas('blockedCalls', () => blockedMax);
  const load = new Quotas('opBytes', () => 1e6);
  const stream = new SessionStream({
    calls,
    origin: originOf('somebody'),
    limits: { ...defaultSessionLimits, batchesMax: 2 },
    load,
    blocked,
    scheduler: { schedule: () => ({}), cancel: () => undefined },
    sink: { bufferedBytes: 0, send: (one) => sent.push(one), end: (one) => ends.push(one) },
    onClosed: () => undefined,
  });
  stream.receive(clientHello);
  expect(sent.splice(0)[0].servesWaits).toBe(true);
  const poll = (id, keys = ['q']) => {
    const wait = { id, database: 0, keys, type: 'list', consumes: true, waitMs: 1000 };
    stream.receive(waitBatch(wait, 'q', 0, reads.length + sent.length + 1));
  };
  const charged = () => blocked.total + load.total;
  return { stream, reads, sent, ends, poll, charged };
}

it('limits polls by the quota instead of the window, but lets each waiter leave', () => {
  const { reads, sent, ends, poll, charged } = start(5);
  for (const id of 'abcde') poll(id);
  expect([reads.length, ends]).toEqual([4, []]);
  expect(sent).toMatchObject([{ code: Code.RESOURCE_EXHAUSTED }]);
  poll('a', []);
  poll('a', []);
  expect([reads.length, sent.length]).toEqual([5, 2]);
  for (const { respond } of reads) respond();
  expect([sent.length, charged()]).toEqual([7, 0]);
});

it('removes the waiters of a client that has left', () => {
  const { stream, reads, poll } = start();
  for (const id of 'ab') poll(id);
  stream.closed();
  expect(reads.slice(2)).toMatchObject([
    { id: 'a', keys: [] },
    { id: 'b', keys: [] },
  ]);
});

it('ends the polls at once when the node stops, and leaves the waiters their places', () => {
  const { stream, reads, sent, ends, poll, charged } = start();
  poll('a');
  stream.drain();
  expect([reads.length, ends.length]).toEqual([1, 1]);
  reads[0].respond();
  expect([sent.map(({ code }) => code), charged()]).toEqual([[Code.UNAVAILABLE], 0]);
});
