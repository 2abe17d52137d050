/** What every part of a run shares. */
import type { AccessPolicy, Settings } from '@cashe/codec';
import type { Founder } from '@cashe/server/simulation';
import type { History } from '../checker/history.js';
import type { Network } from '../environment/network.js';
import type { SeededRandom } from '../environment/random.js';
import type { VirtualTime } from '../environment/virtual-time.js';
import type { Groups } from '../invariants/groups.js';
import type { Traps } from '../nemesis/traps.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import type { SimulationFailure } from './failure.js';
import type { Swarm } from './swarm.js';
import type { Pace } from './swarm-timing.js';

export interface World {
  readonly time: VirtualTime;
  readonly random: SeededRandom;
  readonly network: Network;
  readonly swarm: Swarm;
  /** What takes time now: all is quick again once the faults are over. */
  readonly pace: Pace;
  readonly nodes: readonly SimulatedNode[];
  readonly groups: Groups;
  readonly traps: Traps;
  /** The node took a turn: it is looked at before the next event. */
  stepped(node: SimulatedNode): void;
  /** Numbers a fault that is due, from 1; undefined: the plan leaves it out. */
  nextFault(): number | undefined;
  /** What all clients did and saw. */
  readonly history: History;
  /** The file all founders are started with (R25). */
  readonly founders: readonly Founder[];
  /** What the cluster starts with. */
  readonly settings: Settings;
  readonly access: AccessPolicy;
  /** A node more, on a blank disk; it is not started. */
  addNode(): SimulatedNode;
  /** Ends the run: something was refuted. The first one counts. */
  fail(failure: SimulationFailure): void;
  trace(line: () => string): void;
}
