/**
 * Chooses the node for a call. Any node may be the one that hangs, so the router watches the
 * topology on all of them, and believes the highest term.
 */
import { binaryOfText } from '@cashe/codec';
import type { WatchTopologyResponse } from '@cashe/proto';
import { isTransient, RpcError } from '../admin/rpc-error.js';
import { KnownHistory } from '../core/connections/known-history.js';
import { coreDefaults } from '../core/options.js';
import { realTimers } from '../core/real-timers.js';
import { keyGroupsOf } from '../core/routing/known-key-groups.js';
import { LeaderTable } from '../core/routing/leader-table.js';
import { SlotRoutes } from '../core/routing/slot-routes.js';
import { endpointOf } from '../transport/endpoint.js';
import { type LinkSettings, NodeLink } from './node-link.js';
import type { Request } from './request.js';

/** Releases before 0.13.0 do not report their setting. This is its default. */
const KEY_TTL_MS_ASSUMED = 120_000;

export class Router {
  /** Called after each change of the links or the topology. */
  readonly listeners: Set<() => void> = new Set();
  /** The usable links. */
  ready: readonly NodeLink[] = [];
  /** For how long every node deduplicates a write. */
  keyTtlMs: number = KEY_TTL_MS_ASSUMED;
  shardCount = 1;
  readonly #seeds: readonly string[];
  readonly #settings: LinkSettings;
  readonly #history: KnownHistory;
  readonly #links = new Map<string, NodeLink>();
  #leaders = new LeaderTable();
  #groupOf: (key: string, database: number) => number = () => 0;

  constructor(seeds: readonly string[], settings: LinkSettings, clusterId = '') {
    this.#seeds = seeds;
    this.#settings = settings;
    this.#history = new KnownHistory(clusterId);
    this.#keepLinksTo(seeds);
  }

  /** A request without a key goes to the meta group's leader. */
  groupOf({ key, message }: Request): number {
    return key ? this.#groupOf(key, message.database ?? 0) : 0;
  }

  /** The term of the group's leader, or 0 if none is known. */
  termOf(group: number): number {
    return this.#leaders.leaderOf(group)?.term ?? 0;
  }

  /** The group's leader, or else the node with the latest news of the group, which forwards. */
  pick(group: number, avoided?: NodeLink): NodeLink | undefined {
    const leader = this.#leaders.leaderOf(group)?.nodeId;
    const rankOf = (link: NodeLink): number => {
      if (link === avoided) return -1;
      if (leader !== undefined && nodeIdOf(link) === leader) return Number.MAX_VALUE;
      const known = link.topology?.leaders.find((one) => one.group === group);
      return 2 * (known?.term ?? 0) + Number(Boolean(known?.nodeId));
    };
    let best = this.ready[0];
    for (const link of this.ready) if (rankOf(link) > rankOf(best!)) best = link;
    return best;
  }

  /** Why no link is usable. It `isFinal` if waiting cannot help. */
  outage(): { readonly failure: RpcError; readonly isFinal: boolean } {
    const failures = [...this.#links.values()].map(({ failure }) => failure);
    const rejection = failures.find((one) => one !== undefined && !isTransient(one));
    const mismatch = failures.find((one) => one?.status === 'FAILED_PRECONDITION');
    const silence = new RpcError(this.#seeds.join(', '), 'UNAVAILABLE', 'no node has responded');
    return {
      failure: rejection ?? mismatch ?? failures.find(Boolean) ?? silence,
      isFinal: rejection !== undefined && failures.every(Boolean),
    };
  }

  /** A new connection may reach another node, as through a load balancer. */
  leaveIfCutOff(link: NodeLink, failure: RpcError): void {
    const isCutOff = link.topology?.leaders.find(({ group }) => group === 0)?.nodeId === '';
    if (!isCutOff || realTimers.nowMs() - link.dialledMs < coreDefaults.reconnectMaxMs) return;
    link.reconnect(failure);
    this.#update();
  }

  close(): void {
    this.#keepLinksTo([]);
    this.ready = [];
  }

  #update(): void {
    const links = [...this.#links.values()];
    // The first pass may learn of a recovery, after which the second one rejects older nodes.
    for (const link of [...links, ...links]) this.#checkHistory(link);
    this.ready = links.filter(({ topology }) => topology !== undefined);
    const views = this.ready.map(({ topology }) => topology!);
    this.#leaders = new LeaderTable();
    for (const { pauseMs: _, ...leader } of views.flatMap(({ leaders }) => leaders)) {
      this.#leaders.observe({ kind: 'leader', ...leader });
    }
    const [latest] = views.toSorted((one, other) => other.appliedIndex - one.appliedIndex);
    if (latest !== undefined) {
      this.keyTtlMs = Math.min(...views.map((one) => one.idempotencyTtlMs ?? KEY_TTL_MS_ASSUMED));
      this.#adopt(latest);
    }
    for (const listener of [...this.listeners]) listener();
  }

  #checkHistory(link: NodeLink): void {
    if (link.topology === undefined) return;
    // Unlike a hello's count of groups, the topology's changes with each split.
    const history = { recoveries: undefined, ...link.topology, groupCount: 0 };
    const difference = this.#history.difference(history);
    if (difference === undefined) {
      this.#history.adopt(history);
      link.failure = undefined;
    } else {
      const message = `CLUSTER_MISMATCH: the node ${difference}`;
      link.reconnect(new RpcError(link.address, 'FAILED_PRECONDITION', message));
    }
  }

  #adopt({ groupCount, keyGroups, members, slots, usesRedisHash }: WatchTopologyResponse): void {
    const routes = new SlotRoutes(groupCount, slots, () => undefined);
    const keys = keyGroupsOf(keyGroups ?? '', usesRedisHash ? 'redis' : 'murmur3');
    this.#groupOf = (key, database) => routes.groupOfSlot(keys.slotOf(binaryOfText(key), database));
    this.shardCount = routes.withKeys.length;
    const reached = this.ready.filter(({ address }) => this.#seeds.includes(address)).map(nodeIdOf);
    const leaders = new Set(this.#leaders.all().map(({ nodeId }) => nodeId));
    const others = members
      .filter(({ nodeId, clientAddress }) => !reached.includes(nodeId) && endpointOf(clientAddress))
      .sort((one, other) => Number(leaders.has(other.nodeId)) - Number(leaders.has(one.nodeId)))
      .slice(0, coreDefaults.linksMax);
    this.#keepLinksTo([...this.#seeds, ...others.map(({ clientAddress }) => clientAddress)]);
    this.ready = this.ready.filter(({ topology }) => topology !== undefined);
  }

  #keepLinksTo(addresses: readonly string[]): void {
    for (const [address, link] of this.#links) {
      if (addresses.includes(address)) continue;
      link.close();
      this.#links.delete(address);
    }
    for (const address of addresses) {
      if (this.#links.has(address)) continue;
      this.#links.set(address, new NodeLink(address, this.#settings, () => this.#update()));
    }
  }
}

/** Releases before 0.13.0 do not name themselves. */
function nodeIdOf({ address, topology }: NodeLink): string | undefined {
  return (
    topology?.nodeId ??
    topology?.members.find(({ clientAddress }) => clientAddress === address)?.nodeId
  );
}
