import { expect, it } from '@jest/globals';
import { Resources } from '../../src/telemetry/resources.js';

const DAY_MS = 86_400_000;
const node = { nodeId: 'a', groups: [{ stats: { bytes: 100 * 2 ** 20 } }] };
const fine = { freeMib: 1_224, medianMs: 2, days: 30, caDays: 900 };

function resourcesOf(state: typeof fine): Resources {
  return new Resources({
    statfs: async () => ({ bavail: state.freeMib, blocks: 9_000, bsize: 2 ** 20 }),
    recentWrites: () => ({ count: 9, medianMs: state.medianMs }),
    get certificate() {
      const lifetimeMs = 1_000 * DAY_MS;
      return {
        chain: [state.days, 900, state.caDays].map((days) => ({
          notAfterMs: days * DAY_MS,
          lifetimeMs,
        })),
      };
    },
  });
}

it.each([
  [{ medianMs: 300 }, 'The disk of a is slow: a sync takes 300 ms.'],
  [{ freeMib: 1_223 }, 'The disk of a has 1223 MiB free; keep 1224 MiB for its log and snapshots.'],
  [{ days: 29.5 }, 'The certificate of a expires in 29 days.'],
  [{ caDays: -1 }, 'The CA of a has expired.'],
])('gives notice of %j until that ends', async (fault, notice) => {
  const state = { ...fine, ...fault };
  const resources = resourcesOf(state);
  await resources.sample();
  expect(resources.of(node, 0).notices).toEqual([notice]);
  Object.assign(state, fine);
  await resources.sample();
  expect(resources.of(node, 0)).toMatchObject({
    notices: [],
    syncUs: 2_000,
    certificateExpiryMs: 30 * DAY_MS,
  });
});

it('does not call a disk slow that has long had nothing to write', async () => {
  const resources = resourcesOf({ ...fine, medianMs: 300 });
  for (let second = 0; second <= 30; second++) await resources.sample();
  expect(resources.of(node, 0).notices).toEqual([]);
});
