/** Removes this node from its cluster, however long its data takes to copy. */
import { Outcome, type StepProgress } from '@cashe/codec';
import { type AdminResponse, byNode, type NodeCalls } from '@cashe/host';
import type { ExitReason } from '../config/options.js';
import { relayedStatus } from '../frontends/grpc/relayed-calls.js';
import { realScheduler } from '../system/real-time.js';
import type { Relay } from '../wire/relay.js';

/** The node gives up if no member has made progress with a copy for this long. */
const LEAVE_MS = 60_000;
/** How long to wait for a removal notice if the response to the leave request was lost. */
const GONE_NOTICE_MS = 15_000;

/**
 * Asks the leader to remove this node, and rejects with the reason if it cannot leave. The response
 * can be lost because a removed node is cut off. In that case the node learns of its removal from a
 * peer and shuts down, which also counts as success.
 */
export async function leaveCluster(
  calls: Pick<NodeCalls, 'admin'>,
  nodeId: string,
  closed: Promise<ExitReason>,
  steps: () => Promise<readonly StepProgress[]>,
): Promise<void> {
  // Only new positions count, so a copy that keeps failing and restarting ends the wait.
  const reached = new Set<string>();
  const hasProgressed = async (): Promise<boolean> => {
    const { size } = reached;
    for (const { group, step, percent } of await steps())
      reached.add(`${group} ${step} ${percent}`);
    return reached.size > size;
  };
  for (let isUnknown = false; ; ) {
    const removal = new Promise<AdminResponse>((resolve) => {
      const call = { kind: 'removeMember', nodeId, replace: true } as const;
      calls.admin(call, byNode(nodeId), LEAVE_MS, resolve);
    });
    // The node can shut down before the response arrives, for example after a disk failure.
    const response = await Promise.race([removal, closed]);
    if (response.kind !== 'admin') {
      if (response.kind === 'removed') return;
      throw new Error('the node stopped before it was removed');
    }
    if (response.result === 'removed') return;
    if (response.result !== 'rejected') throw new Error('unexpected response to the leave request');
    isUnknown ||= response.outcome === Outcome.UNKNOWN;
    if (isUnknown && (await hasProgressed())) continue;
    if (isUnknown && (await endOf(closed, GONE_NOTICE_MS))?.kind === 'removed') return;
    throw new Error(response.message);
  }
}

/** What all members are copying or replaying. Those that do not respond are left out. */
export async function stepsOfMembers(
  calls: Pick<NodeCalls, 'status'>,
  relay: Relay,
): Promise<StepProgress[]> {
  const { members, nodeId, steps = [] } = calls.status();
  const others = members.filter((member) => member.nodeId !== nodeId);
  const reports = await Promise.allSettled(
    others.map((member) => relayedStatus(relay, member.nodeId, byNode(nodeId))),
  );
  return [
    ...steps,
    ...reports.flatMap((one) => (one.status === 'fulfilled' ? one.value.steps : [])),
  ];
}

/** Resolves with the node's exit reason, or with undefined after `withinMs`. */
function endOf(closed: Promise<ExitReason>, withinMs: number): Promise<ExitReason | undefined> {
  return new Promise((resolve) => {
    const timer = realScheduler.after(withinMs, () => resolve(undefined));
    void closed.then((reason) => {
      timer.cancel();
      resolve(reason);
    });
  });
}
