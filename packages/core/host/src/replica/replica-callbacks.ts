/** All calls from a replica to the layers above it. Each part declares its own. */
import type { SoftState } from '@cashe/raft';
import type { ReplicaView } from '../context/replica-context.js';
import type { TransferCallbacks } from '../snapshot/transfers.js';
import type { WatchCallbacks } from '../watch/change-reads.js';
import type { ExecutorCallbacks } from './executor-ports.js';

export interface ReplicaCallbacks extends ExecutorCallbacks, TransferCallbacks, WatchCallbacks {
  /** Called when the known leader or this replica's role has changed. */
  onLeadership(replica: ReplicaView, state: SoftState): void;
  /** Called when the node records, the settings or the Raft configuration have changed. */
  onMembership(): void;
}
