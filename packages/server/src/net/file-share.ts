import type { Origin } from '@cashe/codec';
import { Quotas } from '@cashe/host';

/** A part of the node's limit on open files, which the connections of some ports may use. */
export interface FileShare {
  readonly connectionsMax: number;
  /** Returns the function that gives the file back, or undefined if the client may have no more. */
  take(origin: Origin): (() => void) | undefined;
}

/** Each client address gets a fair-share quota. */
export function fileShare(connectionsMax: number): FileShare {
  const quotas = new Quotas('connections', () => connectionsMax);
  return {
    connectionsMax,
    take: (origin) => (quotas.take(origin, 1) ? () => quotas.give(origin, 1) : undefined),
  };
}

/** Falls back on a reserve once a share is used up. The port decides what the reserve is for. */
export class ShareWithReserve implements FileShare {
  readonly connectionsMax: number;
  readonly #share: FileShare;
  readonly #reserve: FileShare;
  /** The remote addresses of the connections in the reserve. */
  readonly #reserved = new Set<string>();

  constructor(share: FileShare, reserve: FileShare) {
    this.connectionsMax = share.connectionsMax;
    this.#share = share;
    this.#reserve = reserve;
  }

  take(origin: Origin): (() => void) | undefined {
    return this.#share.take(origin) ?? this.#takeReserve(origin);
  }

  isInReserve({ address }: Origin): boolean {
    return this.#reserved.size > 0 && this.#reserved.has(address);
  }

  #takeReserve(origin: Origin): (() => void) | undefined {
    const give = this.#reserve.take(origin);
    if (give === undefined) return undefined;
    this.#reserved.add(origin.address);
    return () => {
      this.#reserved.delete(origin.address);
      give();
    };
  }
}
