/** The pub/sub commands of the Redis port. */
import {
  type Bytes,
  type CommandArgs,
  encodeReply,
  errorReply,
  type Origin,
  type Reply,
  statusReply,
} from '@cashe/codec';
import { type ChannelMessage, CommandError, wrongArity } from '@cashe/commands';
import {
  type CountScope,
  type MessageBus,
  NO_POLICY,
  type Subscriber,
  type SubscriptionKind,
  subscriptionKinds,
} from '@cashe/frontend';
import {
  type Client,
  type ConnectionCommand,
  type Later,
  noSubscriptions,
  type Timing,
} from './client.js';
import { followSlots, type ShardChannels } from './cluster/channel-moves.js';
import { Confirmations } from './confirmations.js';
import { SharedBulk } from './shared-bulk.js';

/** The prefix of command and message names for each kind of subscription, as in PSUBSCRIBE. */
const LETTERS: Record<SubscriptionKind, string> = { channel: '', pattern: 'p', shard: 's' };
const NOUNS: Record<SubscriptionKind, string> = {
  channel: 'channel',
  pattern: 'pattern',
  shard: 'shardchannel',
};
/** Subscribers share the buffer of a message of this size. A smaller one is cheaper to copy. */
const SHARED_BYTES_MIN = 32 * 1024;
const EMPTY_BULK: Bytes = encodeReply('', 2);

/** A Sentinel has no channels but those of its events, so on its port `*` stands for this. */
const SENTINEL_EVENTS = '[+]switch-master';

type SharedBulks = WeakMap<ChannelMessage, SharedBulk>;

const HELP: readonly string[] = [
  'PUBSUB <subcommand> [<arg> ...]. Every subcommand covers the whole cluster:',
  'CHANNELS [<pattern>], SHARDCHANNELS [<pattern>]',
  '    List the channels that have subscribers.',
  'NUMSUB [<channel> ...], SHARDNUMSUB [<shardchannel> ...]',
  '    Count the subscribers of each channel, without those of patterns.',
  'NUMPAT',
  '    Count the distinct patterns that have subscribers.',
];

interface PubSubHooks {
  scopeFor(client: Client): CountScope;
  /** `deliver` sends a message to this client alone, if it still has that channel. */
  onSubscribed(
    client: Client,
    channels: ReadonlySet<Bytes>,
    deliver: (channel: Bytes, message: Bytes) => void,
  ): void;
}

/** The subscriptions of one connection, from its first SUBSCRIBE until it closes or resets. */
class ClientSubscriber implements Subscriber, ShardChannels {
  readonly mayUseSentinel = true;
  readonly #client: Client;
  readonly #pubsub: MessageBus;
  readonly #bulks: SharedBulks;
  readonly #hooks: PubSubHooks;
  readonly #confirmations: Confirmations;
  origin: Origin;
  checkedSlots: Buffer | undefined;

  constructor(client: Client, pubsub: MessageBus, bulks: SharedBulks, hooks: PubSubHooks) {
    this.#hooks = hooks;
    this.#bulks = bulks;
    this.#client = client;
    this.#pubsub = pubsub;
    this.#confirmations = new Confirmations(client, pubsub);
    this.origin = client.origin;
  }

  get isConfirming(): boolean {
    return this.#confirmations.pendingCount > 0;
  }

  /**
   * A change never waits for the confirmations of earlier ones. Clients such as Celery do not read
   * those before they cause a message, and one slow node delays each by a second.
   */
  get timing(): Timing {
    return this.#client.pendingCount === this.#confirmations.pendingCount ? 'immediate' : 'alone';
  }

  get shardChannels(): ReadonlySet<Bytes> {
    return this.#pubsub.namesOf(this, 'shard');
  }

  expel(error: Bytes): void {
    this.#client.push(encodeReply(errorReply(error), this.#client.protocol));
    this.#client.close();
  }

  deliver(kind: SubscriptionKind, name: Bytes, message: ChannelMessage): void {
    try {
      this.#deliver(kind, name, message);
    } catch (error) {
      this.#client.crash(error);
    }
  }

  #deliver(kind: SubscriptionKind, name: Bytes, published: ChannelMessage): void {
    const { channel } = published;
    const isShared =
      published.message.length >= SHARED_BYTES_MIN && !this.#confirmations.holdsMessages;
    const message = isShared ? '' : published.message;
    const type = `${LETTERS[kind]}message`;
    const items =
      kind === 'pattern'
        ? [type, this.#shown(kind, name), channel, message]
        : [type, channel, message];
    const push = this.#encode(items);
    if (isShared) this.#client.push(push.slice(0, -EMPTY_BULK.length), this.#bulkOf(published));
    else if (!this.#confirmations.push(push)) {
      this.expel('ERR too many messages arrived before the subscription was confirmed');
    }
  }

  #bulkOf(published: ChannelMessage): SharedBulk {
    const bulk = this.#bulks.get(published) ?? new SharedBulk(published.message);
    this.#bulks.set(published, bulk);
    return bulk;
  }

  #meant(kind: SubscriptionKind, names: readonly Bytes[]): readonly Bytes[] {
    if (kind !== 'pattern' || !this.#client.isOnSentinelPort) return names;
    return names.map((name) => (name === '*' ? SENTINEL_EVENTS : name));
  }

  #shown(kind: SubscriptionKind, name: Bytes): Bytes {
    const isAll = kind === 'pattern' && name === SENTINEL_EVENTS && this.#client.isOnSentinelPort;
    return isAll ? '*' : name;
  }

  subscribe(kind: SubscriptionKind, given: readonly Bytes[]): Later {
    const pubsub = this.#pubsub;
    const names = this.#meant(kind, given);
    if (this.#client.subscriptions === 0) this.origin = this.#client.origin;
    if (this.origin.principal !== this.#client.origin.principal) {
      throw new CommandError('ERR the connection has subscriptions of another user: unsubscribe');
    }
    const known = pubsub.namesOf(this, kind);
    const added = new Set<Bytes>();
    const before = this.#countFor(kind);
    let replies = '';
    for (const name of names) {
      if (!known.has(name)) added.add(name);
      replies += this.#encode([
        `${LETTERS[kind]}subscribe`,
        this.#shown(kind, name),
        before + added.size,
      ]);
    }
    const error = pubsub.subscribe(this, kind, names);
    // Clients do not repeat a rejected subscription, but they do after a lost connection.
    if (error === NO_POLICY) this.#client.close();
    if (error !== undefined) throw new CommandError(error);
    this.#updateMode();
    this.checkedSlots = undefined;
    const confirmation = this.#confirmations.add('subscribe', replies);
    if (kind !== 'channel') return confirmation;
    this.#hooks.onSubscribed(this.#client, added, (channel, message) => {
      if (!pubsub.namesOf(this, kind).has(channel)) return;
      this.deliver(kind, channel, { channel, message, isSharded: false, key: undefined });
    });
    return confirmation;
  }

  unsubscribe(kind: SubscriptionKind, given: readonly Bytes[]): Later {
    return this.#confirmations.add('unsubscribe', this.remove(kind, given));
  }

  remove(kind: SubscriptionKind, given: readonly Bytes[]): Bytes {
    const type = `${LETTERS[kind]}unsubscribe`;
    const names =
      given.length > 0 ? this.#meant(kind, given) : [...this.#pubsub.namesOf(this, kind)];
    let replies = names.length === 0 ? this.#encode([type, null, this.#countFor(kind)]) : '';
    for (const name of names) {
      this.#pubsub.unsubscribe(this, kind, name);
      replies += this.#encode([type, this.#shown(kind, name), this.#countFor(kind)]);
    }
    this.#updateMode();
    return replies;
  }

  /** Redis counts shard channels apart from channels and patterns. */
  #countFor(kind: SubscriptionKind): number {
    return kind === 'shard' ? this.#count(kind) : this.#count('channel') + this.#count('pattern');
  }

  #count(kind: SubscriptionKind): number {
    return this.#pubsub.namesOf(this, kind).size;
  }

  #updateMode(): void {
    this.#client.subscriptionCounts = {
      channel: this.#count('channel'),
      pattern: this.#count('pattern'),
      shard: this.#count('shard'),
    };
  }

  #encode(items: readonly Reply[]): Bytes {
    return encodeReply({ kind: 'push', items }, this.#client.protocol);
  }
}

export function pubsubCommands(pubsub: MessageBus, hooks: PubSubHooks): ConnectionCommand[] {
  const subscribers = new WeakMap<Client, ClientSubscriber>();
  const bulks: SharedBulks = new WeakMap();
  const subscriberOf = (client: Client): ClientSubscriber => {
    const known = subscribers.get(client);
    if (known !== undefined) return known;
    const subscriber = new ClientSubscriber(client, pubsub, bulks, hooks);
    subscribers.set(client, subscriber);
    followSlots(client, subscriber);
    client.onClose(() => {
      subscribers.delete(client);
      pubsub.unsubscribeAll(subscriber);
      client.subscriptionCounts = noSubscriptions;
    });
    return subscriber;
  };
  return [
    ...subscriptionKinds.flatMap((kind) => subscriptionCommands(kind, subscriberOf)),
    publishCommand(pubsub, 'channel'),
    publishCommand(pubsub, 'shard'),
    {
      name: 'pubsub',
      group: 'pubsub',
      summary: 'Lists the channels of the cluster, or counts subscribers and patterns.',
      syntax: 'CHANNELS | NUMSUB | NUMPAT | SHARDCHANNELS | SHARDNUMSUB [argument ...]',
      arity: -2,
      timing: 'deferred',
      inTransaction: 'queue',
      run: (client, args) => inspect(pubsub, client, args, hooks.scopeFor(client)),
    },
  ];
}

function subscriptionCommands(
  kind: SubscriptionKind,
  subscriberOf: (client: Client) => ClientSubscriber,
): ConnectionCommand[] {
  const noun = NOUNS[kind];
  const plural = kind === 'shard' ? 'shard channels' : `${noun}s`;
  return [
    {
      name: `${LETTERS[kind]}subscribe`,
      group: 'pubsub',
      summary: `Subscribes to ${plural}.`,
      syntax: `${noun} [${noun} ...]`,
      arity: -2,
      isAllowedSubscribed: true,
      timing: (_args, client) => subscriberOf(client).timing,
      run: (client, args) => subscriberOf(client).subscribe(kind, args.slice(1)),
    },
    {
      name: `${LETTERS[kind]}unsubscribe`,
      group: 'pubsub',
      summary: `Unsubscribes from the given ${plural}, or from all.`,
      syntax: `[${noun} ...]`,
      arity: -1,
      isAllowedSubscribed: true,
      timing: (_args, client) => subscriberOf(client).timing,
      run: (client, args) => subscriberOf(client).unsubscribe(kind, args.slice(1)),
    },
  ];
}

/** Outside a transaction, a message goes straight to the subscribers and not through the leader. */
function publishCommand(pubsub: MessageBus, kind: 'channel' | 'shard'): ConnectionCommand {
  const isSharded = kind === 'shard';
  return {
    name: `${LETTERS[kind]}publish`,
    group: 'pubsub',
    summary: `Sends a message to the subscribers of a ${isSharded ? 'shard ' : ''}channel.`,
    syntax: `${NOUNS[kind]} message`,
    arity: 3,
    // The keyspace events of later writes must not overtake the message.
    timing: () => (pubsub.wantsEvents ? 'alone' : 'deferred'),
    // Only the leader can put the message between the keyspace events of the writes around it.
    applies: (_args, client) => !(client.isWritingToOneShard && pubsub.wantsEvents),
    run: (client, args) => (responder) => {
      const message = { channel: args[1]!, message: args[2]!, isSharded, key: undefined };
      pubsub.publishAs(client.origin, message, (result) => responder.reply(replyOf(result)));
    },
  };
}

function replyOf(result: Bytes | number | readonly Reply[]): Reply {
  return typeof result === 'string' ? errorReply(result) : result;
}

function inspect(
  pubsub: MessageBus,
  client: Client,
  args: CommandArgs,
  scope: CountScope,
): Reply | Later {
  const subcommand = args[1]!.toLowerCase();
  const rest = args.slice(2);
  const kind = subcommand.startsWith('shard') ? 'shard' : 'channel';
  const allow = (countMax: number): void => {
    if (rest.length > countMax) throw new CommandError(wrongArity(`pubsub|${subcommand}`));
  };
  switch (subcommand) {
    case 'channels':
    case 'shardchannels':
      allow(1);
      return (responder) =>
        pubsub.channels(
          client.origin,
          kind,
          rest[0],
          (result) => responder.reply(replyOf(result)),
          scope,
        );
    case 'numsub':
    case 'shardnumsub':
      return (responder) =>
        pubsub.counts(
          client.origin,
          kind,
          rest,
          (counts) => {
            if (typeof counts === 'string') responder.reply(errorReply(counts));
            else responder.reply(rest.flatMap((name, at) => [name, counts[at]!]));
          },
          scope,
        );
    case 'numpat':
      allow(0);
      return (responder) =>
        pubsub.patternCount((result) => responder.reply(replyOf(result)), scope);
    case 'help':
      return HELP.map(statusReply);
    default:
      throw new CommandError(
        `ERR unknown subcommand '${args[1]!.slice(0, 128)}'. Try PUBSUB HELP.`,
      );
  }
}

interface ScopeOptions {
  /** The value of `redis.pubsub_counts`. */
  readonly configured: CountScope | undefined;
  readonly hasClusterPort: boolean;
  /** Whether the ordinary port lists this node as the primary. */
  readonly isPrimary: boolean;
}

/** Other libraries may send READONLY to every node. */
const READONLY_TO_REPLICAS = /^(io(redis|valkey)|node-redis)/;

/**
 * Chooses whose subscribers PUBSUB reports, so that a client counts each subscriber once.
 *
 * On the ordinary port, some cluster clients add up all nodes and others only the primaries. Both
 * are right if the one primary reports the total, and its replicas nothing. That port sends no
 * MOVED, so a client can keep an old map, and its READONLY says best which node it takes for what.
 */
export function pubsubScope(
  { clusterMap, isReadOnly, libraryName }: Client,
  { configured, hasClusterPort, isPrimary }: ScopeOptions,
): CountScope {
  if (clusterMap !== undefined) return configured ?? 'node';
  if (configured !== undefined && !hasClusterPort) return configured;
  const isReplica = isReadOnly && (!isPrimary || READONLY_TO_REPLICAS.test(libraryName));
  return isReplica ? 'nobody' : 'cluster';
}
