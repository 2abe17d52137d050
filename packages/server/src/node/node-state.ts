/** How far a node has come between its start and its exit. */
import type { Cluster } from '@cashe/host';
import type { ExitReason } from '../config/options.js';
import type { Admission } from './bootstrap/admission.js';
import type { Rediscovery } from './bootstrap/rediscovery.js';

export class NodeState {
  readonly stopping: AbortController = new AbortController();
  /** What keeps the node from serving, or ''. */
  waitingFor = 'startup to finish';
  /** Set together with `cluster`, once the log has been replayed. */
  admission: Admission | undefined;
  cluster: Cluster | undefined;
  rediscovery: Rediscovery | undefined;
  /** Set when the shutdown begins. */
  exit: ExitReason | undefined;
}
