// The whole SDK on a simulated cluster. The reference store checks every entry, and the test checks
// the results of the calls.
import { Cashe } from '@cashe/client';
import { createCaching, createCommands, Invalidations, Locks } from '@cashe/client/parts';
import { SimClient } from '../../src/clients/client.js';
import type { Swarm } from '../../src/run/swarm.js';
import { Scenario } from './scenario.js';

const STEP_MS = 2;

export interface SdkScenario {
  readonly scenario: Scenario;
  readonly cashe: Cashe;
  /** Runs the simulation until all calls have settled. A failed one yields its error's message. */
  settle(calls: readonly Promise<unknown>[]): Promise<unknown[]>;
}

export function links(ms: number): Swarm['network'] {
  return { latencyMinMs: ms, latencyMaxMs: ms, loss: 0, duplication: 0, delay: 0, delayMaxMs: 0 };
}

/** With `follower`, the client connects only to one. With `any`, it reads from all replicas. */
export async function startSdk(
  fixed: Partial<Swarm>,
  way: 'leader' | 'follower' | 'any' = 'leader',
  seed = 1,
  beforeConnect?: (scenario: Scenario) => Promise<void>,
): Promise<SdkScenario> {
  const scenario = await Scenario.start(fixed, seed);
  const { simulation } = scenario;
  simulation.groups.diversion.listener = () => undefined;
  await simulation.pass(500);
  await beforeConnect?.(scenario);
  const nodes = way === 'follower' ? [await scenario.follower()] : scenario.nodes;
  const cashe = connectSdk(scenario, 'c0', nodes, way === 'any' ? way : 'leader');
  const settle: SdkScenario['settle'] = async (calls) => {
    let results: unknown[] | undefined;
    void Promise.all(calls.map((call) => call.catch(({ message }) => message))).then((all) => {
      results = all;
    });
    for (;;) {
      await new Promise(setImmediate);
      if (results !== undefined) return results;
      await simulation.pass(STEP_MS);
    }
  };
  await settle([cashe.invalidateTag('opens the sessions')]);
  return { scenario, cashe, settle };
}

export function connectSdk(
  { nodes: all, simulation }: Scenario,
  name: string,
  nodes = all,
  readFrom: 'leader' | 'any' = 'leader',
): Cashe {
  const endpoints = nodes.map(({ clientAddress }) => clientAddress);
  const { core } = new SimClient(simulation, name, endpoints, endpoints.length, readFrom);
  return sdkOf(core, simulation);
}

export function sdkOf(core: SimClient['core'], simulation: Scenario['simulation']): Cashe {
  const time = {
    nowMs: () => simulation.time.nowMs,
    after: (delayMs: number, run: () => void) => {
      const timer = simulation.time.after(delayMs, run);
      return () => timer.cancel();
    },
  };
  const limits = { timeoutMs: 30_000, closeTimeoutMs: 0 };
  return new Cashe(core, {
    ...limits,
    values: 'string',
    appVersion: '1',
    time,
    createCommands,
    createCaching,
    Invalidations,
    Locks,
  });
}
