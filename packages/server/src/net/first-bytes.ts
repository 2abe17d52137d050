import type { Socket } from 'node:net';

/** A client's protocol, as detected from its first bytes. */
export type Protocol = 'tls' | 'http2' | 'other';

/**
 * Detects a connection's protocol without consuming its first bytes. Calls `done` once, with
 * undefined if the connection closed or sent nothing in time.
 */
export function detectProtocol(
  socket: Socket,
  timeoutMs: number,
  done: (protocol: Protocol | undefined) => void,
): void {
  const finish = (protocol: Protocol | undefined): void => {
    clearTimeout(timer);
    socket.off('readable', onReadable);
    socket.off('close', onClose);
    done(protocol);
  };
  const onReadable = (): void => {
    const bytes: Buffer | null = socket.read();
    if (bytes === null) return; // End of stream; 'close' follows.
    socket.unshift(bytes);
    finish(protocolOf(bytes));
  };
  const onClose = (): void => finish(undefined);
  const timer = setTimeout(onClose, timeoutMs);
  socket.on('readable', onReadable);
  socket.once('close', onClose);
}

/** Recognizes a TLS handshake record (RFC 8446, 5.1) and the HTTP/2 preface (RFC 9113, 3.4). */
function protocolOf(bytes: Buffer): Protocol {
  if (bytes[0] === 0x16) return 'tls';
  const begin = bytes.toString('latin1', 0, preface.length);
  return preface.startsWith(begin) ? 'http2' : 'other';
}

const preface = 'PRI * HTTP/2.0';
