/** The stream on which this node sends messages to one peer and learns the peer's subscriptions. */

import type { ChannelMessage } from '@cashe/commands';
import type { Scheduler } from '@cashe/host';
import type { MessageSender, SubscriptionFrame, SubscriptionReceiver } from '../wire/pubsub.js';
import { ITEM_BYTES, type PubSubLimits } from './limits.js';
import { ByteQueue } from './queue.js';
import type { Topic, Topics } from './topics.js';

interface MessageStreamOptions<Local> {
  readonly topics: Topics<Local, MessageStream<Local>>;
  readonly scheduler: Scheduler;
  readonly limits: PubSubLimits;
  onSynchronized(): void;
  /** The stream is sending its last messages, so new ones should wait for the next stream. */
  onRetiring(): void;
  onClosed(): void;
}

export function messageBytes({ channel, message, key }: ChannelMessage): number {
  return ITEM_BYTES + channel.length + message.length + (key?.length ?? 0);
}

export class MessageStream<Local> implements SubscriptionReceiver {
  /** Undefined before the stream is opened and after it is closed. */
  sender: MessageSender | undefined;
  /** Whether all of the peer's subscriptions have arrived. */
  isSynchronized = false;
  /** Whether a gap followed the stream's last frame, so that the next stream must report it. */
  hasUnsentGap = false;
  readonly #options: MessageStreamOptions<Local>;
  readonly #subscribed = new Set<Topic<Local, MessageStream<Local>>>();
  readonly #queue = new ByteQueue<ChannelMessage | 'gap'>();
  #unacknowledgedVersion = 0;
  /** A frame is scheduled or being written. */
  #isBusy = false;
  #state: 'open' | 'retiring' | 'ended' = 'open';

  constructor(options: MessageStreamOptions<Local>) {
    this.#options = options;
  }

  /** Returns false, and reports a gap instead, if the queue is full or the stream has ended. */
  push(message: ChannelMessage): boolean {
    if (this.#state === 'ended' || this.#queue.bytes >= this.#options.limits.peerBytesMax) {
      this.pushGap();
      return false;
    }
    this.#queue.push(message, messageBytes(message));
    this.#schedule();
    return true;
  }

  /** Tells the peer, after the queued messages, that its subscribers may have missed some. */
  pushGap(): void {
    if (this.#state === 'ended') this.hasUnsentGap = true;
    else if (this.#queue.last !== 'gap') this.#queue.push('gap', 0);
    this.#schedule();
  }

  onFrame({ subscriptions, version }: SubscriptionFrame): void {
    const { topics, limits } = this.#options;
    for (const { kind, name, count } of subscriptions) {
      const topic = topics.open(kind, name);
      if (count === 0) {
        this.#forget(topic);
      } else {
        topic.remote.set(this, count);
        this.#subscribed.add(topic);
      }
    }
    // Close the stream if the peer reports too many subscriptions. Allow twice the limit, because
    // additions can arrive before the removals that made room for them.
    if (this.#subscribed.size > 2 * (limits.subscriptionsMax + limits.patternsMax)) {
      this.onClosed();
    } else if (version !== 0) {
      this.#unacknowledgedVersion = version;
      this.#schedule();
      if (this.isSynchronized) return;
      this.isSynchronized = true;
      this.#options.onSynchronized();
    }
  }

  onAged(): void {
    if (this.#state !== 'open') return;
    this.#state = 'retiring';
    this.#options.onRetiring();
    this.#schedule();
  }

  onClosed(): void {
    this.close();
    this.#options.onClosed();
  }

  close(): void {
    this.sender?.close();
    this.sender = undefined;
    for (const topic of this.#subscribed) this.#forget(topic);
  }

  #forget(topic: Topic<Local, MessageStream<Local>>): void {
    this.#subscribed.delete(topic);
    topic.remote.delete(this);
    this.#options.topics.prune(topic);
  }

  #schedule(): void {
    if (this.#isBusy || this.#state === 'ended') return;
    this.#isBusy = true;
    this.#options.scheduler.defer(() => this.#flush());
  }

  #flush(): void {
    const messages: ChannelMessage[] = [];
    const bytesLeft = this.#queue.bytes - this.#options.limits.frameBytes;
    let hasGap = false;
    while (!this.#queue.isEmpty && this.#queue.bytes > bytesLeft && !hasGap) {
      const item = this.#queue.shift();
      if (item === 'gap') hasGap = true;
      else messages.push(item);
    }
    const isLast = this.#state === 'retiring' && this.#queue.isEmpty;
    if (isLast) this.#state = 'ended';
    const acknowledgedVersion = this.#unacknowledgedVersion;
    this.#unacknowledgedVersion = 0;
    this.sender?.send({ messages, acknowledgedVersion, hasGap, isLast }, () => {
      this.#isBusy = false;
      const hasMore = !this.#queue.isEmpty || this.#unacknowledgedVersion !== 0;
      if (isLast) this.sender?.end();
      else if (hasMore || this.#state === 'retiring') this.#schedule();
    });
  }
}
