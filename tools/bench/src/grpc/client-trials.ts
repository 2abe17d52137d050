/** Sets and gets through the Node.js clients of Cashe, beside ioredis on one Redis. */
import type { ClientKind } from '../load/load-messages.js';
import type { LoadProcess } from '../load/load-process.js';
import type { Trial } from '../rounds/trial.js';
import type { ClientCase } from './cases.js';

export interface ClientSystem {
  readonly title: string;
  readonly kind: ClientKind;
  readonly servers: Trial['servers'];
  readonly endpoints: readonly string[];
  /** The checkout of the SDK, unless it is this one. */
  readonly checkout?: string | undefined;
}

export const CASHE_CLIENTS: readonly Pick<ClientSystem, 'title' | 'kind'>[] = [
  { title: 'SDK', kind: 'sdk' },
  { title: 'Generated client', kind: 'generated' },
  { title: 'Stubs on all nodes', kind: 'stubs' },
];

/** Connects a load process from `startProcess` to each system, and writes the keys of the gets. */
export async function clientTrials(
  systems: readonly ClientSystem[],
  cases: readonly ClientCase[],
  startProcess: () => LoadProcess,
): Promise<Trial[]> {
  const sizes = new Set(cases.filter(({ op }) => op === 'get').map(({ load }) => load.valueBytes));
  const connected: (ClientSystem & { client: LoadProcess })[] = [];
  for (const system of systems) {
    const client = startProcess();
    await client.connect(system.endpoints, system.kind, { checkout: system.checkout });
    if (!connected.some(({ servers }) => servers === system.servers)) {
      for (const valueBytes of sizes) await client.fill(valueBytes);
    }
    connected.push({ ...system, client });
  }
  return cases.flatMap(({ name, op, load: { callers, valueBytes } }) =>
    connected.map(({ title, servers, client }) => ({
      caseName: name,
      system: title,
      servers,
      client,
      run: (seconds: number) => client.run({ op, callers, valueBytes, seconds, mustHit: true }),
    })),
  );
}
