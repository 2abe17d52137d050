/** The state shared by all components of a run. */
import type { AccessPolicy, Settings } from '@cashe/codec';
import type { Founder } from '@cashe/server/simulation';
import type { History } from '../checker/history.js';
import type { Network } from '../environment/network.js';
import type { SeededRandom } from '../environment/random.js';
import type { VirtualTime } from '../environment/virtual-time.js';
import type { Groups } from '../invariants/groups.js';
import type { FetchEvent, Traps } from '../nemesis/traps.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import type { SimulationFailure } from './failure.js';
import type { Swarm } from './swarm.js';
import type { Delays } from './swarm-timing.js';

export interface World {
  readonly time: VirtualTime;
  readonly random: SeededRandom;
  readonly network: Network;
  readonly swarm: Swarm;
  /** The current processing delays. They drop to zero when the faults are healed. */
  readonly delays: Delays;
  readonly nodes: readonly SimulatedNode[];
  readonly groups: Groups;
  readonly traps: Traps;
  readonly fetchTraps: Traps<FetchEvent>;
  /**
   * Reports that the node ran a callback, so that its invariants are checked before the next event.
   */
  stepped(node: SimulatedNode): void;
  /** Returns the next fault's number, starting at 1, or undefined if the plan skips that fault. */
  nextFault(): number | undefined;
  /** The calls and results of all clients. */
  readonly history: History;
  /** The initial members with which the cluster is bootstrapped. */
  readonly founders: readonly Founder[];
  /** The cluster's initial settings. */
  readonly settings: Settings;
  readonly access: AccessPolicy;
  /** Adds a node with an empty disk, without starting it. */
  addNode(): SimulatedNode;
  /** Fails the run. Only the first failure is kept. */
  fail(failure: SimulationFailure): void;
  trace(line: () => string): void;
}
