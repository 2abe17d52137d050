import { Code, Outcome } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { retryAdminCall } from '../../src/admin/admin-retry.js';

/** Fails the first attempt with `outcome`, and returns how many attempts were made in all. */
function attemptsAfter(call, outcome) {
  const timers = [];
  let attempts = 0;
  const ports = {
    clock: { nowMs: () => 0 },
    scheduler: {
      after: (delayMs, run) => {
        timers.push({ delayMs, run });
        return { cancel: () => undefined };
      },
    },
    isLasting: () => false,
    send: (_remainingMs, done) => {
      attempts += 1;
      if (attempts > 1) return;
      done({ kind: 'admin', result: 'rejected', code: Code.NOT_LEADER, outcome, message: '' });
    },
  };
  retryAdminCall(ports, call, { remainingMs: 5_000, signal: undefined }, () => undefined);
  for (const { delayMs, run } of timers) if (delayMs < 5_000) run();
  return attempts;
}

it.each(['splitGroup', 'mergeGroup'])(
  'retries %s only if the earlier attempt certainly had no effect',
  (kind) => {
    const split = { kind, group: 1, into: 2 };
    expect(attemptsAfter(split, Outcome.NOT_COMMITTED)).toBe(2);
    expect(attemptsAfter(split, Outcome.UNKNOWN)).toBe(1);
  },
);

it('retries an idempotent call after an unknown outcome', () => {
  expect(attemptsAfter({ kind: 'cordonMember', nodeId: 'a' }, Outcome.UNKNOWN)).toBe(2);
});

it.each(['NOT_LEADER', 'DEADLINE_EXCEEDED'])('keeps an unknown outcome after %s', (name) => {
  const outcomes = [Outcome.UNKNOWN, Outcome.NOT_COMMITTED];
  const codes = [Code.NOT_LEADER, Code[name]];
  const rejected = { kind: 'admin', result: 'rejected', message: 'no leader' };
  const timers = [];
  const responses = [];
  let nowMs = 0;
  const after = (_delayMs, run) => {
    timers.push(run);
    return { cancel: () => undefined };
  };
  const ports = {
    clock: { nowMs: () => nowMs },
    scheduler: { after },
    isLasting: () => false,
    send: (_remainingMs, done) =>
      done({ ...rejected, code: codes.shift(), outcome: outcomes.shift() }),
  };
  const call = { kind: 'cordonMember', nodeId: 'a' };
  retryAdminCall(ports, call, { remainingMs: 5_000 }, (response) => responses.push(response));
  nowMs = 5_000;
  timers.pop()();
  expect(responses).toMatchObject([
    { outcome: Outcome.UNKNOWN, message: 'no leader; an earlier attempt has an unknown outcome' },
  ]);
});
