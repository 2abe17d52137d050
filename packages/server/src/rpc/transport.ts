import type { HostPort } from '@cashe/frontend/address';
import {
  DecodedEntries,
  type ForwardedCall,
  type ForwardedResponse,
  type PeerIdentity,
  type PeerMessage,
  type ReplicaAddress,
  ReplicaMap,
  type SnapshotSource,
  type Transport,
} from '@cashe/host';
import type { InstallSnapshotRequest } from '@cashe/raft';
import type { Relay, RelayHandler } from '../wire/relay.js';
import {
  type BootstrapHandler,
  type BootstrapResponse,
  type FoundRequest,
  queryInitialMember,
  serveBootstrap,
} from './bootstrap-rpc.js';
import { DialBack, type DialBackResult } from './dial-back.js';
import { DUPLICATE_NODE, DuplicateGuard } from './duplicate-guard.js';
import { ForwardClient } from './forward-client.js';
import { ForwardServer } from './forward-server.js';
import { introduction } from './hello.js';
import { type Attachment, HelloExchange, type PeerHandler } from './hello-exchange.js';
import { IncomingStreams } from './incoming-streams.js';
import {
  type Admitting,
  admitAt,
  type Introduced,
  type Introducing,
  type IntroductionHandler,
  introduce,
  serveAdmit,
  serveIntroduce,
} from './introduce.js';
import type { TransportOptions } from './options.js';
import { type LinkPeer, PeerLink } from './peer-link.js';
import { PeerRegistry } from './peer-registry.js';
import { PeerServer } from './peer-server.js';
import { PubSubStreams } from './pubsub-streams.js';
import type { GroupedMessage, StreamMessage } from './raft-codec.js';
import { PeerRelay } from './relay.js';
import { SnapshotReceiver } from './snapshot-receiver.js';
import { SnapshotSender } from './snapshot-sender.js';
import { requestVote, timeoutNow, VoteServer } from './vote-calls.js';

/** Counts of dropped messages, by reason. Raft retransmits whatever is still needed. */
interface DropCounts {
  /** The recipient's node is not a known peer. */
  readonly unknownPeer: number;
  /** There was no connection to the peer. */
  readonly notConnected: number;
  /** The send queue was full. */
  readonly queueFull: number;
  /** A response was ready only after its call had ended. */
  readonly late: number;
  /** A message came from a node that does not host the sending replica. */
  readonly foreign: number;
}

interface PeerState {
  readonly nodeId: string;
  readonly connected: boolean;
  readonly queuedBytes: number;
}

/** The gRPC transport between nodes, for Raft messages, snapshots and forwarded requests. */
export class PeerTransport implements Transport {
  readonly pubsub: PubSubStreams;
  readonly #options: TransportOptions;
  readonly #hellos: HelloExchange;
  readonly #registry = new PeerRegistry();
  readonly #decoded = new DecodedEntries();
  readonly #incoming: IncomingStreams;
  readonly #votes: VoteServer;
  readonly #receiver: SnapshotReceiver;
  readonly #forwards: ForwardServer;
  readonly #relay: PeerRelay;
  readonly #dialBack: DialBack;
  readonly #server: PeerServer;
  /** Outgoing snapshot transfers, each with the uid of the receiving node. */
  readonly #senders = new Map<SnapshotSender, string>();
  readonly #drops = { unknownPeer: 0, notConnected: 0, queueFull: 0, late: 0, foreign: 0 };
  /** Replicas for which an AppendEntries request was dropped since the last flush. */
  readonly #unreachable = new ReplicaMap<true>();
  #foundHandler: BootstrapHandler | undefined;
  #introductionHandler: IntroductionHandler | undefined;

  constructor(options: TransportOptions) {
    this.#options = options;
    const duplicates = new DuplicateGuard({
      linkTo: (nodeUid) => this.#registry.nodeByUid(nodeUid)?.link,
      processAt: (address) => this.#processAt(address),
    });
    const hellos = new HelloExchange(
      options,
      (nodeUid) => this.#registry.nodeByUid(nodeUid)?.peer.nodeId,
      (hello) => duplicates.check(hello),
    );
    this.#hellos = hellos;
    this.#incoming = new IncomingStreams(options, hellos, {
      mayCarry: this.#registry.mayCarry.bind(this.#registry),
      onHello: (hello) => {
        this.#handler()?.onPeerHello(introduction(hello));
        this.#registry.nodeByUid(hello.nodeUid)?.link.kick();
      },
      onMessages: (messages) => this.#deliver(messages),
      onForeign: () => this.#drops.foreign++,
    });
    this.#votes = new VoteServer(options, hellos, this.#registry);
    this.#receiver = new SnapshotReceiver(options, hellos, this.#registry);
    this.#forwards = new ForwardServer(options, hellos);
    this.#relay = new PeerRelay(options, hellos, this.#registry);
    this.#dialBack = new DialBack(options, hellos, this.#registry);
    this.pubsub = new PubSubStreams(options, hellos, this.#registry);
    this.#server = new PeerServer(options, {
      publish: (call) => this.pubsub.accept(call),
      relay: (call) => this.#relay.accept(call),
      appendEntries: (call) => this.#incoming.accept(call),
      requestVote: this.#votes.onRequestVote,
      timeoutNow: this.#votes.onTimeoutNow,
      installSnapshot: this.#receiver.onInstallSnapshot,
      forward: (call) => this.#forwards.accept(call),
      found: serveBootstrap(() => this.#foundHandler, options.tls),
      introduce: serveIntroduce(() => this.#introductionHandler, hellos.processId),
      admit: serveAdmit(() => this.#introductionHandler),
      dialBack: this.#dialBack.onDialBack,
    });
  }

  /**
   * Listens on all `addresses` using one port number, and returns that port. Call it once. The node
   * need not belong to a cluster yet. On failure it closes all listeners and rejects with
   * AddressInUseError or BindError.
   */
  async bind(addresses: readonly HostPort[]): Promise<number> {
    const port = await this.#server.bind(addresses);
    this.#dialBack.listensOn(addresses[0]?.host ?? '', port);
    return port;
  }

  /** Enables peer traffic, once the node belongs to a cluster. */
  attach(attachment: Attachment): void {
    this.#hellos.attach(attachment);
  }

  /** Whether some cluster expected its member with this node's id here before `attach`. */
  get hasEarlyCaller(): boolean {
    return this.#hellos.hasEarlyCaller;
  }

  /** Passes that caller to `onForeignCluster`, unless it is of the attached cluster. */
  reportEarlyCaller(): void {
    this.#hellos.reportEarlyCaller();
  }

  /** Sets the handler for bootstrap requests. Until then, they fail with UNAVAILABLE. */
  serveBootstrapRequests(handler: BootstrapHandler): void {
    this.#foundHandler = handler;
  }

  /** Rejects with an InitialMemberUnreachableError if there is no valid response. */
  queryInitialMember(
    address: string,
    request: FoundRequest,
    timeoutMs: number,
  ): Promise<BootstrapResponse> {
    return queryInitialMember(this.#options, address, request, timeoutMs);
  }

  /** Sets the handler for `Introduce` and `Admit`. Until then, they fail with UNAVAILABLE. */
  serveIntroductions(handler: IntroductionHandler): void {
    this.#introductionHandler = handler;
  }

  /** Asks the node at `address` for its identity. Rejects with an IntroductionError. */
  introduce(address: string, request: Introducing, timeoutMs: number): Promise<Introduced> {
    return introduce(this.#options, address, request, timeoutMs);
  }

  /**
   * Notifies a waiting node that it was added to the cluster. Rejects with an IntroductionError.
   */
  admitAt(address: string, request: Admitting, timeoutMs: number): Promise<void> {
    return admitAt(this.#options, address, request, timeoutMs);
  }

  /** Asks a connected peer to open a new connection to this node. Never rejects. */
  dialBack(nodeUid: string): Promise<DialBackResult> {
    return this.#dialBack.request(nodeUid);
  }

  /** Sets the handler for client calls that other members relay to this node. */
  serveRelayed(handler: RelayHandler): void {
    this.#relay.handler = handler;
  }

  readonly relay: Relay = (nodeId, call, origin, sink) => {
    this.#relay.send(nodeId, call, origin, sink);
  };

  setPeers(peers: readonly PeerIdentity[]): void {
    if (this.#hellos.attachment === undefined) throw new Error('setPeers was called before attach');
    const { identity, peerRoutes } = this.#options;
    const opened: PeerLink[] = [];
    this.#registry.replace(
      peers.filter((peer) => peer.nodeUid !== identity.nodeUid),
      (peer) => peerRoutes.get(peer.nodeId) ?? peer.raftAddress,
      (peer) => {
        const link = this.#newLink(peer);
        opened.push(link);
        return { link, forwards: new ForwardClient(peer, this.#options, this.#hellos) };
      },
      (node) => {
        node.link.close();
        node.forwards.reset();
        this.#abortSnapshots(node.identity.nodeUid);
      },
    );
    this.#incoming.recheck();
    for (const link of opened) link.start();
    this.pubsub.peersChanged();
  }

  send(group: number, message: PeerMessage): void {
    switch (message.kind) {
      case 'appendEntriesRequest':
      case 'heartbeatRequest':
      case 'digestVerdict':
      case 'readIndexResponse':
      case 'groupNotice':
      case 'pauseNotice':
        this.#request(group, message);
        return;
      case 'appendEntriesResponse':
      case 'heartbeatResponse':
      case 'digestReport':
      case 'readIndexRequest':
      case 'pauseResponse':
        this.#respond(group, message);
        return;
      case 'goneNotice':
        if (!this.#votes.respondGone(group, message)) this.#respond(group, message);
        return;
      case 'requestVoteRequest':
      case 'timeoutNowRequest':
        this.#call(group, message);
        return;
      case 'requestVoteResponse':
        if (!this.#votes.respond(group, message)) this.#drops.late++;
        return;
      case 'installSnapshotResponse':
        if (!this.#receiver.respond(group, message)) this.#drops.late++;
        return;
      case 'installSnapshotRequest':
        throw new Error('use sendSnapshot to send snapshots');
    }
  }

  flush(): void {
    for (const node of this.#registry.nodes()) node.link.flush();
    this.#incoming.flush();
    if (this.#unreachable.size === 0) return;
    const lost = this.#unreachable.entries();
    this.#unreachable.clear();
    for (const [replica] of lost) this.#handler()?.onUnreachable(replica);
  }

  sendSnapshot(
    group: number,
    message: InstallSnapshotRequest,
    source: SnapshotSource,
    done: (delivered: boolean) => void,
  ): void {
    const node = this.#registry.node({ group, replicaId: message.to });
    const target = node?.link.target;
    const { snapshotsOutgoingMax } = this.#options.limits;
    if (node === undefined || target === undefined || this.#senders.size >= snapshotsOutgoingMax) {
      source.close();
      done(false);
      return;
    }
    const { nodeId } = node.peer;
    const hello = this.#hellos.hello(nodeId);
    const sender = new SnapshotSender(this.#options, {
      nodeId,
      target,
      hello,
      group,
      message,
      source,
      done: (reply) => {
        this.#senders.delete(sender);
        if (reply !== undefined) this.#handler()?.onMessage(group, reply);
        done(reply !== undefined);
      },
    });
    this.#senders.set(sender, node.identity.nodeUid);
    sender.start();
  }

  forward(
    to: ReplicaAddress,
    call: ForwardedCall,
    done: (reply: ForwardedResponse | undefined) => void,
  ): void {
    const node = this.#registry.node(to);
    if (node === undefined) {
      this.#drops.unknownPeer++;
      done(undefined);
      return;
    }
    node.forwards.forward(node.link.target, call, done);
  }

  close(): void {
    void this.stop(0);
  }

  /** Ends all streams and stops the server. Connections open after `graceMs` are destroyed. */
  stop(graceMs: number): Promise<void> {
    for (const node of this.#registry.nodes()) {
      node.link.close();
      node.forwards.reset();
    }
    for (const sender of [...this.#senders.keys()]) sender.abort('the node is stopping');
    this.#incoming.close();
    this.#votes.close();
    this.#dialBack.close();
    this.#receiver.close();
    this.#forwards.close();
    this.pubsub.close();
    return this.#server.close(graceMs);
  }

  /** The number of messages dropped since startup. */
  drops(): DropCounts {
    return { ...this.#drops };
  }

  isConnected(replica: ReplicaAddress): boolean {
    return this.#registry.node(replica)?.link.isOpen === true;
  }

  connectedPeers(): readonly PeerIdentity[] {
    return [...this.#registry.nodes()].flatMap(({ identity, link }) =>
      link.isOpen ? identity : [],
    );
  }

  peers(): readonly PeerState[] {
    return [...this.#registry.nodes()].map(({ peer, link }) => {
      const { nodeId } = peer;
      return { nodeId, connected: link.isOpen, queuedBytes: link.queuedBytes };
    });
  }

  #processAt(address: string): Promise<string | undefined> {
    const request = { nodeId: '', genesisRecord: new Uint8Array(0), cache: undefined };
    return this.introduce(address, request, this.#options.limits.connectTimeoutMs).then(
      ({ processId }) => processId,
      () => undefined,
    );
  }

  #handler(): PeerHandler | undefined {
    return this.#hellos.attachment?.handler;
  }

  #newLink(peer: LinkPeer): PeerLink {
    return new PeerLink(peer, this.#options, this.#hellos, {
      onOpen: () => {
        const { nodeId, address } = peer;
        this.#options.logger.info('peer connected', { nodeId, address });
        this.#onConnected(peer);
        this.pubsub.peersChanged();
      },
      onLost: () => {
        this.pubsub.peersChanged();
        this.#registry.nodeByUid(peer.nodeUid)?.forwards.reset();
        this.#forReplicas(peer, (handler, replica) => handler.onUnreachable(replica));
      },
      onRefused: () => this.#forReplicas(peer, (handler, replica) => handler.onRefused(replica)),
      onRenewed: () => {
        const { nodeId, address } = peer;
        this.#options.logger.debug('connection to a peer renewed', { nodeId, address });
        this.#forReplicas(peer, (handler, replica) => handler.onUnreachable(replica));
        this.#onConnected(peer);
      },
      onStatus: (details) => {
        if (details.startsWith(DUPLICATE_NODE)) this.#handler()?.onDuplicate?.(details);
      },
      onMessages: (_link, messages) => this.#deliverFrom(peer, messages),
    });
  }

  #onConnected({ nodeUid }: LinkPeer): void {
    const node = this.#registry.nodeByUid(nodeUid);
    if (node !== undefined) this.#handler()?.onConnected(node.identity);
  }

  #forReplicas(
    { nodeUid }: LinkPeer,
    notify: (handler: PeerHandler, replica: ReplicaAddress) => void,
  ): void {
    const handler = this.#handler();
    const node = this.#registry.nodeByUid(nodeUid);
    if (handler === undefined || node === undefined) return;
    for (const replica of node.identity.replicas) notify(handler, replica);
  }

  #deliverFrom(peer: LinkPeer, messages: readonly GroupedMessage[]): void {
    const own = messages.filter(({ group, message }) => {
      return this.#registry.mayCarry(peer, { group, replicaId: message.from });
    });
    this.#drops.foreign += messages.length - own.length;
    this.#deliver(own);
  }

  #deliver(messages: readonly GroupedMessage[]): void {
    const handler = this.#handler();
    if (handler === undefined) return;
    for (const { group, message } of messages) {
      if (message.kind === 'appendEntriesRequest') this.#decoded.keep(message.entries);
      handler.onMessage(group, message);
    }
  }

  /** Sends a response on the peer's incoming stream, or else on the outgoing link. */
  #respond(group: number, message: StreamMessage): void {
    const result = this.#incoming.send(group, message);
    if (result === 'noStream') this.#request(group, message);
    else if (result === 'full') this.#drops.queueFull++;
  }

  #request(group: number, message: StreamMessage): void {
    const to = { group, replicaId: message.to };
    const node = this.#registry.node(to);
    if (node === undefined) {
      this.#drops.unknownPeer++;
      return;
    }
    if (node.link.send(group, message)) return;
    if (node.link.isOpen) this.#drops.queueFull++;
    else this.#drops.notConnected++;
    // Heartbeats repeat anyway, but Raft must be notified to resend dropped entries.
    if (message.kind === 'appendEntriesRequest') this.#unreachable.set(to, true);
  }

  #call(
    group: number,
    message: Extract<PeerMessage, { kind: 'requestVoteRequest' | 'timeoutNowRequest' }>,
  ): void {
    const node = this.#registry.node({ group, replicaId: message.to });
    const client = node?.link.client;
    if (node === undefined) {
      this.#drops.unknownPeer++;
      return;
    }
    if (client === undefined) {
      this.#drops.notConnected++;
      return;
    }
    const hello = this.#hellos.hello(node.peer.nodeId);
    if (message.kind === 'timeoutNowRequest') {
      timeoutNow(client, hello, group, message, this.#options.limits.keepaliveTimeoutMs);
      return;
    }
    requestVote(client, hello, group, message, (groupId, reply) => {
      this.#handler()?.onMessage(groupId, reply);
    });
  }

  #abortSnapshots(nodeUid: string): void {
    for (const [sender, to] of [...this.#senders]) {
      if (to === nodeUid) sender.abort('the node is no longer a peer');
    }
  }
}
