import { type PeerIdentity, type ReplicaAddress, ReplicaMap } from '@cashe/host';
import type { ForwardClient } from './forward-client.js';
import type { LinkPeer, PeerLink } from './peer-link.js';

/** A node's identity as given in its hello. */
export type Sender = Pick<PeerIdentity, 'nodeId' | 'nodeUid'>;

/** The outgoing connections to one node. */
interface PeerConnections {
  readonly link: PeerLink;
  readonly forwards: ForwardClient;
}

interface PeerNode extends PeerConnections {
  readonly peer: LinkPeer;
  readonly identity: PeerIdentity;
}

/** The current set of peers, indexed by node uid and by replica. */
export class PeerRegistry {
  readonly #byUid = new Map<string, PeerNode>();
  readonly #byReplica = new ReplicaMap<PeerNode>();

  /** Returns the node that hosts `replica`. */
  node(replica: ReplicaAddress): PeerNode | undefined {
    return this.#byReplica.get(replica);
  }

  nodeByUid(nodeUid: string): PeerNode | undefined {
    return this.#byUid.get(nodeUid);
  }

  nodes(): Iterable<PeerNode> {
    return this.#byUid.values();
  }

  /**
   * Whether a node may send messages as the replica `from`. It may, unless that replica is known to
   * be on another node. The receiving replica decides whether to accept messages from unknown
   * replicas. With TLS, the node id has been verified against the node's certificate.
   */
  mayCarry({ nodeId, nodeUid }: Sender, from: ReplicaAddress): boolean {
    const owner = this.#byReplica.get(from)?.peer;
    return owner === undefined || (owner.nodeUid === nodeUid && owner.nodeId === nodeId);
  }

  /**
   * Replaces the set of peers. Connections are kept if the node's identity and address are
   * unchanged. `open` is called for new or changed peers, and `close` for obsolete connections.
   */
  replace(
    peers: readonly PeerIdentity[],
    dialAddress: (peer: PeerIdentity) => string,
    open: (peer: LinkPeer) => PeerConnections,
    close: (node: PeerNode) => void,
  ): void {
    const before = new Map(this.#byUid);
    this.#byUid.clear();
    this.#byReplica.clear();
    for (const identity of peers) {
      const { nodeId, nodeUid } = identity;
      const wanted = { nodeId, nodeUid, address: dialAddress(identity) };
      const old = before.get(nodeUid);
      const keeps = old !== undefined && samePeer(old.peer, wanted);
      if (keeps) before.delete(nodeUid);
      const { link, forwards } = keeps ? old : open(wanted);
      const node = { peer: wanted, identity, link, forwards };
      this.#byUid.set(nodeUid, node);
      for (const replica of identity.replicas) this.#byReplica.set(replica, node);
    }
    for (const node of before.values()) close(node);
  }
}

function samePeer(one: LinkPeer, other: LinkPeer): boolean {
  return one.nodeId === other.nodeId && one.address === other.address;
}
