/** Tells an operator about a node that a change of members or replicas waits for. */
export function awaitedNodeText(nodeId: string): string {
  return `${nodeId} is down or still catching up (start it, or run cashe leave ${nodeId})`;
}
