/**
 * Publishes Sentinel's failover events when a node to which clients may have been sent stops
 * serving. A healthy leader transfer publishes nothing: the former leader still serves every
 * command, and some clients resend their unanswered commands when they reconnect. See
 * docs/internals/commands.md#sentinel-and-cluster-mode.
 */
import { type Bytes, detached } from '@cashe/codec';
import type { Calls, Logger } from '@cashe/host';
import type { PubSub } from '../../pubsub/pubsub.js';
import { realClock } from '../../system/real-time.js';
import type { RedisMember, RedisMembers } from './members.js';

/** A node is down after this many failed probes in a row: 2 s after a crash, 4 s after a hang. */
const FAILURES_MAX = 4;
const PROBE_MS = 500;
/** For leaders. Also without subscribers, when probes only serve to forget nodes that are down. */
const IDLE_PROBE_MS = 5000;
/** A peer that started this much earlier may have led before this node could see it. */
const ELDER_MS = 10_000;
const NAMES_MAX = 64;
const SWITCH = '+switch-master';
/** node-redis listens for this event, and not for the switch. */
const DOWN = '+odown';

interface FailoverEventsOptions {
  readonly calls: Pick<Calls, 'leaders' | 'onLeader' | 'serving' | 'status'>;
  readonly members: RedisMembers;
  readonly pubsub: Pick<PubSub, 'hasLocalSubscribers' | 'publishLocally'>;
  readonly log: Logger;
  /** The configured names of the primary. */
  readonly names: readonly string[];
}

export class FailoverEvents {
  readonly #options: FailoverEventsOptions;
  /** The peers to which some sentinel may have sent clients. */
  readonly #named = new Set<string>();
  /** The names that clients have asked for, the most recent last. They filter events by name. */
  readonly #requestedNames = new Set<Bytes>();
  readonly #timer: NodeJS.Timeout;
  readonly #unsubscribe: () => void;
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
    const { pubsub, log, names } = this.#options;
    const old = `${from.host} ${from.port}`;
    for (const name of new Set([...names, ...this.#requestedNames])) {
      pubsub.publishLocally(DOWN, `master ${name} ${old} #quorum 1/1`);
      pubsub.publishLocally(SWITCH, `${name} ${old} ${to.host} ${to.port}`);
    }
    log.info('Sentinel clients were sent to another node', { from: from.nodeId, to: to.nodeId });
  }
}
