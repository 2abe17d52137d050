/** Reads from a socket's native handle what the socket itself does not show. */
import { Socket } from 'node:net';
import { constants } from 'node:os';

interface TcpHandle {
  readonly fd?: number;
  /** Returns 0 or an error number. */
  getpeername?(address: object): number;
  close?(): void;
}

const handleOf = (socket: Socket): TcpHandle | null | undefined => Reflect.get(socket, '_handle');

/**
 * Asks the kernel, because `remoteAddress` is cached. A client that has closed only its own side is
 * still connected, and so is every client if the handle is not accessible. The next read or write
 * then detects a reset.
 */
export function isDisconnected(socket: Socket): boolean {
  const status = handleOf(socket)?.getpeername?.({}) ?? 0;
  // macOS reports a reset connection as EINVAL.
  return status === -constants.errno.ENOTCONN || status === -constants.errno.EINVAL;
}

export function canPostSockets(): boolean {
  const symbols = Object.getOwnPropertySymbols(Socket.prototype);
  return symbols.some(({ description }) => description === 'messaging_transfer_symbol');
}

/** Calls `post`, which transfers the socket. If that fails, closes the socket and returns false. */
export function postSocket(socket: Socket, post: () => void): boolean {
  const handle = handleOf(socket);
  try {
    post();
    if ((handle?.fd ?? -1) < 0) return true;
  } catch {
    socket.destroy();
  }
  // Without a free descriptor for the copy, Node.js drops the message and leaves the handle open.
  handle?.close?.();
  return false;
}
