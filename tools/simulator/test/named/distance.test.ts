// Latency with a one-way delay of 10 ms, in virtual time. A call must take only two round trips
// (client to leader, leader to majority) plus the fsyncs.
import { describe, expect, it } from '@jest/globals';
import type { CallKind } from '../../src/clients/call-record.js';
import type { SimClient } from '../../src/clients/client.js';
import { Scenario } from '../support/scenario.js';

const distance = { latencyMinMs: 10, latencyMaxMs: 10 };
const calm = { loss: 0, duplication: 0, delay: 0, delayMaxMs: 0 };
const twoRoundTripsMs = 40;
/** Allows for two sequential 0.2 ms fsyncs and some event loop iterations. */
const worksMs = 1;

async function farApart(): Promise<Scenario> {
  const network = { ...distance, ...calm };
  return Scenario.start({ network, diskMs: 0.01, syncMs: 0.2, driftMax: 1 });
}

/** The highest latency of `count` staggered calls that do not wait for each other. */
async function longestMs(
  scenario: Scenario,
  clients: readonly SimClient[],
  { kind, count, gapMs }: { kind: CallKind; count: number; gapMs: number },
): Promise<number> {
  const { simulation } = scenario;
  const tookMs: number[] = [];
  for (let index = 0; index < count; index += 1) {
    simulation.time.after(index * gapMs, () => {
      const spec = { kind, key: `k${index % 50}`, ttlMs: 0, keepTtl: false, isStale: false };
      clients[index % clients.length]?.call([spec], 5_000, ([record]) => {
        expect(record?.outcome).toBe('committed');
        tookMs.push(simulation.time.nowMs - (record?.invokedMs ?? 0));
      });
    });
  }
  await simulation.until(() => tookMs.length === count, 10_000, 'all responses');
  return Math.max(...tookMs);
}

describe('with network latency', () => {
  it.each(['set', 'get'] as const)('one %s takes two round trips', async (kind) => {
    const scenario = await farApart();
    const client = scenario.client();
    await scenario.call(client, 'set', 'k0');
    const call = { kind, count: 1, gapMs: 0 };
    expect(await longestMs(scenario, [client], call)).toBeLessThan(twoRoundTripsMs + worksMs);
  });

  it('staggered gets from one client do not wait for each other', async () => {
    const scenario = await farApart();
    const client = scenario.client();
    await scenario.call(client, 'set', 'k0');
    // Warm up first, so that the client has learned that responses are small.
    await longestMs(scenario, [client], { kind: 'get', count: 50, gapMs: 5 });
    const calls = { kind: 'get', count: 200, gapMs: 0.5 } as const;
    expect(await longestMs(scenario, [client], calls)).toBeLessThan(twoRoundTripsMs + worksMs);
  });

  it('sets of many clients do not wait for each other', async () => {
    const scenario = await farApart();
    const clients = Array.from({ length: 8 }, () => scenario.client());
    for (const client of clients) await scenario.call(client, 'set', 'k0');
    const calls = { kind: 'set', count: 600, gapMs: 0.1 } as const;
    expect(await longestMs(scenario, clients, calls)).toBeLessThan(twoRoundTripsMs + worksMs);
  });
});
