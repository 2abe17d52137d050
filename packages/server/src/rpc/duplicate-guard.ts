/**
 * Rejects a second process that runs on a copy of a member's data directory. Otherwise both would
 * vote and acknowledge entries as the same replica. The process that this node is already connected
 * to wins, provided that it responds to a probe. The probe is needed because a connection can
 * appear open after its machine has crashed.
 */
import type { PeerHello } from '@cashe/proto';
import { status } from '@grpc/grpc-js';
import type { CallRejection } from './errors.js';
import { shownName } from './hello.js';
import type { PeerLink } from './peer-link.js';

/** The prefix of the gRPC status details that make the rejected process stop. */
export const DUPLICATE_NODE = 'DUPLICATE_NODE';

/**
 * How long a probe's result is cached. This exceeds the longest reconnect delay, so the result is
 * still there when the duplicate process connects again.
 */
const ALIVE_MS = 5_000;

interface Probe {
  readonly processId: string;
  result: 'pending' | 'alive' | 'gone';
  finishedMs: number;
}

interface DuplicateGuardPorts {
  linkTo(nodeUid: string): PeerLink | undefined;
  /** The id of the process that listens at a peer address; undefined if none responds. */
  processAt(address: string): Promise<string | undefined>;
}

export class DuplicateGuard {
  readonly #ports: DuplicateGuardPorts;
  readonly #probes = new WeakMap<PeerLink, Probe>();

  constructor(ports: DuplicateGuardPorts) {
    this.#ports = ports;
  }

  check(hello: PeerHello): CallRejection | undefined {
    const link = this.#ports.linkTo(hello.nodeUid);
    const connected = link?.processId;
    // Accept the peer if there is no process id to compare: the link is down.
    if (link === undefined || connected === undefined || hello.processId === undefined)
      return undefined;
    if (hello.processId === connected) return undefined;
    const { result } = this.#probe(link, connected);
    if (result === 'gone') return undefined;
    const { nodeId, address } = link.peer;
    if (result === 'pending') {
      const details = `checking whether node ${nodeId} still runs at ${address}`;
      return { code: status.UNAVAILABLE, details };
    }
    const details =
      `${DUPLICATE_NODE}: node ${nodeId} is already running at ${address}, and the process at ` +
      `${shownName(hello.raftAddress)} uses a copy of its data directory`;
    return { code: status.FAILED_PRECONDITION, details };
  }

  #probe(link: PeerLink, processId: string): Probe {
    const known = this.#probes.get(link);
    if (known?.processId === processId) {
      if (known.result === 'pending' || performance.now() - known.finishedMs < ALIVE_MS)
        return known;
    }
    const probe: Probe = { processId, result: 'pending', finishedMs: 0 };
    this.#probes.set(link, probe);
    void this.#ports.processAt(link.peer.address).then((found) => {
      probe.result = found === processId ? 'alive' : 'gone';
      probe.finishedMs = performance.now();
    });
    return probe;
  }
}
