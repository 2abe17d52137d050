/**
 * From whom forwarded calls are taken (R30, R40): from members, since whoever forwards a call says
 * in whose name. With TLS the connection's certificate names the same node.
 */
import type { ForwardingNode } from '../ports.js';
import type { Replica } from '../replica/replica.js';

interface Verdict {
  /** For the node that is refused. */
  readonly message: string;
  /** Whether this node knows of every member there can be. */
  readonly isCertain: boolean;
}

/**
 * Why no calls are taken from that node; undefined: they are. This node may not have applied yet
 * that the other is a member, and the other not that it was removed: the refusal has to be one
 * after which calls are sent again, later or through another node.
 */
export function unknownPeerError(
  meta: Pick<Replica, 'store' | 'leads' | 'isSettled'> | undefined,
  { nodeId, nodeUid }: ForwardingNode,
): Verdict | undefined {
  if (meta === undefined) return undefined;
  const nodes = meta.store.nodes();
  if (nodes.some((node) => node.nodeId === nodeId && node.nodeUid === nodeUid)) return undefined;
  const message = `NOT_A_MEMBER: ${nodeId} is no member with this data directory, as known here`;
  return { message, isCertain: meta.leads && meta.isSettled };
}
