/** Sends arbitrary bytes on a fresh TCP or TLS connection. */
import type { Buffer } from 'node:buffer';
import { connect, type Socket } from 'node:net';
import { type SecureContextOptions, connect as tlsConnect } from 'node:tls';
import type { SeededRandom } from '@cashe/simulator';

/**
 * How the client ends the connection: half-close, destroy immediately, or wait and then destroy.
 */
type Leave = 'half' | 'abrupt' | 'linger';

export interface BytesInput {
  readonly kind: 'bytes';
  readonly parts: readonly Buffer[];
  readonly leave: Leave;
}

export interface BytesEnd {
  readonly closedBy: 'server' | 'client';
  /** The first bytes of the response. */
  readonly response: string;
  /** Whether a REST response or a Redis reply reported an internal error. */
  readonly isInternal: boolean;
}

/** An IP address is not a valid SNI name (RFC 6066). */
const servername = 'localhost';
const lingerMs = 60;
/** Time to wait after a half-close. The server usually closes its side immediately. */
const halfClosedMs = 250;
const responseCharactersMax = 400;
const internal: readonly string[] = ['"code":"INTERNAL"', '-ERR internal error'];

export function bytesInput(random: SeededRandom, parts: readonly Buffer[]): BytesInput {
  return { kind: 'bytes', parts, leave: random.pick(['half', 'half', 'abrupt', 'linger']) };
}

export function sendBytes(
  address: string,
  tls: SecureContextOptions | undefined,
  input: BytesInput,
): Promise<BytesEnd> {
  const { hostname, port } = new URL(`http://${address}`);
  const place = { host: hostname, port: Number(port) };
  return new Promise((resolve) => {
    let response = '';
    let isInternal = false;
    let closedBy: BytesEnd['closedBy'] = 'server';
    const socket =
      tls === undefined ? connect(place) : tlsConnect({ ...place, ...tls, servername });
    const leave = (): void => {
      closedBy = 'client';
      socket.destroy();
    };
    const timer = setTimeout(leave, input.leave === 'half' ? halfClosedMs : lingerMs);
    socket.once(tls === undefined ? 'connect' : 'secureConnect', () =>
      writeParts(socket, input, leave),
    );
    socket.on('data', (bytes: Buffer) => {
      if (response.length < responseCharactersMax) response += bytes.toString('latin1');
      isInternal ||= internal.some((text) => bytes.includes(text));
    });
    socket.on('error', () => undefined); // A 'close' event follows.
    socket.on('close', () => {
      clearTimeout(timer);
      resolve({ closedBy, response: response.slice(0, responseCharactersMax), isInternal });
    });
  });
}

/** Writes the parts one at a time, in separate packets where the OS allows. */
function writeParts(socket: Socket, { parts, leave }: BytesInput, abort: () => void): void {
  let index = 0;
  const next = (): void => {
    const part = parts[index];
    index += 1;
    if (part !== undefined) socket.write(part, () => setImmediate(next));
    else if (leave === 'half') socket.end();
    else if (leave === 'abrupt') abort();
  };
  socket.setNoDelay(true);
  next();
}
