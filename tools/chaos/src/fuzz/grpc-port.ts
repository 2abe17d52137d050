/** Sends calls to one gRPC port over a shared connection, reconnecting when it is lost. */
import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from 'node:http2';
import type { SecureContextOptions } from 'node:tls';
import type { CallInput } from './grpc-call.js';

export interface GrpcStatus {
  readonly kind: 'status';
  readonly code: number;
  readonly message: string;
  /** Cashe's own error code. Absent if the gRPC library rejected the call. */
  readonly casheCode: string | undefined;
}

/** How a call ended, from the client's view. */
export type CallEnd =
  | GrpcStatus
  | { readonly kind: 'http'; readonly status: number }
  | { readonly kind: 'reset'; readonly code: number }
  /** `closed`: the connection was lost. `left`: the client cancelled as planned. */
  | { readonly kind: 'closed' | 'left' }
  /** The server should have sent a status but did not in time. */
  | { readonly kind: 'silent' }
  /** Node's HTTP/2 client refused to send the request. */
  | { readonly kind: 'unsent' };

/**
 * How long to wait for a status. Longer than the deadline of any unmutated request, with slack for
 * a busy machine.
 */
const responseMsMax = 30_000;
/** Delay before cancelling a call that would never end by itself. */
const leaveMs = 60;
/** Maximum wait for the stream to close after cancelling. */
const goneMs = 5_000;

/**
 * Memory limit of the HTTP/2 session, in MB. Node's client silently drops responses while it has
 * more than this queued for sending, and a mutated message can reach 140 MB.
 */
const maxSessionMemory = 1_000;

/** An IP address is not a valid SNI name (RFC 6066). */
const servername = 'localhost';

export class GrpcPort {
  readonly #address: string;
  readonly #tls: SecureContextOptions | undefined;
  #session: ClientHttp2Session | undefined;

  constructor(address: string, tls: SecureContextOptions | undefined) {
    this.#address = address;
    this.#tls = tls;
  }

  send(input: CallInput): Promise<CallEnd> {
    const session = this.#connected();
    let stream: ClientHttp2Stream;
    try {
      const headers = { ...input.headers, ':path': input.path };
      stream = session.request(headers, { endStream: false });
    } catch {
      return Promise.resolve({ kind: 'unsent' });
    }
    return settled(stream, input);
  }

  close(): void {
    this.#session?.destroy();
    this.#session = undefined;
  }

  #connected(): ClientHttp2Session {
    const present = this.#session;
    if (present !== undefined && !present.closed && !present.destroyed) return present;
    const scheme = this.#tls === undefined ? 'http' : 'https';
    const options = { ...this.#tls, servername, maxSessionMemory };
    const session = connect(`${scheme}://${this.#address}`, options);
    session.on('error', () => undefined); // The error is handled when the session's streams close.
    session.on('goaway', () => session.close());
    this.#session = session;
    return session;
  }
}

function settled(stream: ClientHttp2Stream, input: CallInput): Promise<CallEnd> {
  return new Promise((resolve) => {
    let end: CallEnd | undefined;
    // Cancels the call. Resolves after a timeout at the latest, because Node's client may not emit
    // 'close' if the connection ends at the same time.
    const leave = (): void => {
      if (isLost(stream)) end ??= { kind: 'closed' };
      end ??= input.owesStatus ? { kind: 'silent' } : { kind: 'left' };
      stream.close(constants.NGHTTP2_CANCEL);
      setTimeout(resolve, goneMs, end);
    };
    const timer = setTimeout(leave, input.owesStatus ? responseMsMax : leaveMs);
    stream.on('response', (headers) => {
      if (headers[':status'] === 200) end ??= statusOf(headers);
      else end ??= { kind: 'http', status: headers[':status'] ?? 0 };
    });
    stream.on('trailers', (headers) => {
      end ??= statusOf(headers);
    });
    stream.on('error', () => undefined); // A 'close' event follows.
    stream.on('close', () => {
      clearTimeout(timer);
      resolve(end ?? endOfClosed(stream));
    });
    stream.resume();
    if (input.ends) stream.end(input.body);
    else stream.write(input.body);
  });
}

function statusOf(headers: Readonly<Record<string, unknown>>): CallEnd | undefined {
  const code = headers['grpc-status'];
  if (typeof code !== 'string') return undefined;
  const message = String(headers['grpc-message'] ?? '');
  const casheCode = headers['cashe-code'];
  return {
    kind: 'status',
    code: Number(code),
    message,
    casheCode: typeof casheCode === 'string' ? casheCode : undefined,
  };
}

function endOfClosed(stream: ClientHttp2Stream): CallEnd {
  const { rstCode } = stream;
  if (isLost(stream) || rstCode === undefined) return { kind: 'closed' };
  return { kind: 'reset', code: rstCode };
}

function isLost({ session }: ClientHttp2Stream): boolean {
  return session === undefined || session.destroyed;
}
