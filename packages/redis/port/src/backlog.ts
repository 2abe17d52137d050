/**
 * The commands that waited in a connection while the node hung, read or not. A client that has left
 * has probably sent them to another node, and newer ones too, so they must not run. The end of the
 * connection lies behind all of its input, so the node reads on before it runs any.
 */
import type { Hang } from '@cashe/frontend';

/** A smaller backlog has not filled the receive buffer, so nothing is queued behind it. */
const SMALL_BYTES = 32 * 1024;
/** More than the socket buffers of a client and a proxy hold, so the client is still sending. */
export const BUFFERED_BYTES_MAX: number = 16 * 1024 * 1024;
/** A larger backlog gets this many polls to arrive, not counting the waits for memory. */
const READING_POLLS: Readonly<Record<Hang, number>> = { short: 3, long: 20 };
const POLLS_MAX = 200;

interface BackloggedInput {
  unparsedBytes(): number;
  hasEnded(): boolean;
  isPaused(): boolean;
  poll(): Promise<void>;
}

export class Backlog {
  /** How much unparsed input the connection may hold meanwhile. */
  readonly bytesMax: number;
  readonly #input: BackloggedInput;

  constructor(input: BackloggedInput) {
    this.#input = input;
    this.bytesMax = input.unparsedBytes() + BUFFERED_BYTES_MAX;
  }

  /** False if the client has left, or if the node lacks the memory to find out. */
  async isAwaited(hang: Hang): Promise<boolean> {
    const input = this.#input;
    for (let polls = 0, reading = 0; polls < POLLS_MAX; polls++) {
      await input.poll();
      if (input.hasEnded()) return false;
      if (input.unparsedBytes() > this.bytesMax) return true;
      if (input.isPaused()) continue;
      if (input.unparsedBytes() < SMALL_BYTES || ++reading === READING_POLLS[hang]) return true;
    }
    return false;
  }
}
