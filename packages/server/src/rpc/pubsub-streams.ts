/**
 * Both sides of the `Publish` RPC. Each stream has a connection of its own, so that pub/sub
 * messages cannot delay heartbeats.
 */
import { CodecError } from '@cashe/codec';
import type { PeerHello } from '@cashe/proto';
import { status } from '@grpc/grpc-js';
import type {
  FrameReceiver,
  FrameSender,
  MessageFrame,
  MessageSender,
  PubSubHandler,
  PubSubNetwork,
  SubscriptionFrame,
  SubscriptionReceiver,
} from '../wire/pubsub.js';
import { createPeerClient } from './dial.js';
import { type CallRejection, tryDecode } from './errors.js';
import { checkResponse, shownName } from './hello.js';
import { type HelloExchange, isRejection } from './hello-exchange.js';
import type { TransportOptions } from './options.js';
import { PEER_AGE_FACTOR_MIN } from './peer-link.js';
import type { PeerRegistry } from './peer-registry.js';
import {
  decodeMessageFrame,
  decodeSubscriptionFrame,
  encodeMessageFrame,
  encodeSubscriptionFrame,
} from './pubsub-codec.js';
import { type IncomingStream, malformed, openStream, rejectStream } from './service.js';

interface Accepted {
  /** Undefined until the peer's hello is accepted. */
  hello: PeerHello | undefined;
  reject(rejection: CallRejection): void;
}

const REPLACED: CallRejection = { code: status.UNAVAILABLE, details: 'the stream was closed' };

export class PubSubStreams implements PubSubNetwork {
  readonly #options: TransportOptions;
  readonly #hellos: HelloExchange;
  readonly #registry: PeerRegistry;
  readonly #accepted = new Set<Accepted>();
  #handler: PubSubHandler | undefined;

  constructor(options: TransportOptions, hellos: HelloExchange, registry: PeerRegistry) {
    this.#options = options;
    this.#hellos = hellos;
    this.#registry = registry;
  }

  serve(handler: PubSubHandler): void {
    this.#handler = handler;
  }

  members(): readonly string[] {
    return [...this.#registry.nodes()].map(({ peer }) => peer.nodeUid);
  }

  connectedPeers(): readonly string[] {
    const connected = [...this.#registry.nodes()].filter(({ link }) => link.isOpen);
    return connected.map(({ peer }) => peer.nodeUid);
  }

  /** Called when a peer was added, removed, connected or lost. */
  peersChanged(): void {
    for (const stream of [...this.#accepted]) {
      const rejection = stream.hello && this.#checkMember(stream.hello);
      if (rejection !== undefined) stream.reject(rejection);
    }
    this.#handler?.onPeersChanged();
  }

  close(): void {
    this.#handler = undefined;
    const stopping = { code: status.UNAVAILABLE, details: 'the node is stopping' };
    for (const stream of [...this.#accepted]) stream.reject(stopping);
  }

  open(nodeUid: string, receiver: SubscriptionReceiver): MessageSender | undefined {
    const node = this.#registry.nodeByUid(nodeUid);
    if (node?.link.target === undefined) return undefined;
    const { peer } = node;
    const client = createPeerClient(node.link.target, this.#options, { nodeId: peer.nodeId });
    const stream = openStream(client, 'publish');
    let isIntroduced = false;
    let isClosed = false;
    const close = (): void => {
      if (isClosed) return;
      isClosed = true;
      helloTimer.cancel();
      ageTimer?.cancel();
      stream.cancel();
      client.close();
    };
    const fail = (): void => {
      if (isClosed) return;
      close();
      receiver.onClosed();
    };
    const { scheduler, limits, tls } = this.#options;
    const helloTimer = scheduler.after(limits.helloTimeoutMs, fail);
    const ageMs = limits.connectionAgeMs * PEER_AGE_FACTOR_MIN;
    const ageTimer = tls && scheduler.after(ageMs, () => receiver.onAged());
    stream.on('data', (bytes: Buffer) => {
      if (isClosed) return;
      const decoded = tryDecode(() => decodeSubscriptionFrame(bytes));
      if (decoded instanceof CodecError) {
        fail();
      } else if (isIntroduced) {
        receiver.onFrame(decoded.frame);
      } else {
        helloTimer.cancel();
        const clusterId = this.#hellos.attachment?.clusterId ?? '';
        isIntroduced = checkResponse(decoded.hello, clusterId, peer) === undefined;
        if (!isIntroduced) fail();
      }
    });
    stream.on('error', () => undefined); // The 'status' event reports the same error.
    stream.on('status', fail);
    const empty = { messages: [], acknowledgedVersion: 0, hasGap: false, isLast: false };
    stream.write(encodeMessageFrame(empty, this.#hellos.hello(peer.nodeId)));
    return {
      send: (frame, written) => stream.write(encodeMessageFrame(frame), written),
      end: () => stream.end(),
      close,
    };
  }

  accept(call: IncomingStream): void {
    const { scheduler, limits } = this.#options;
    call.on('error', () => undefined); // The 'cancelled' handler cleans up.
    if (this.#accepted.size >= limits.incomingStreamsMax) {
      rejectStream(call, { code: status.RESOURCE_EXHAUSTED, details: 'too many streams' });
      return;
    }
    let receiver: FrameReceiver<MessageFrame> | undefined;
    const end = (): boolean => {
      if (!this.#accepted.delete(stream)) return false;
      helloTimer.cancel();
      receiver?.onClosed();
      return true;
    };
    const stream: Accepted = {
      hello: undefined,
      reject: (rejection) => {
        if (end()) rejectStream(call, rejection);
      },
    };
    const helloTimer = scheduler.after(limits.helloTimeoutMs, () =>
      stream.reject({ code: status.DEADLINE_EXCEEDED, details: 'timed out waiting for hello' }),
    );
    const sender: FrameSender<SubscriptionFrame> = {
      send: (frame, written) => call.write(encodeSubscriptionFrame(frame), written),
      close: () => {
        receiver = undefined;
        stream.reject(REPLACED);
      },
    };
    this.#accepted.add(stream);
    call.on('cancelled', end);
    call.on('end', () => end() && call.end());
    call.on('data', (bytes: Buffer) => {
      if (!this.#accepted.has(stream)) return;
      const decoded = tryDecode(() => decodeMessageFrame(bytes));
      if (decoded instanceof CodecError) {
        stream.reject(malformed(decoded));
      } else if (receiver !== undefined) {
        receiver.onFrame(decoded.frame);
      } else {
        helloTimer.cancel();
        receiver = this.#introduce(call, stream, decoded.hello, sender);
      }
    });
  }

  /** Handles a stream's first message. Returns undefined if it has rejected the stream. */
  #introduce(
    call: IncomingStream,
    stream: Accepted,
    hello: PeerHello | undefined,
    sender: FrameSender<SubscriptionFrame>,
  ): FrameReceiver<MessageFrame> | undefined {
    const checked = this.#hellos.check(hello, call);
    const rejection = isRejection(checked) ? checked : hello && this.#checkMember(hello);
    if (rejection !== undefined || hello === undefined || this.#handler === undefined) {
      stream.reject(rejection ?? { code: status.UNAVAILABLE, details: 'pub/sub is not running' });
      return undefined;
    }
    stream.hello = hello;
    const empty = { subscriptions: [], version: 0 };
    call.write(encodeSubscriptionFrame(empty, this.#hellos.hello(hello.nodeId)));
    return this.#handler.accept(hello.nodeUid, sender);
  }

  /**
   * Only members may publish and see subscriptions, because this node trusts the sending node to
   * check its clients' permissions. The error is retryable: this node may not have learned yet that
   * the sender has joined.
   */
  #checkMember({ nodeId, nodeUid }: PeerHello): CallRejection | undefined {
    if (this.#registry.nodeByUid(nodeUid)?.peer.nodeId === nodeId) return undefined;
    const details = `NOT_A_MEMBER: ${shownName(nodeId)} with this data directory is not a member`;
    return { code: status.UNAVAILABLE, details };
  }
}
