/** Decides whether to restart a node of the local cluster that exited unexpectedly. */
interface RestartPolicy {
  readonly delayMs: number;
  readonly restartsMax: number;
  /** A node that has run this long has its restart count reset. */
  readonly steadyMs: number;
}

export const restartDefaults: RestartPolicy = { delayMs: 1_000, restartsMax: 5, steadyMs: 60_000 };

interface NodeEnd {
  readonly exitCode: number | null;
  readonly ranMs: number;
  /** True if the cluster has been ready at some point since the launcher started. */
  readonly hasServed: boolean;
  readonly restarts: number;
}

type RestartDecision =
  | { readonly kind: 'restart'; readonly restarts: number; readonly text: string }
  | { readonly kind: 'leave'; readonly text: string };

export function decideRestart(end: NodeEnd, policy: RestartPolicy): RestartDecision {
  // Do not restart after exit code 0, which means a deliberate stop or removal, or after a failure
  // during the first startup, which would only repeat.
  if (end.exitCode === 0) return { kind: 'leave', text: 'ended by itself' };
  if (!end.hasServed) return { kind: 'leave', text: 'could not start' };
  const before = end.ranMs >= policy.steadyMs ? 0 : end.restarts;
  if (before >= policy.restartsMax) {
    return { kind: 'leave', text: `ended ${before + 1} times; not restarted any more` };
  }
  const restarts = before + 1;
  const text = `restarting in ${policy.delayMs} ms (${restarts} of ${policy.restartsMax})`;
  return { kind: 'restart', restarts, text };
}
