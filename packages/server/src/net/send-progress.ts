import type { RpcStream } from './rpc-stream.js';

const LARGE_BYTES = 256 * 1024;
/** More than the responses to pings add up to. */
const PROGRESS_BYTES = 32 * 1024;

/**
 * Tells a client that slowly reads a large message from one that has stopped. The stream counts a
 * message as unsent until its last byte is sent, so only the socket shows the progress.
 */
export class SendProgress {
  #sentBytes = 0;

  /** Whether a large message is being sent, and has advanced since this last returned true. */
  hasAdvanced(stream: RpcStream): boolean {
    const socket = stream.writableLength > LARGE_BYTES ? stream.session?.socket : undefined;
    if (socket === undefined || socket.bytesWritten - this.#sentBytes < PROGRESS_BYTES)
      return false;
    this.#sentBytes = socket.bytesWritten;
    return true;
  }
}
