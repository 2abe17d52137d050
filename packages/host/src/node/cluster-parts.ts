/** What NodeCalls needs to serve requests once the node belongs to a cluster. */
import type { GroupLeader } from '@cashe/codec';
import type { AccessGuard } from '../access/access-guard.js';
import type { Admin } from '../admin/admin.js';
import type { ReplicaAddress, Transport } from '../ports.js';
import type { Replica } from '../replica/replica.js';
import type { HelloView, TopologyView } from '../requests/calls.js';
import type { Leaderless } from '../requests/leaderless.js';

export interface ClusterParts {
  readonly nodeId: string;
  readonly initialGroupCount: number;
  readonly groupCount: number;
  readonly replicas: ReadonlyMap<number, Replica>;
  readonly admin: Admin;
  readonly guard: AccessGuard;
  readonly transport: Transport;
  readonly leaderless: Leaderless;
  hello(): HelloView;
  groupsWith(key: string | undefined): readonly number[];
  /** `holds`: bits of `SplitHold`. */
  holdSplits(holds: number): void;
  topology(): TopologyView;
  leaders(): readonly GroupLeader[];
  /** Undefined if no other node is known to lead the group. */
  leaderOf(group: number): ReplicaAddress | undefined;
  serving(): boolean;
  /**
   * Whether the node has joined but not caught up, so that `guard` may have a long-outdated policy.
   */
  isNew(): boolean;
}
