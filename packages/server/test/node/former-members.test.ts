import { expect, it } from '@jest/globals';
import { notifyFormerMembers } from '../../src/node/history/former-members.js';

it('contacts a lost member often at first, then every second, for a day', async () => {
  const [own, lost] = [{ nodeId: 'a' }, { nodeId: 'b' }];
  const pausesMs: number[] = [];
  const after = (ms, done) => {
    pausesMs.push(ms);
    queueMicrotask(done);
    return { cancel: () => undefined };
  };
  const { signal } = new AbortController();
  notifyFormerMembers(
    { identity: { members: [own, lost] } },
    {
      pausing: { signal, scheduler: { after }, random: () => 0.5 },
      members: () => [own],
      notify: async () => undefined,
    },
  );
  // All of its steps are microtasks.
  await new Promise(setImmediate);
  expect([pausesMs[0], pausesMs[50], pausesMs.at(-1)]).toEqual([250, 1_000, 1_000]);
  expect(pausesMs.reduce((sum, ms) => sum + ms) / 3_600_000).toBeCloseTo(24, 1);
});
