/**
 * Finds the current primary of a Redis that is not a cluster. The import keeps reading from one
 * server, whatever its role, and moves only when that server fails and another has taken over.
 */
import { listOf } from '@cashe/codec';
import { CommandError } from '@cashe/codec/failures';
import { addressOf, type Connections } from './connections.js';
import { unlessRejected } from './key-reader.js';
import { type Layout, type Locator, type ServerState, stateOf } from './layout.js';
import { fieldIn } from './redis-info.js';
import { isTransient, NotReady, nameOf, RedisError } from './redis-source.js';
import type { RedisUrl } from './redis-url.js';

const CHAIN_MAX = 8;
const MEMBERS_MAX = 64;
const STREAM_IDS_MAX = 1000;
/** How long a server that could not be reached is left alone. */
const BACKOFF_MS = 10_000;
/** A promoted replica that gets no write for this long was detached, and did not take over. */
const DETACHED_MS = 60_000;

/** A server that has been seen as a primary or a replica of the group. */
interface Member {
  readonly url: RedisUrl;
  retryAtMs: number;
  promotedAtMs?: number;
  /** It has replied as the primary, so from then on its silence is a failure. */
  hasReplied?: boolean;
}

export class ReplicationGroup implements Locator {
  readonly #connections: Connections;
  readonly #members = new Map<string, Member>();
  /**
   * The group's replication IDs. They distinguish a member from a server that reuses its address.
   */
  readonly #streamIds = new Set<string>();
  #url: RedisUrl;
  #isMonitored: boolean | undefined;

  constructor(url: RedisUrl, connections: Connections) {
    this.#url = url;
    this.#connections = connections;
  }

  async locate(): Promise<Layout> {
    const startMs = performance.now();
    const server = await this.#server();
    this.#isMonitored ??= await this.#hasSentinels();
    const chain = await this.#chainOf(server);
    const top = chain.at(-1)!;
    await this.#rejectRivals(chain);
    const target = { ...server, offset: top.offset };
    const isIndirect = top.primary !== undefined;
    // If the primary is not accessible, its offset cannot be queried. The replica is then known to
    // be current only as of the primary's last ping, which by default comes every 10 s.
    const silentMs = 1000 * (1 + Number(fieldIn(top.info, 'master_last_io_seconds_ago')));
    const atMs = isIndirect ? startMs - silentMs : startMs;
    return {
      servers: [target],
      atMs,
      isIndirect,
      isMonitored: this.#isMonitored,
      ownerOf: () => target,
    };
  }

  async #server(): Promise<ServerState> {
    try {
      return await stateOf(this.#connections, this.#url);
    } catch (error) {
      if (!isTransient(error)) throw error;
      const others = [...this.#members.values()].filter(
        ({ url }) => addressOf(url) !== addressOf(this.#url),
      );
      const [successor] = await this.#primariesAmong(others);
      if (successor === undefined) throw error;
      this.#url = successor.url;
      return successor;
    }
  }

  async #hasSentinels(): Promise<boolean> {
    const reply = await this.#connections.probe(this.#url, (redis) =>
      redis.call('PUBSUB', 'NUMSUB', '__sentinel__:hello').catch(unlessRejected),
    );
    return Number(listOf(reply ?? [])[1]) > 0;
  }

  /** Returns the server and those that it replicates, as far as the import has access to them. */
  async #chainOf(server: ServerState): Promise<ServerState[]> {
    const chain = [server];
    for (
      let last = server;
      last.primary !== undefined && chain.length < CHAIN_MAX;
      chain.push(last)
    ) {
      const replica = nameOf(last.url);
      if (fieldIn(last.info, 'master_link_status') !== 'up') {
        throw new NotReady(`${replica} is a replica, and the link to its primary is down`);
      }
      const member = this.#member(last.primary);
      const primary = member.hasReplied
        ? await stateOf(this.#connections, member.url)
        : member.retryAtMs > performance.now()
          ? undefined
          : await this.#tryState(member);
      if (primary?.streamIds[0] !== last.streamIds[0]) {
        if (member.hasReplied)
          throw new NotReady(`${replica} has another history than its primary`);
        break;
      }
      member.hasReplied = true;
      last = primary;
    }
    return chain;
  }

  /**
   * Detects a failover that the old primary does not know of yet: a member has left the primary's
   * list of replicas, and accepts writes itself. The import waits while two primaries take writes.
   */
  async #rejectRivals(chain: readonly ServerState[]): Promise<void> {
    const top = chain.at(-1)!;
    const attached = new Set(chain.map(({ url }) => this.#member(url)));
    for (const { info, streamIds } of chain) {
      this.#streamIds.add(streamIds[0]);
      const replicas = info.matchAll(/^slave\d+:ip=([^,]+),port=([1-9]\d*),.*?lag=(\d+)/gm);
      for (const [, host = '', port, lagSeconds] of replicas) {
        const member = this.#member({ ...this.#url, host, port: Number(port) });
        if (Number(lagSeconds) <= 1) attached.add(member);
      }
    }
    if (this.#streamIds.size > STREAM_IDS_MAX) this.#streamIds.delete([...this.#streamIds][0]!);
    for (const member of attached) delete member.promotedAtMs;
    const nowMs = performance.now();
    const absent = [...this.#members.values()].filter(
      (one) => !attached.has(one) && one.retryAtMs <= nowMs,
    );
    for (const rival of await this.#primariesAmong(absent)) {
      if (rival.runId === top.runId || top.primary !== undefined) continue;
      const forks = [rival, top].map(({ info }) => Number(fieldIn(info, 'second_repl_offset')));
      if (rival.offset >= Math.max(...forks)) {
        throw new NotReady(
          `${nameOf(top.url)} and ${nameOf(rival.url)} both take writes as primaries; ` +
            'waiting until one replicates the other or stops',
        );
      }
      const member = this.#member(rival.url);
      member.promotedAtMs ??= nowMs;
      if (nowMs - member.promotedAtMs > DETACHED_MS) this.#members.delete(addressOf(rival.url));
    }
  }

  async #primariesAmong(members: readonly Member[]): Promise<ServerState[]> {
    const states = await Promise.all(members.map((member) => this.#tryState(member)));
    return states
      .filter((state) => state !== undefined)
      .filter(
        ({ primary, streamIds }) => !primary && streamIds.some((id) => this.#streamIds.has(id)),
      );
  }

  async #tryState(member: Member): Promise<ServerState | undefined> {
    const startMs = performance.now();
    try {
      return await stateOf(this.#connections, member.url);
    } catch (error) {
      if (!(error instanceof CommandError || error instanceof RedisError)) throw error;
      // Retry sooner after a quick failure, because such an attempt does not delay the copying.
      const nowMs = performance.now();
      member.retryAtMs = nowMs + (isTransient(error) && nowMs - startMs < 1000 ? 1000 : BACKOFF_MS);
      return undefined;
    }
  }

  /** Keeps the members that were seen last. */
  #member(url: RedisUrl): Member {
    const address = addressOf(url);
    const member = this.#members.get(address) ?? { url, retryAtMs: 0 };
    this.#members.delete(address);
    this.#members.set(address, member);
    if (this.#members.size > MEMBERS_MAX) this.#members.delete([...this.#members.keys()][0]!);
    return member;
  }
}
