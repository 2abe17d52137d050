/** A raw Session stream, for sending requests that the SDK never would. */
import {
  Code,
  codeToJSON,
  type KVClient,
  type SessionRequest,
  type SessionResponse,
} from '@cashe/proto';
import { type ClientDuplexStream, type Metadata, type StatusObject, status } from '@grpc/grpc-js';

type Request = NonNullable<SessionRequest['kind']>;

interface Reply {
  readonly code: string;
  /** The session id, in a response to an open request. */
  readonly session: number;
}

const remainingMs = 5_000;

export class SessionStream {
  readonly #stream: ClientDuplexStream<SessionRequest, SessionResponse>;
  readonly #waiting: Map<number, (response: Reply) => void> = new Map();
  #transmission = 0;
  #hasEnded = false;

  /** `onEnd` receives the name of the final gRPC status. */
  constructor(client: KVClient, metadata: Metadata, onEnd: (reason: string) => void) {
    this.#stream = client.session(metadata);
    this.#stream.on('data', (response: SessionResponse) => this.#receive(response));
    // Errors are handled by the 'status' listener, which fires however the stream ends.
    this.#stream.on('error', () => undefined);
    this.#stream.once('status', ({ code }: StatusObject) => {
      const reason = status[code] ?? String(code);
      this.#hasEnded = true;
      for (const response of this.#waiting.values()) response({ code: reason, session: 0 });
      this.#waiting.clear();
      onEnd(reason);
    });
    this.#send({
      $case: 'hello',
      value: { protocolVersions: [1], clusterId: '', clientName: '' },
    });
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  openSession(): Promise<Reply> {
    return this.#request((transmission) => ({
      $case: 'open',
      value: { transmission, group: 0, remainingMs },
    }));
  }

  /**
   * Sends a write batch without acknowledging earlier responses, so the cluster must keep all of
   * them cached.
   */
  write(session: number, sequence: number, ops: Buffer): Promise<Reply> {
    return this.#request((transmission) => ({
      $case: 'write',
      value: {
        transmission,
        group: 0,
        session,
        sequence,
        firstOutstanding: 1,
        remainingMs,
        ops,
        traceparent: '',
      },
    }));
  }

  #request(request: (transmission: number) => Request): Promise<Reply> {
    this.#transmission += 1;
    const transmission = this.#transmission;
    return new Promise((resolve) => {
      if (this.#hasEnded) {
        resolve({ code: 'ended', session: 0 });
        return;
      }
      this.#waiting.set(transmission, resolve);
      this.#send(request(transmission));
    });
  }

  #send(kind: Request): void {
    this.#stream.write({ kind });
  }

  #receive({ kind }: SessionResponse): void {
    if (kind?.$case !== 'write' && kind?.$case !== 'session') return;
    const { transmission, code } = kind.value;
    const session = kind.$case === 'session' ? kind.value.session : 0;
    const response = this.#waiting.get(transmission);
    this.#waiting.delete(transmission);
    response?.({ code: code === Code.OK ? 'OK' : codeToJSON(code), session });
  }
}
