/** Endpoint failover for the cluster commands. */

import { CommandError, exitCodes } from '../program/exit-codes.js';
import type { CallOptions } from './call-options.js';
import type { ClusterApi, OpenCluster } from './cluster-client.js';

/** How long to wait for an unresponsive endpoint before using a later one that is serving. */
const SILENCE_MS = 1_000;

interface Probe {
  readonly api: ClusterApi;
  /** `waiting`: the node responds, but knows no leader. */
  state: 'pending' | 'serving' | 'waiting' | 'failed';
  problem: string;
}

/**
 * Tries endpoints in the given order, preferring nodes that know a leader. Fails over only if the
 * failed call is known to have had no effect.
 */
export async function withNode<T>(
  open: OpenCluster,
  options: CallOptions,
  run: (api: ClusterApi) => Promise<T>,
): Promise<T> {
  const { endpoints } = options;
  const probes = endpoints.map((endpoint): Probe => {
    return { api: open(endpoint, options), state: 'pending', problem: '' };
  });
  let isWaitOver = false;
  let wake = (): void => undefined;
  const timer = setTimeout(() => {
    isWaitOver = true;
    wake();
  }, SILENCE_MS);
  for (const probe of probes) void examine(probe, probes.length > 1).then(() => wake());
  try {
    while (probes.some(({ state }) => state !== 'failed')) {
      const probe = choose(probes, isWaitOver);
      if (probe === undefined) {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
        continue;
      }
      try {
        return await run(probe.api);
      } catch (error) {
        if (probes.length === 1 || !isUnavailable(error)) throw error;
        probe.state = 'failed';
        probe.problem = messageOf(error);
      }
    }
    throw new CommandError(exitCodes.unavailable, probes.map(({ problem }) => problem).join('; '));
  } finally {
    clearTimeout(timer);
    for (const { api } of probes) api.close();
  }
}

async function examine(probe: Probe, hasAlternatives: boolean): Promise<void> {
  try {
    await probe.api.ready();
    const isWaiting = hasAlternatives && (await probe.api.status()).waitingFor !== '';
    probe.state = isWaiting ? 'waiting' : 'serving';
  } catch (error) {
    // A node that denies the Status call is still usable: the caller may have permission for the
    // actual command.
    const isRejected = error instanceof CommandError && error.exitCode === exitCodes.refused;
    probe.state = isRejected ? 'serving' : 'failed';
    probe.problem = messageOf(error);
  }
}

/** Returns undefined if the caller should wait for more probe results. */
function choose(probes: readonly Probe[], isWaitOver: boolean): Probe | undefined {
  for (const probe of probes) {
    if (probe.state === 'serving') return probe;
    if (probe.state === 'pending' && !isWaitOver) return undefined;
  }
  return probes.find(({ state }) => state === 'waiting');
}

/**
 * True if the call had no effect and another node may succeed. Excludes ABORTED, a revision
 * conflict that every node would report.
 */
export function isUnavailable(error: unknown): boolean {
  return (
    error instanceof CommandError &&
    error.exitCode === exitCodes.unavailable &&
    error.code !== 'ABORTED'
  );
}

export const messageOf = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);
