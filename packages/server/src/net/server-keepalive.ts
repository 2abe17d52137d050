/**
 * Detects vanished clients. grpc-js's keepalive destroys a session whose ping Node.js has
 * cancelled, which Node.js does after a GOAWAY, so it would fail the calls that are finishing.
 */
import type { ServerHttp2Session } from 'node:http2';
import type { Socket } from 'node:net';

export interface KeepaliveTimes {
  readonly intervalMs: number;
  readonly timeoutMs: number;
}

/** Calls `onSilent` if nothing at all arrives in time after a ping. */
export function keepAlive(
  session: ServerHttp2Session,
  socket: Socket,
  { intervalMs, timeoutMs }: KeepaliveTimes,
  onSilent: () => void,
): void {
  let timer = setTimeout(ping, intervalMs).unref();
  session.once('close', () => clearTimeout(timer));

  function ping(): void {
    if (session.destroyed) return;
    const { bytesRead } = socket;
    // A closing session cannot ping, but a client acknowledges empty settings too. TCP keepalive
    // would not do: after a malformed frame, Node.js 20 no longer reads the socket or sees it end.
    if (!session.closed) session.ping(() => undefined);
    else if (!session.pendingSettingsAck) session.settings({});
    // If this process was stalled, the response is read only after the timers have run.
    timer = setTimeout(() => setImmediate(check, bytesRead), timeoutMs).unref();
  }

  function check(bytesBefore: number): void {
    if (session.destroyed) return;
    if (socket.bytesRead === bytesBefore) onSilent();
    else timer = setTimeout(ping, intervalMs).unref();
  }
}
