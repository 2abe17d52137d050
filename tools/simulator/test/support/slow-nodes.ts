// Starves nodes of CPU time, as a busy machine does: each runs for a short slice and then waits.
import type { SimulatedNode } from '../../src/node/simulated-node.js';
import type { World } from '../../src/run/world.js';

const SLICE_MS_MAX = 10;

/** Slows all nodes down until the returned function is called. */
export function slowDown({ nodes, random: source, time }: World, waitMsMax: number): () => void {
  const random = source.fork();
  let isOver = false;
  const wait = (node: SimulatedNode): void => {
    if (isOver) return;
    node.pause();
    time.after(random.between(0, waitMsMax), () => {
      node.resume();
      time.after(random.between(0, SLICE_MS_MAX), () => wait(node));
    });
  };
  for (const node of nodes) wait(node);
  return () => {
    isOver = true;
  };
}
