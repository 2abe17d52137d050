/**
 * Builds the error message for a group without a leader: its voters, which of them this node cannot
 * reach, and the remedy. The text is only for humans.
 */
import { Code, type Origin } from '@cashe/codec';
import type { ForwardedResponse, ReplicaPlace } from '../ports.js';

interface LeaderlessPorts {
  readonly nodeId: string;
  nowMs(): number;
  placesOf(group: number): readonly ReplicaPlace[];
  isConnected(place: ReplicaPlace): boolean;
  /** Whether this node's peer address differs from the one that the cluster has recorded. */
  hasMoved(): boolean;
  /** The group's replicas that are known to have lost acknowledged log entries. */
  rolledBack(group: number): readonly number[];
  /** Whether the caller may see node names, as it could through WatchTopology. */
  mayView(origin: Origin): boolean;
}

interface Finding {
  readonly atMs: number;
  readonly lacksMajority: boolean;
  readonly hasLeader: boolean;
  readonly message: string;
}

const NO_LEADER = 'no leader is known';
const NEW_ADDRESSES =
  'if their addresses have changed, restart the nodes with --leaderaddr set to the new client ' +
  'address of one member, or with --peer-route=ID=HOST:PORT for each; no data is lost';
/** How long a message is cached, because an outage rejects thousands of calls. */
const FRESH_MS = 100;

export class Leaderless {
  readonly #ports: LeaderlessPorts;
  /** The cached diagnosis of each group. */
  readonly #findings: Map<number, Finding> = new Map();

  constructor(ports: LeaderlessPorts) {
    this.#ports = ports;
  }

  /** See `StatusCalls.seemsAvailable`. */
  seemsAvailable(group: number): boolean {
    const { hasLeader, lacksMajority } = this.#findingOf(group);
    return hasLeader && !lacksMajority;
  }

  message(group: number, origin: Origin): string {
    if (!this.#ports.mayView(origin)) return `${NO_LEADER} for shard ${group}`;
    return this.#findingOf(group).message;
  }

  /**
   * Replaces an UNAVAILABLE message with the full diagnosis if a majority is unreachable. A node
   * without a replica keeps forwarding to the last known leader, and would otherwise report only
   * that one node as down.
   */
  explained(response: ForwardedResponse, group: number, origin: Origin): ForwardedResponse {
    if (!('code' in response) || response.code !== Code.UNAVAILABLE) return response;
    if (!this.#findingOf(group).lacksMajority) return response;
    return { ...response, message: this.message(group, origin) };
  }

  #findingOf(group: number): Finding {
    const atMs = this.#ports.nowMs();
    const known = this.#findings.get(group);
    if (known !== undefined && atMs - known.atMs < FRESH_MS) return known;
    const finding = { atMs, ...this.#diagnose(group) };
    this.#findings.set(group, finding);
    return finding;
  }

  #diagnose(group: number): Omit<Finding, 'atMs'> {
    const { isConnected, nodeId, placesOf } = this.#ports;
    const places = placesOf(group);
    const voters = places.filter(({ role }) => role === 'voter');
    // If the voters are unknown, list all replicas. Only a leader reports them, and there may have
    // been none since this node started.
    const candidates = voters.length > 0 ? voters : places;
    const missing = candidates.filter((place) => place.nodeId !== nodeId && !isConnected(place));
    const rolledBackIds = this.#ports.rolledBack(group);
    const rolledBack = candidates.filter(
      (place) => rolledBackIds.includes(place.replicaId) && !missing.includes(place),
    );
    const lacksMajority =
      missing.length > 0 && 2 * (missing.length + rolledBack.length) >= candidates.length;
    const who = `its ${voters.length > 0 ? 'voters' : 'replicas'} are ${namesOf(candidates)}`;
    // Name this node explicitly, because another node may relay the message.
    const reach = missing.length > 0 ? `cannot reach ${namesOf(missing)}` : 'reaches them all';
    const discounted =
      rolledBack.length > 0 ? `; rolled back and not counted: ${namesOf(rolledBack)}` : '';
    // The link to a hung peer stays open until its pings time out.
    const remedy = lacksMajority
      ? this.#remedy()
      : 'a majority is still connected, but may be hung; if not, it elects one soon';
    const cause = `${who}, and ${nodeId} ${reach}${discounted}`;
    const message = `${NO_LEADER} for shard ${group}: ${cause}; ${remedy}`;
    return { lacksMajority, hasLeader: places.some(({ leader }) => leader), message };
  }

  /**
   * The advice for a lost majority. It never names `cashe recover`, because a node cannot tell
   * lost peers from those that are restarting, as in a move to TLS. If this node's own address has
   * changed, the others have probably moved too.
   */
  #remedy(): string {
    if (this.#ports.hasMoved()) return `bring them back; ${NEW_ADDRESSES}`;
    const lost = 'if their disks are lost, see docs/operating/recovery.md';
    return `bring them back, with TLS on all nodes or on none; ${lost}; ${NEW_ADDRESSES}`;
  }
}

function namesOf(places: readonly ReplicaPlace[]): string {
  return places.map(({ nodeId }) => nodeId).join(', ');
}
