/** Calls on one gRPC port, many on one connection; a lost connection is opened again. */
import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from 'node:http2';
import type { SecureContextOptions } from 'node:tls';
import type { CallInput } from './grpc-call.js';

export interface GrpcStatus {
  readonly kind: 'status';
  readonly code: number;
  readonly message: string;
  /** What only the node's own code adds (R29); absent when gRPC itself refused the call. */
  readonly casheCode: string | undefined;
}

/** How a call ended, as its client saw it. */
export type CallEnd =
  | GrpcStatus
  | { readonly kind: 'http'; readonly status: number }
  | { readonly kind: 'reset'; readonly code: number }
  /** The connection was lost, or the client left as it wanted to. */
  | { readonly kind: 'closed' | 'left' }
  /** The server owed a status and sent none in time. */
  | { readonly kind: 'silent' }
  /** Node's own client would not send it. */
  | { readonly kind: 'unsent' };

/** The longest a deadline of the seeds lets a call take, and what a busy machine adds. */
const responseMsMax = 30_000;
/** Calls that would go on for ever, or whose request never ends. */
const leaveMs = 60;
/** From there to the end of the stream, at most. */
const goneMs = 5_000;

/**
 * In MB. Node's client refuses the answer to a request while it has more than this to send, and
 * tells nobody of it; a message that was doubled often enough has 140.
 */
const maxSessionMemory = 1_000;

/** An address is no server name (RFC 6066). */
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
    session.on('error', () => undefined); // Its streams end, which is what counts.
    session.on('goaway', () => session.close());
    this.#session = session;
    return session;
  }
}

function settled(stream: ClientHttp2Stream, input: CallInput): Promise<CallEnd> {
  return new Promise((resolve) => {
    let end: CallEnd | undefined;
    // Node's client does not always tell of the end of a stream whose connection ends as well.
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
    stream.on('error', () => undefined); // 'close' follows.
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
