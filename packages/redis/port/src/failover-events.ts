/**
 * Publishes Sentinel's failover events when a node to which clients may have been sent stops
 * serving. A healthy leader transfer publishes nothing: the former leader still serves every
 * command, and some clients resend their unanswered commands when they reconnect. See
 * docs/internals/commands.md#sentinel-and-cluster-mode.
 *
 * Sentinel's replies list followers as replicas. But by default a follower itself reports the role
 * `master`, because standalone clients refuse to write to a replica. An ioredis client that has
 * asked Sentinel for a replica would reject a `master`, so a follower omits its role from an
 * ioredis connection's first `INFO`.
 */
import { type Bytes, detached } from '@cashe/codec';
import type { MessageBus } from '@cashe/frontend';
import { realClock } from '@cashe/frontend/system';
import type { Logger, StatusCalls } from '@cashe/host';
import { type ClientNotes, type NotedClient, noteKey } from './client-notes.js';
import type { RedisMember, RedisMembers } from './members.js';

/** A node is down after this many failed probes in a row: 2 s after a crash, 4 s after a hang. */
const FAILURES_MAX = 4;
const PROBE_MS = 500;
/** For leaders. Also without subscribers, when probes only serve to forget nodes that are down. */
const IDLE_PROBE_MS = 5000;
/** A peer that started this much earlier may have led before this node could see it. */
const ELDER_MS = 10_000;
/** How long after an outage clients come back. By default, ioredis tries every minute. */
const RETURN_MS = 180_000;
/** A client that has asked for the primary this shortly before it subscribes has missed nothing. */
const QUERY_MS = 3_000;
/** Lets the other processes of a host subscribe, before the first one's query would hide them. */
const REPEAT_DELAY_MS = 1_000;
const RETURNING_MAX = 16_384;
const NAMES_MAX = 64;
const UNKNOWN_ADDRESS = { host: '0.0.0.0', port: 0 } as const;
const SWITCH = '+switch-master';
/** node-redis listens for this event, and not for the switch. */
const DOWN = '+odown';

type Deliver = (channel: Bytes, message: Bytes) => void;

interface FailoverEventsOptions {
  readonly notes: Pick<ClientNotes, 'all' | 'set'>;
  /** Whether this node closes its connections, because it has no leader. */
  readonly isIsolated: () => boolean;
  /** Whether `cashe recover` has ever run on this node. */
  readonly isRecovered: () => boolean;
  readonly calls: Pick<StatusCalls, 'leaders' | 'onLeader' | 'serving' | 'status'>;
  readonly members: RedisMembers;
  readonly pubsub: Pick<MessageBus, 'hasLocalSubscribers' | 'publishLocally'>;
  readonly log: Logger;
  /** The configured names of the primary. */
  readonly names: readonly string[];
}

export class FailoverEvents {
  readonly #options: FailoverEventsOptions;
  /** The peers to which some sentinel may have sent clients. */
  readonly #named = new Set<string>();
  /** The names that clients have asked for, the most recent last. Clients filter events by name. */
  readonly #requestedNames = new Set<Bytes>();
  readonly #timer: NodeJS.Timeout;
  readonly #unsubscribe: () => void;
  /** The subscribers that have come back after an outage, and when. */
  readonly #returning = new Map<NotedClient, { deliver: Deliver; atMs: number }>();
  /** When this node last could not keep its subscribers: it was starting or isolated. */
  #outageMs: number = realClock.nowMs();
  /** The primary that was lost around that time. */
  #lost: Pick<RedisMember, 'host' | 'port'> | undefined;
  #hasMetPeers = false;
  #isChecking = false;
  #checkedMs = Number.NEGATIVE_INFINITY;

  constructor(options: FailoverEventsOptions) {
    this.#options = options;
    this.#timer = setInterval(() => this.#tick(), PROBE_MS).unref();
    this.#unsubscribe = options.calls.onLeader(({ group, nodeId }) => {
      if (group === 0 && nodeId !== '') this.#run(() => this.#onLeader(nodeId));
    });
  }

  noteName(name: Bytes): void {
    if (!/^[!-~]{1,128}$/.test(name)) return;
    const names = this.#requestedNames;
    names.delete(name);
    // A copy, because the argument is a slice of the client's input.
    names.add(detached(name));
    for (const oldest of names) if (names.size > NAMES_MAX) names.delete(oldest);
  }

  noteQuery(client: NotedClient): void {
    this.#options.notes.set(noteKey(client, SWITCH), '');
  }

  /**
   * A client that subscribes without asking for the primary may have missed the switch, because a
   * node that was down or isolated had no subscribers to tell. So the node repeats the switch for
   * RETURN_MS, if a peer is missing or the cluster was recovered.
   *
   * It skips a client that has just asked any node for the primary, which would otherwise reconnect
   * forever. Another process on the same host can therefore hide a client that is stuck.
   */
  onSubscribed(client: NotedClient, channels: ReadonlySet<Bytes>, deliver: Deliver): void {
    const atMs = realClock.nowMs();
    if (!channels.has(SWITCH) || atMs - this.#outageMs > RETURN_MS) return;
    if (this.#hasMetPeers && this.#lost === undefined) return;
    this.#run(async () => {
      const [query] = await this.#options.notes.all(noteKey(client, SWITCH));
      if (query !== undefined && query.atMs > atMs - QUERY_MS) return;
      if (this.#returning.size < RETURNING_MAX) this.#returning.set(client, { deliver, atMs });
    });
  }

  close(): void {
    clearInterval(this.#timer);
    this.#unsubscribe();
  }

  #run(work: () => Promise<void>): void {
    work().catch((error: unknown) => {
      this.#options.log.error('a call failed unexpectedly', { where: 'sentinel', error });
    });
  }

  /** Learns the leader's address while it can still be asked. */
  async #onLeader(nodeId: string): Promise<void> {
    const { calls, members } = this.#options;
    if (nodeId === calls.status().nodeId) return;
    this.#named.add(nodeId);
    const { member, failures } = await members.probe(nodeId);
    // Under a leader without a Redis port, every node names itself.
    if (member !== undefined || failures > 0) return;
    for (const peerId of members.peerIds) this.#named.add(peerId);
  }

  #tick(): void {
    const { calls, pubsub } = this.#options;
    if (this.#options.isIsolated()) this.#outageMs = realClock.nowMs();
    if (realClock.nowMs() - this.#outageMs > RETURN_MS) this.#lost = undefined;
    if (this.#isChecking || !calls.serving()) return;
    const isWatched = pubsub.hasLocalSubscribers(SWITCH) || pubsub.hasLocalSubscribers(DOWN);
    const areAllDue = realClock.nowMs() - this.#checkedMs >= IDLE_PROBE_MS;
    if (areAllDue) this.#checkedMs = realClock.nowMs();
    else if (!isWatched) return;
    this.#isChecking = true;
    this.#run(async () => {
      try {
        if (!this.#hasMetPeers) await this.#meetPeers();
        const due = [...this.#named].filter((nodeId) => areAllDue || this.#isInDoubt(nodeId));
        await Promise.all(due.map((nodeId) => this.#check(nodeId)));
        if (this.#returning.size > 0) await this.#repeatSwitch();
      } finally {
        this.#isChecking = false;
      }
    });
  }

  /** Probes are costly, and a node that fails soon loses its leaderships. */
  #isInDoubt(nodeId: string): boolean {
    const { calls, members } = this.#options;
    const leads = calls.leaders().some((leader) => leader.nodeId === nodeId);
    return !leads || members.lastKnown(nodeId).failures > 0;
  }

  async #meetPeers(): Promise<void> {
    const { calls, members } = this.#options;
    const ownStartMs = realClock.nowMs() - calls.status().uptimeMs;
    const meet = async (nodeId: string): Promise<void> => {
      const { startedMs } = await members.probe(nodeId);
      if (startedMs < ownStartMs - ELDER_MS) this.#named.add(nodeId);
    };
    await Promise.all(members.peerIds.map(meet));
    this.#hasMetPeers = true;
    this.#outageMs = realClock.nowMs();
    // Unless a peer has stayed up, nobody has announced the missing nodes or knows their addresses.
    const peers = members.peerIds.map((nodeId) => members.lastKnown(nodeId));
    if (peers.some(({ startedMs }) => startedMs < ownStartMs - ELDER_MS)) return;
    if (this.#options.isRecovered() || peers.some(({ isReachable }) => !isReachable)) {
      this.#lost = UNKNOWN_ADDRESS;
    }
  }

  async #repeatSwitch(): Promise<void> {
    const { isRecovered, members } = this.#options;
    const primary = await members.primary();
    if (primary === undefined) return;
    const peers = await Promise.all(members.peerIds.map((nodeId) => members.recent(nodeId)));
    const isMissing = isRecovered() || peers.some(({ failures }) => failures > 0);
    const messages = isMissing && this.#lost ? this.#switches(this.#lost, primary) : [];
    for (const [client, { deliver, atMs }] of this.#returning) {
      if (realClock.nowMs() - atMs < REPEAT_DELAY_MS) continue;
      this.#returning.delete(client);
      for (const message of messages) deliver(SWITCH, message);
    }
  }

  get #names(): Bytes[] {
    return [...new Set([...this.#options.names, ...this.#requestedNames])];
  }

  #switches(from: Pick<RedisMember, 'host' | 'port'>, to: RedisMember): Bytes[] {
    return this.#names.map((name) => `${name} ${from.host} ${from.port} ${to.host} ${to.port}`);
  }

  async #check(nodeId: string): Promise<void> {
    const { members } = this.#options;
    const { member, failures } = await members.probe(nodeId);
    if (failures < FAILURES_MAX && !members.isLeaving(nodeId)) return;
    const primary = await members.primary();
    if (primary === undefined || primary.nodeId === nodeId || members.leaderId === nodeId) return;
    this.#named.delete(nodeId);
    if (member !== undefined) this.#publish(member, primary);
  }

  #publish(from: RedisMember, to: RedisMember): void {
    const { pubsub, log } = this.#options;
    this.#lost = from;
    for (const name of this.#names) {
      pubsub.publishLocally(DOWN, `master ${name} ${from.host} ${from.port} #quorum 1/1`);
    }
    for (const message of this.#switches(from, to)) pubsub.publishLocally(SWITCH, message);
    log.info('Sentinel clients were sent to another node', { from: from.nodeId, to: to.nodeId });
  }
}
