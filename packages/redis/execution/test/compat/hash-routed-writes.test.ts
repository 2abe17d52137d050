import {
  decodeOps,
  KeyGroups,
  type Op,
  OpsEncoder,
  opFor,
  SLOT_COUNT,
  slotOfKey,
  wholeEntryLimitsMax,
} from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { HashRoutedWrites } from '../../src/compat/hash-routed-writes.js';

const groups = KeyGroups.parse('far:*');
const far = opFor.delete('far:1');
const candidates = Array.from({ length: 20_000 }, (_, at) => `k${at}`);
const near = opFor.delete(candidates.find((key) => slotOfKey(key) === slotOfKey(far.key)));

/** The leader of a shard that owns every key outside the group. */
function start({ hasRedirects = false, isMigrating = false, owner = 2 } = {}) {
  const map = Array.from({ length: SLOT_COUNT }, (_, slot) =>
    slot === slotOfKey('far:') ? owner : 1,
  );
  const keys = { groups, arePlain: false, slotAt: (op: Op) => groups.slotOfText(op.key) };
  const store = {
    slots: { count: SLOT_COUNT - 1, isPartial: true, keys, state: { map } },
    settings: () => ({ sessionWindow: 8 }),
    hasRedirects: () => hasRedirects,
  };
  const leader = { group: 1, isSettled: true, term: 1, store };
  const writes = new HashRoutedWrites(leader);
  /** Returns the indices of the ops that the leader sends back although it owns their keys. */
  const route = (sequence: number, firstOutstanding: number, sent: Op[], address = 'a:1') => {
    const encoder = new OpsEncoder();
    for (const op of sent) encoder.add(op);
    const { ops } = decodeOps(encoder.finish(new Uint8Array(8)), {
      kind: 'write',
      limits: wholeEntryLimitsMax,
    });
    const batch = { session: 7, sequence, firstOutstanding, repeatsEarlyReads: true };
    const routed = writes.route(
      { batch, ops, origin: { principal: '', address }, rejections: [] },
      isMigrating,
    );
    return routed?.rejections.map(({ index }) => index);
  };
  return { leader, route };
}

it('sends back the batches that were in flight when the leader changed', () => {
  const { leader, route } = start({ hasRedirects: true });
  expect(route(1, 1, [near])).toEqual([]);
  Object.assign(leader, { term: 3, isSettled: false });
  expect(route(2, 2, [near])).toBeUndefined();
  leader.isSettled = true;
  expect([route(2, 2, [near]), route(3, 2, [near]), route(4, 4, [near])]).toEqual([[0], [0], []]);
});

it('sends back the batches that were in flight when the connection changed', () => {
  const { route } = start({ hasRedirects: true });
  route(1, 1, [far]);
  expect([route(2, 2, [near], 'a:2'), route(3, 3, [near], 'a:2')]).toEqual([[0], []]);
});

it('knows the redirects of a batch on another connection that is not applied yet', () => {
  const { route } = start();
  route(1, 1, [far]);
  expect(route(2, 1, [opFor.execute(near.key, Uint8Array.of(0))], 'a:2')).toEqual([0]);
});

it('lets no write pass one on its hash slot that may migrate without it', () => {
  const ops = [far, far, near, far];
  expect(start({ owner: 1 }).route(1, 1, ops)).toEqual([]);
  expect(start({ owner: 1, isMigrating: true }).route(1, 1, ops)).toEqual([2, 3]);
});

it('treats a retry like the first transmission, although it acknowledges more', () => {
  const { route } = start({ hasRedirects: true });
  expect([route(5, 5, [near]), route(6, 5, [near]), route(6, 6, [near])]).toEqual([[0], [0], [0]]);
});

it('sends nothing back to a session without redirects', () => {
  expect(start().route(5, 4, [near])).toEqual([]);
});

it('sends back an invalidation that follows a redirect in its batch', () => {
  const invalidation = opFor.invalidateTag('t');
  expect(start().route(1, 1, [near, invalidation, far, invalidation])).toEqual([3]);
});
