// Fair-share quotas: a lone client may use most of a limit, competing clients get equal shares, and
// a new client always finds capacity.
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { callerName, Quotas } from '../../src/access/quotas.js';

const max = 4096;
const of = (principal: string, port = 1) => ({ principal, address: `192.0.2.1:${port}` });
const shared = (bound = max): Quotas => new Quotas('sessionStreams', () => bound);

function takeAll(quotas: Quotas, origin: ReturnType<typeof of>, amount = 1): number {
  let count = 0;
  while (quotas.take(origin, amount)) count += 1;
  return count;
}

describe('a shared limit', () => {
  it('gives a lone client most of it, and still admits a new client', () => {
    const quotas = shared();
    expect(takeAll(quotas, of('client/greedy'))).toBeGreaterThan(0.79 * max);
    expect(takeAll(quotas, of('client/honest'))).toBeGreaterThan(0.1 * max);
    expect(quotas.take(of('client/third'), 1)).toBe(true);
  });

  it('rejects the heaviest user first, whatever it releases', () => {
    const quotas = shared();
    takeAll(quotas, of('client/greedy'));
    for (let calls = 0; calls < 300; calls += 1) {
      expect(quotas.take(of('client/honest'), 1)).toBe(true);
      expect(quotas.take(of('client/greedy'), 1)).toBe(false);
    }
  });

  it('is shared equally among greedy clients', () => {
    const quotas = shared();
    const held = [0, 0, 0, 0];
    for (let round = 0; round < max; round += 1) {
      for (const index of held.keys()) {
        if (quotas.take(of(`client/${index}`), 1)) held[index] = (held[index] ?? 0) + 1;
      }
    }
    expect(Math.max(...held) - Math.min(...held)).toBeLessThanOrEqual(1);
    expect(quotas.total).toBeGreaterThan(0.9 * max);
    expect(quotas.take(of('client/newcomer'), 1)).toBe(true);
  });

  it('gives each connection of a client its own quota', () => {
    const quotas = shared();
    for (let port = 1; port <= 20; port += 1) takeAll(quotas, of('anonymous', port));
    for (let calls = 0; calls < 3; calls += 1) {
      expect(quotas.take(of('anonymous', 99), 1)).toBe(true);
      quotas.give(of('anonymous', 99), 1);
    }
  });

  it('admits one oversized request from a new client, but not a second', () => {
    const quotas = shared(100);
    expect(quotas.take(of('a'), 99)).toBe(true);
    expect(quotas.take(of('b'), 50)).toBe(true);
    expect(quotas.take(of('c'), 1)).toBe(false);
  });

  it('is fully available again once all charges are released', () => {
    const step = fc.record({
      caller: fc.integer({ min: 0, max: 3 }),
      port: fc.integer({ min: 1, max: 3 }),
      amount: fc.integer({ min: 1, max: 40 }),
    });
    void fc.assert(
      fc.property(fc.array(step), (steps) => {
        const quotas = shared(200);
        const taken = steps.filter(({ caller, port, amount }) =>
          quotas.take(of(`client/${caller}`, port), amount),
        );
        expect(quotas.total).toBe(taken.reduce((sum, { amount }) => sum + amount, 0));
        expect(quotas.total).toBeLessThan(200 + 40);
        for (const { caller, port, amount } of taken) {
          quotas.give(of(`client/${caller}`, port), amount);
        }
        expect(quotas.total).toBe(0);
        expect(takeAll(quotas, of('client/0'))).toBe(takeAll(shared(200), of('client/0')));
      }),
    );
  });
});

describe('an anonymous caller', () => {
  it.each([
    ['192.0.2.7:4000', '192.0.2.7'],
    ['[::ffff:192.0.2.7]:4000', '192.0.2.7'],
    ['[2001:db8:1:2:3:4:5:6]:4000', '2001:db8:1:2'],
    ['[2001:db8::5:6]:4000', '2001:db8:0:0'],
    ['[::1]:4000', '0:0:0:0'],
    ['', ''],
  ])('is identified by its address: %s', (address, name) => {
    expect(callerName({ principal: 'anonymous', address })).toBe(name);
    expect(callerName({ principal: 'client/a', address })).toBe('client/a');
  });
});
