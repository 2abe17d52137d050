import type { Origin } from '@cashe/codec';
import { Quotas } from '@cashe/host';

/** A part of the node's limit on open files, which the connections of some ports may use. */
export interface FileShare {
  readonly connectionsMax: number;
  /**
   * Returns the function that gives the file back, or undefined if the client may have no more. The
   * share may call `close` later, to make room for another connection.
   */
  take(origin: Origin, close: () => void): (() => void) | undefined;
}

/** Each client address gets a fair-share quota. */
export function fileShare(connectionsMax: number): FileShare {
  const quotas = new Quotas('connections', () => connectionsMax);
  return {
    connectionsMax,
    take: (origin) => (quotas.take(origin, 1) ? () => quotas.give(origin, 1) : undefined),
  };
}

/** A connection in the reserve. */
interface Reserved {
  /** Closes it, and gives its file back at once. */
  readonly displace: () => void;
  openCalls: number;
  hasCalled: boolean;
}

/**
 * Falls back on a reserve once a share is used up. The port decides what the reserve is for. In a
 * full reserve, a new connection displaces an idle one, so that leaked connections cannot hold it.
 */
export class ShareWithReserve implements FileShare {
  readonly connectionsMax: number;
  readonly #share: FileShare;
  readonly #reserve: FileShare;
  /** By remote address, least recently used first. */
  readonly #reserved = new Map<string, Reserved>();

  constructor(share: FileShare, reserve: FileShare) {
    this.connectionsMax = share.connectionsMax;
    this.#share = share;
    this.#reserve = reserve;
  }

  take(origin: Origin, close: () => void): (() => void) | undefined {
    const give = this.#share.take(origin, close) ?? this.#takeReserve(origin, close);
    if (give !== undefined) return give;
    this.#idlest()?.displace();
    return this.#takeReserve(origin, close);
  }

  isInReserve({ address }: Origin): boolean {
    return this.#reserved.size > 0 && this.#reserved.has(address);
  }

  /** Keeps a connection of the reserve from being displaced until the result is called. */
  beginCall({ address }: Origin): () => void {
    const connection = this.#reserved.get(address);
    if (connection === undefined) return () => undefined;
    connection.hasCalled = true;
    connection.openCalls += 1;
    return () => {
      connection.openCalls -= 1;
      if (this.#reserved.get(address) !== connection) return;
      this.#reserved.delete(address);
      this.#reserved.set(address, connection);
    };
  }

  /** Spares a command between two calls, but leaves new connections time for their first call. */
  #idlest(): Reserved | undefined {
    const idle = [...this.#reserved.values()].filter(({ openCalls }) => openCalls === 0);
    const unused = idle.filter(({ hasCalled }) => !hasCalled);
    return (2 * unused.length >= idle.length ? unused : idle)[0];
  }

  #takeReserve(origin: Origin, close: () => void): (() => void) | undefined {
    const give = this.#reserve.take(origin, close);
    if (give === undefined) return undefined;
    let isHeld = true;
    const release = (): void => {
      if (!isHeld) return;
      isHeld = false;
      if (this.#reserved.get(origin.address) === connection) this.#reserved.delete(origin.address);
      give();
    };
    const displace = (): void => {
      release();
      close();
    };
    const connection: Reserved = { displace, openCalls: 0, hasCalled: false };
    this.#reserved.set(origin.address, connection);
    return release;
  }
}
