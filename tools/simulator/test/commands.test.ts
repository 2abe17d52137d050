// Runs in which most of the load is commands. The counts show that the checks had something to do.
import { hostConfig } from '@cashe/host';
import { describe, expect, it } from '@jest/globals';
import { planOf } from '../src/run/run-plan.js';
import { Simulation } from '../src/run/simulation.js';
import type { Swarm } from '../src/run/swarm.js';

async function countsOf(seed: number, changes: Partial<Swarm>, safetyMs = 2_500) {
  const fixed: Partial<Swarm> = {
    nodeCount: 3,
    replicationFactor: 3,
    thinkMs: 20,
    ttls: 0.2,
    ttlsMs: [30, 1_000],
    commandClients: 6,
    commandTags: 2,
    elementBytes: 150,
    ...changes,
  };
  const load = { steady: true, safetyMs, clientCount: 2, callersPerClient: 1 };
  const simulation = new Simulation({ ...planOf(seed), ...load, fixed }, undefined);
  await simulation.run();
  const { commands, meta } = simulation.groups;
  return { ...commands.counts, ...meta.ledger.counts(), ...meta.ledger.partCounts };
}

type Counts = Awaited<ReturnType<typeof countsOf>>;

describe('simulated command clients', () => {
  it('keep their collections while shards split under faults', async () => {
    const counts = await countsOf(1, { splitGapMs: 500 });
    for (const name of [
      'units',
      'reads',
      'directReads',
      'watched',
      'aborted',
      'trees',
      'moved',
    ] as const) {
      expect([name, counts[name] > 0]).toEqual([name, true]);
    }
  });

  it('run scripts, flush databases and wait for elements', async () => {
    const counts = await countsOf(4, { splitGapMs: 500, blockingClients: 3, flushes: 0.02 });
    for (const name of ['scripts', 'scriptsMissed', 'flushes', 'woken'] as const) {
      expect([name, counts[name] > 0]).toEqual([name, true]);
    }
  });

  it('run long scripts, and log large changes in parts between which nodes crash', async () => {
    const swarm: Partial<Swarm> = {
      splitGapMs: 0,
      longScripts: 0.2,
      hostConfig: hostConfig({ unsplitBytesMax: 256, partBytes: 128, appendBytesMax: 256 }),
      faults: ['crashBetweenParts'],
      faultGapMs: 1_000,
    };
    // Only about half of the runs draw an endless script, and any change of timing alters which.
    let unseen: (keyof Counts)[] = ['long', 'overBudget', 'completed', 'abandoned'];
    for (let seed = 7; seed < 15 && unseen.length > 0; seed++) {
      const counts = await countsOf(seed, swarm, 10_000);
      unseen = unseen.filter((name) => !(counts[name] > 0));
    }
    expect(unseen).toEqual([]);
  });

  it('have several rounds in flight in a full cache, of which apply rejects some', async () => {
    const swarm = { splitGapMs: 0, entriesMax: 12, commandTags: 6, thinkMs: 5 };
    const seen = { earlyRounds: 0, rejectedRounds: 0, evictions: 0 };
    const names = Object.keys(seen) as (keyof typeof seen)[];
    for (let seed = 2; seed < 10 && names.some((name) => seen[name] === 0); seed++) {
      const counts = await countsOf(seed, swarm);
      for (const name of names) seen[name] += counts[name];
    }
    expect(names.filter((name) => seen[name] === 0)).toEqual([]);
  });

  it('get consistent replies while their keys expire and are evicted', async () => {
    const { units, evictions, expiries } = await countsOf(2, { splitGapMs: 0, entriesMax: 12 });
    expect(Math.min(units, evictions, expiries)).toBeGreaterThan(0);
  });
});
