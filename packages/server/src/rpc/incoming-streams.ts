import { type ReplicaAddress, ReplicaMap, type TimerHandle } from '@cashe/host';
import type { PeerHello } from '@cashe/proto';
import { status } from '@grpc/grpc-js';
import type { DirectCall } from '../net/direct-call.js';
import { type HelloExchange, isRejection } from './hello-exchange.js';
import type { TransportOptions } from './options.js';
import { Outbox } from './outbox.js';
import { ownBytes } from './peer-link.js';
import type { Sender } from './peer-registry.js';
import {
  decodeFrame,
  encodeHelloFrame,
  type Frame,
  type GroupedMessage,
  type StreamMessage,
} from './raft-codec.js';
import { malformed } from './service.js';

interface IncomingEvents {
  /** Called when a node of this cluster has opened a stream. */
  onHello(hello: PeerHello): void;
  /** Returns whether `node` may send messages on behalf of the replica `from`. */
  mayCarry(node: Sender, from: ReplicaAddress): boolean;
  onMessages(messages: readonly GroupedMessage[]): void;
  /** Called when a message is dropped because the sending node may not send as that replica. */
  onForeign(): void;
}

/**
 * The most replicas that are remembered as senders on one stream. This is enough for a peer that
 * has a replica in every group, under both its old and its new replica id if it rejoins.
 */
const REPLICAS_PER_STREAM_MAX = 4096;

/** An incoming stream whose hello was accepted. */
interface Accepted {
  readonly call: DirectCall;
  readonly node: Sender;
  readonly outbox: Outbox;
  /** The replicas that have sent on this stream. Responses to them use the same stream. */
  readonly replicas: ReplicaMap<true>;
}

/**
 * The AppendEntries streams that other nodes opened to this node. A response is sent on the stream
 * that carried the request, because a node that just joined may not know the leader's address.
 */
export class IncomingStreams {
  readonly #options: TransportOptions;
  readonly #hellos: HelloExchange;
  readonly #events: IncomingEvents;
  /** All open calls, including those that have not sent a hello yet. */
  readonly #calls = new Set<DirectCall>();
  readonly #byUid = new Map<string, Accepted>();
  readonly #byReplica = new ReplicaMap<Accepted>();

  constructor(options: TransportOptions, hellos: HelloExchange, events: IncomingEvents) {
    this.#options = options;
    this.#hellos = hellos;
    this.#events = events;
  }

  accept(call: DirectCall): void {
    const { limits, scheduler } = this.#options;
    if (this.#calls.size >= limits.incomingStreamsMax) {
      call.end({ code: status.RESOURCE_EXHAUSTED, details: 'too many streams' });
      return;
    }
    this.#calls.add(call);
    const timer = scheduler.after(limits.helloTimeoutMs, () =>
      call.end({
        code: status.DEADLINE_EXCEEDED,
        details: 'timed out waiting for hello',
      }),
    );
    call.onMessage = (bytes) => this.#onFirst(call, bytes, timer);
    call.onEnded = () => {
      timer.cancel();
      this.#forget(call);
    };
  }

  /** Queues `message` on the stream that its recipient opened, if there is such a stream. */
  send(group: number, message: StreamMessage): 'sent' | 'full' | 'noStream' {
    const accepted = this.#byReplica.get({ group, replicaId: message.to });
    if (accepted === undefined) return 'noStream';
    return accepted.outbox.offer(group, message) ? 'sent' : 'full';
  }

  flush(): void {
    for (const accepted of this.#byUid.values()) accepted.outbox.flush();
  }

  /**
   * Call this after a membership change. Stops routing responses for a replica to a stream if the
   * replica is now known to be on a different node.
   */
  recheck(): void {
    for (const [replica, accepted] of this.#byReplica.entries()) {
      if (this.#events.mayCarry(accepted.node, replica)) continue;
      accepted.replicas.delete(replica);
      this.#byReplica.delete(replica);
    }
  }

  /** Ends all open streams. The caller must stop accepting new streams. */
  close(): void {
    for (const call of [...this.#calls]) {
      call.end({ code: status.UNAVAILABLE, details: 'the node is stopping' });
    }
  }

  #onFirst(call: DirectCall, bytes: Uint8Array, timer: TimerHandle): void {
    timer.cancel();
    const frame = this.#decode(call, bytes);
    if (frame === undefined) return;
    const checked = this.#hellos.check(frame.hello, call);
    if (isRejection(checked)) {
      call.end(checked);
      return;
    }
    const hello = frame.hello!; // `check` rejects a missing hello.
    const outbox = new Outbox(this.#options.limits, (bytesOut, written) => {
      call.write(bytesOut, written);
    });
    const { nodeId, nodeUid } = hello;
    const accepted = { call, node: { nodeId, nodeUid }, outbox, replicas: new ReplicaMap<true>() };
    const older = this.#byUid.get(hello.nodeUid);
    if (older !== undefined) {
      older.call.end({ code: status.ABORTED, details: 'replaced by a newer stream' });
    }
    this.#byUid.set(hello.nodeUid, accepted);
    call.write([encodeHelloFrame(this.#hellos.hello(hello.nodeId))]);
    this.#events.onHello(hello);
    this.#deliver(accepted, frame);
    call.onMessage = (more) => {
      const next = this.#decode(call, more);
      if (next !== undefined) this.#deliver(accepted, next);
    };
  }

  #decode(call: DirectCall, bytes: Uint8Array): Frame | undefined {
    try {
      return decodeFrame(ownBytes(bytes));
    } catch (error) {
      const rejection = malformed(error);
      this.#hellos.logOnce(`peer refused: ${rejection.details}`);
      call.end(rejection);
      return undefined;
    }
  }

  #deliver(accepted: Accepted, frame: Frame): void {
    let { messages } = frame;
    for (const { group, message } of messages) {
      const from = { group, replicaId: message.from };
      if (accepted.replicas.get(from) === true || this.#learn(accepted, from)) continue;
      this.#events.onForeign();
      messages = messages.filter((other) => {
        return other.group !== group || other.message.from !== message.from;
      });
    }
    if (messages.length > 0) this.#events.onMessages(messages);
  }

  /** Routes responses for `replica` to this stream. Returns false if that is not allowed. */
  #learn(accepted: Accepted, replica: ReplicaAddress): boolean {
    if (!this.#events.mayCarry(accepted.node, replica)) return false;
    if (this.#byReplica.get(replica) !== undefined) return false;
    if (accepted.replicas.size >= REPLICAS_PER_STREAM_MAX) return false;
    accepted.replicas.set(replica, true);
    this.#byReplica.set(replica, accepted);
    return true;
  }

  #forget(call: DirectCall): void {
    this.#calls.delete(call);
    for (const [nodeUid, accepted] of this.#byUid) {
      if (accepted.call !== call) continue;
      this.#byUid.delete(nodeUid);
      accepted.outbox.close();
      for (const [replica] of accepted.replicas.entries()) this.#byReplica.delete(replica);
    }
  }
}
