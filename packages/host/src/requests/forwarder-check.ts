/**
 * Accepts forwarded calls only from cluster members, because the forwarding node asserts the
 * caller's principal. With TLS, the connection's certificate must name the same node.
 */
import type { ForwardingNode } from '../ports.js';
import type { Replica } from '../replica/replica.js';

interface Verdict {
  /** The error message for the rejected node. */
  readonly message: string;
  /** Whether this node's member list is known to be current. */
  readonly isCertain: boolean;
}

/**
 * Returns an error unless the forwarding node is a member. The error must be retryable: this node
 * may not have applied the other's admission yet, or the other may not know yet that it was
 * removed.
 */
export function unknownPeerError(
  meta: Pick<Replica, 'store' | 'leads' | 'isSettled'> | undefined,
  { nodeId, nodeUid }: ForwardingNode,
): Verdict | undefined {
  if (meta === undefined) return undefined;
  const nodes = meta.store.nodes();
  if (nodes.some((node) => node.nodeId === nodeId && node.nodeUid === nodeUid)) return undefined;
  const message = `NOT_A_MEMBER: ${nodeId} with this data directory is not a known member`;
  return { message, isCertain: meta.leads && meta.isSettled };
}
