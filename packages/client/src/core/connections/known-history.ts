import type { ServerHello } from '@cashe/codec';

type History = Pick<ServerHello, 'clusterId' | 'groupCount' | 'recoveries'> & {
  readonly survivorUid?: string | undefined;
};

/**
 * The cluster that a client uses, and its latest recovery. `cashe recover` keeps the cluster id, so
 * that clients follow it, but the lost nodes may return with their earlier data.
 */
export class KnownHistory {
  /** Empty until it is configured or learned from a node. */
  clusterId: string;
  #groupCount = 0;
  #recoveries = 0;
  #survivorUid: string | undefined;

  constructor(clusterId: string) {
    this.clusterId = clusterId;
  }

  /** Returns how the node's history differs, unless it is the known one or a later recovery. */
  difference({ clusterId, groupCount, recoveries, survivorUid }: History): string | undefined {
    if (this.clusterId !== '' && clusterId !== this.clusterId) {
      return `belongs to cluster ${clusterId}, this client to ${this.clusterId}`;
    }
    // Nodes report the group count at bootstrap, which splits do not change, so all must agree.
    if (this.#groupCount !== 0 && groupCount !== this.#groupCount) {
      return `has ${groupCount} groups, not ${this.#groupCount}`;
    }
    // Releases before 0.12.0 report no count, and must stay usable during an upgrade.
    if (recoveries === undefined || recoveries > this.#recoveries) return undefined;
    if (recoveries < this.#recoveries) {
      return `has data of cluster ${clusterId} from before a recovery that this client has seen`;
    }
    if (!survivorUid || !this.#survivorUid || survivorUid === this.#survivorUid) return undefined;
    return (
      `belongs to cluster ${clusterId} as recovered on the node with uid ${survivorUid}, ` +
      `this client to its recovery on ${this.#survivorUid}`
    );
  }

  /** Learns from a node that has no `difference`. */
  adopt({ clusterId, groupCount, recoveries = 0, survivorUid }: History): void {
    this.clusterId = clusterId;
    this.#groupCount = groupCount;
    if (recoveries > this.#recoveries || survivorUid) this.#survivorUid = survivorUid;
    this.#recoveries = Math.max(this.#recoveries, recoveries);
  }
}
