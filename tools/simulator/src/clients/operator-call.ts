/**
 * Issues admin requests. Some use a very long deadline and are then cancelled before the response,
 * like an operator pressing Ctrl-C.
 */
import type { AdminCall, AdminResponse } from '@cashe/host';
import type { SeededRandom } from '../environment/random.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import type { World } from '../run/world.js';
import { OPERATOR } from './principals.js';

const LEFT_DEADLINE_MS = 600_000;
/**
 * Upper bounds for the random delay before cancelling. They are short because most responses arrive
 * quickly, and a later cancellation would have no effect.
 */
const SOON_MS: readonly number[] = [5, 200];

interface OperatorCall {
  readonly world: World;
  readonly through: SimulatedNode;
  readonly call: AdminCall;
  /** How long the operator waits for a response. */
  readonly waitMs: number;
  readonly random: SeededRandom;
}

export function sendAdminRequest(
  { world, through, call, waitMs, random }: OperatorCall,
  done: (response: AdminResponse) => void,
): void {
  const { calls } = through;
  if (!random.chance(world.swarm.leaving)) {
    calls?.admin(call, OPERATOR, waitMs, done);
    return;
  }
  const caller = new AbortController();
  const isAlive = through.alive();
  const leave = (): void => {
    if (isAlive()) caller.abort();
  };
  const leavesMs = random.between(0, random.pick([...SOON_MS, waitMs]));
  world.time.after(leavesMs, () => through.enter(leave));
  calls?.admin(call, OPERATOR, LEFT_DEADLINE_MS, done, caller.signal);
}
