import type { Socket } from 'node:net';

/** The connections of a port that have not sent a byte. A new one may displace the oldest. */
export class SilentConnections {
  /** In order of arrival, with the function that frees each one's place. */
  readonly #places = new Map<Socket, () => void>();

  /** Returns the function to call in place of `release` when the connection has closed. */
  add(socket: Socket, release: () => void): () => void {
    this.#places.set(socket, release);
    return () => {
      if (this.#places.delete(socket)) release();
    };
  }

  /** Frees the place at once. Returns false if every connection has sent something. */
  closeOldest(): boolean {
    for (const [socket, release] of this.#places) {
      if (socket.bytesRead > 0) continue;
      this.#places.delete(socket);
      socket.destroy();
      release();
      return true;
    }
    return false;
  }
}
