import type { Bytes, EncodedReply, Origin, Protocol } from '@cashe/codec';
import type { ClusterMap } from './cluster/cluster-map.js';
import type { Redirects } from './cluster/redirects.js';
import type { PortState } from './port-state.js';
import type { ClientTracking } from './tracking/client-tracking.js';

/** The connection's identity, protocol and tracking change only while the pipeline is empty. */
export interface PipelineOwner {
  readonly id: number;
  readonly port: PortState;
  readonly origin: Origin;
  /** These two hold for the command that is being parsed. */
  readonly database: number;
  readonly isMuted: boolean;
  readonly protocol: Protocol;
  readonly name: Bytes;
  readonly libraryName: Bytes;
  /** Whether the connection has sent a CLUSTER command. */
  readonly hasAskedCluster: boolean;
  readonly isClosing: boolean;
  /** When the burst of input began to which the command that is being parsed belongs. */
  readonly inputSinceMs: number;
  /** Commands have arrived that may run, but are not in the pipeline yet. */
  readonly hasMoreCommands: boolean;
  readonly tracking: ClientTracking | undefined;
  /** Set on the cluster port. */
  readonly clusterMap: ClusterMap | undefined;
  readonly redirects: Redirects | undefined;
  /** How many bytes of replies may be written now without asking `admit`. */
  readonly replyRoom: number;
  /** Whether a read's reply may be written. If not, the owner resumes once it may. */
  admit(replyBytes: number): boolean;
  write(replies: EncodedReply): void;
  /** Returns the form in which a failure is written now, or hangs up in its place. */
  dueError(reply: Bytes, isHousekeeping: boolean): Bytes;
  /** Handles an exception, which must not reach the session or the replica that called back. */
  crash(error: unknown): void;
  /** Called after a request has ended. The owner must call `send` again. */
  resume(): void;
}
