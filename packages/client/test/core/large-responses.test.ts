// Goal: large answers that arrive together reach their callers one per pass of the event loop, and
// none is lost or late for it. Method: the core over a scripted node, virtual time.
import { BATCH_OPS_MAX } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { coreDefaults } from '../../src/core/index.js';
import { answerWrite, Harness, openOnly, timeoutMs } from '../support/harness.js';

const batches = 4;

/** With so many calls under way in each batch. */
function waiting(callsPerBatch: number) {
  const harness = new Harness();
  const node = harness.net.add('n1');
  openOnly(node);
  harness.start([node.address]);
  const lasts = Array.from({ length: batches }, () => {
    const callers = Array.from({ length: callsPerBatch }, (_, at) => harness.set(`key${at}`, 'v'));
    harness.time.settle();
    return callers.at(-1)!;
  });
  expect(node.of('write')).toHaveLength(batches);
  return {
    node,
    time: harness.time,
    answerAll: () => {
      for (const write of node.of('write')) answerWrite(node, write);
    },
    written: () => lasts.filter(({ summary }) => summary.startsWith('written')).length,
  };
}

it('lets the event loop pass between two large answers', () => {
  const { answerAll, time, written } = waiting(BATCH_OPS_MAX);
  answerAll();
  const seen = [written()];
  time.defer(() => seen.push(written()));
  time.settle();
  expect([...seen, written()]).toEqual([1, 2, batches]);
});

it('hands over small ones at once', () => {
  const { answerAll, written } = waiting(100);
  answerAll();
  expect(written()).toBe(batches);
});

it('keeps those that came before the stream ended', () => {
  const { answerAll, node, written } = waiting(BATCH_OPS_MAX);
  answerAll();
  node.down();
  expect(written()).toBe(batches);
});

it('takes all of them before it looks at deadlines, after the process stood still', () => {
  const { answerAll, time, written } = waiting(BATCH_OPS_MAX);
  time.standStill(2 * timeoutMs, answerAll);
  expect(written()).toBe(batches);
});

it('takes all of them before their callers are told that none came', () => {
  const { answerAll, time, written } = waiting(BATCH_OPS_MAX);
  time.advance(timeoutMs - 1);
  answerAll();
  // The callers of the first need until the deadline, and timers come before the next pass.
  time.runTimersAfter(coreDefaults.sweepMs);
  expect(written()).toBe(batches);
});
