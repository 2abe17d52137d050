/**
 * Closes connections whose reset Node.js does not report. It notices a reset only when a read or
 * one of the program's writes fails, so it misses these cases:
 *
 * - The socket is paused or its input has ended, and the kernel has taken all its output.
 * - The reset fails the last write of the TLS handshake, such as the session tickets. Node.js
 *   drops that error, and no later write or `end` ever completes.
 */
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { isDisconnected } from '../node-internals/socket-handle.js';

const CHECK_MS = 1_000;

/** With TLS, pass the TLS socket after its handshake. A socket that is reading has no timer. */
export function watchForReset(socket: Socket): void {
  let isScheduled = false;
  const schedule = (): void => {
    if (!isScheduled) setTimeout(check, CHECK_MS).unref();
    isScheduled = true;
  };
  const check = (): void => {
    isScheduled = false;
    if (socket.destroyed) return;
    if (isDisconnected(socket)) socket.destroy();
    else if (socket.isPaused() || socket.readableEnded) schedule();
  };
  socket.on('pause', schedule).on('end', schedule);
  if (socket instanceof TLSSocket) schedule();
}
