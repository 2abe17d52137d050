import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from '@jest/globals';
import { defaultTransportLimits } from '../../src/rpc/options.js';
import { Outbox } from '../../src/rpc/outbox.js';

it('frees sent entries while a slow peer keeps the queue from becoming empty', async () => {
  const unflushed: (() => void)[] = [];
  const outbox = new Outbox(defaultTransportLimits, (_frame, written) => unflushed.push(written));
  const offered = [1, 2, 3, 4].map((index) => {
    const entry = { term: 1, index, kind: 'normal', data: new Uint8Array(2 ** 20) };
    const position = { term: 1, prevLogIndex: index - 1, prevLogTerm: 1, leaderCommit: 0 };
    outbox.offer(0, {
      kind: 'appendEntriesRequest',
      from: 1,
      to: 2,
      clusterTime: 0,
      ...position,
      entries: [entry],
    });
    return new WeakRef(entry.data);
  });
  outbox.flush();
  unflushed[0]();
  // A WeakRef keeps its target until the end of the current job.
  await new Promise((resolve) => setImmediate(resolve));
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  expect(offered.map((data) => data.deref() !== undefined)).toEqual([false, false, true, true]);
  expect(outbox.bytes).toBeGreaterThan(0);
});
