// A lock has one holder at a time, and the holder learns in time that it has lost the lock. Uses
// SDK clients against three real nodes, or a single node that is made unresponsive.
import { type Cashe, connect, type Lock } from '@cashe/client';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RestNodes } from './rest/support/rest-nodes.js';

const places = new RestNodes();
let callers: readonly Cashe[];

beforeAll(async () => {
  const nodes = await places.three();
  callers = await Promise.all(
    nodes.map(({ clientAddress }) => connect({ endpoints: [clientAddress], timeoutMs: 60_000 })),
  );
});
afterAll(async () => {
  await Promise.all(callers.map((cashe) => cashe.close()));
  await places.stopAll();
});

/** A TTL long enough that a machine pausing for seconds does not lose the lock. */
const patient = { ttlMs: 600_000 };

function lost({ signal }: Lock): Promise<void> {
  return new Promise((resolve) => {
    signal.addEventListener('abort', () => resolve());
    if (signal.aborted) resolve();
  });
}

describe('a lock', () => {
  it('is held by one client at a time, with increasing fencing tokens', async () => {
    let holders = 0;
    const tokens: number[] = [];
    const work = async ({ token }: Lock): Promise<void> => {
      holders += 1;
      expect(holders).toBe(1);
      tokens.push(token);
      await callers[0]?.get('anything');
      holders -= 1;
    };
    const all = callers.flatMap((cashe) =>
      [1, 2, 3].map(() => cashe.withLock('one', work, patient)),
    );
    await Promise.all(all);
    expect(tokens).toHaveLength(9);
    expect(tokens).toEqual([...tokens].sort((a, b) => a - b));
    expect(await callers[0]?.has('one')).toBe(false);
  });

  it('is released only once', async () => {
    const [cashe] = callers as readonly [Cashe];
    const lock = await cashe.lock('once', patient);
    expect(await lock.release()).toBe(true);
    expect(lock.signal.aborted).toBe(true);
    expect(await lock.release()).toBe(false);
    expect(await cashe.has('once')).toBe(false);
  });

  it('that was taken away is lost, and cannot release the next holder', async () => {
    const [cashe, other] = callers as readonly [Cashe, Cashe];
    const lock = await cashe.lock('taken', { ttlMs: 5_000 });
    await other.delete('taken');
    const next = await other.lock('taken', patient);
    await lost(lock);
    expect(await lock.release()).toBe(false);
    expect(next.token).toBeGreaterThan(lock.token);
    expect(await next.release()).toBe(true);
  });

  it('is not acquired after the deadline or after cancellation', async () => {
    const [cashe, other] = callers as readonly [Cashe, Cashe];
    await using _held = await cashe.lock('busy', patient);
    const late = other.lock('busy', { timeoutMs: 100 });
    await expect(late).rejects.toMatchObject({ key: 'busy', code: 'DEADLINE_EXCEEDED' });
    const controller = new AbortController();
    const left = other.lock('busy', { signal: controller.signal });
    controller.abort();
    await expect(left).rejects.toMatchObject({ code: 'ABORTED' });
    await expect(other.lock('busy', { ttlMs: 0 })).rejects.toThrow('ttlMs of lock');
  });

  it('is lost by a holder that cannot reach any node', async () => {
    const alone = await places.one();
    const cashe = await connect({ endpoints: [alone.clientAddress] });
    const lock = await cashe.lock('silent', { ttlMs: 3_000 });
    await alone.stop();
    await lost(lock);
    expect(String(lock.signal.reason)).toContain('could not be renewed in time');
    await cashe.close();
  });
});
