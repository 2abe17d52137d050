/** A gRPC port with TLS for tests, and clients with various credentials. */
import {
  type ChannelCredentials,
  Client,
  credentials,
  type handleBidiStreamingCall,
  type handleUnaryCall,
  Metadata,
  Server,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { connectionOrigins } from '../../src/net/connection-origins.js';
import { connectionOf } from '../../src/net/grpc-js/call-stream.js';
import { listenOnThreads } from '../../src/net/grpc-threads/listen.js';
import { type ConnectionLimits, defaultConnectionLimits } from '../../src/net/limits.js';
import { type ListeningPort, type ListenOptions, listen } from '../../src/net/listener.js';
import type { Rejection } from '../../src/net/rejections.js';
import type { ClientAuth } from '../../src/net/tls-acceptor.js';
import type { TlsMaterial } from '../../src/net/tls-material.js';
import type { TestCa, TestPair } from '../support/certificates.js';
import { testThreads } from '../support/test-threads.js';

const same = (bytes: Buffer): Buffer => bytes;
const codec = {
  requestSerialize: same,
  requestDeserialize: same,
  responseSerialize: same,
  responseDeserialize: same,
};
const connectionOptions = { 'grpc.enable_channelz': 0 };
const path = '/test/Who';
const service = {
  who: { path, requestStream: false, responseStream: false, ...codec },
  talk: { path: '/test/Talk', requestStream: true, responseStream: true, ...codec },
};

interface PortOptions {
  readonly material?: TlsMaterial | undefined;
  readonly clientAuth?: ClientAuth;
  readonly limits?: Partial<ConnectionLimits>;
}

/** Has a unary and a streaming method, both of which return the connection's principal. */
export class TestPort {
  readonly rejections: Rejection[] = [];
  /** Number of connections that reached their maximum age. */
  aged = 0;
  readonly #server = new Server(connectionOptions);
  readonly #clients: Client[] = [];
  #listener: ListeningPort | undefined;

  static async open({ material, clientAuth = 'none', limits }: PortOptions): Promise<TestPort> {
    const port = new TestPort();
    const who: handleUnaryCall<Buffer, Buffer> = (call, callback) => {
      const session = connectionOf(call) ?? {};
      callback(null, Buffer.from(connectionOrigins()(session).principal));
    };
    const talk: handleBidiStreamingCall<Buffer, Buffer> = (call) => {
      call.on('data', (message) => call.write(message));
      // Ignore the error that is emitted when the connection closes.
      call.on('error', () => undefined);
    };
    port.#server.addService(service, { who, talk });
    const options: ListenOptions = {
      server: port.#server,
      tls: material && { material, clientAuth },
      limits: { ...defaultConnectionLimits, ...limits },
      addresses: [{ host: '127.0.0.1', port: 0 }],
      windowBytes: 65_535,
      onRefused: () => undefined,
      onRejected: (rejection) => port.rejections.push(rejection),
      onAged: () => {
        port.aged += 1;
      },
    };
    port.#listener = await (testThreads === undefined
      ? listen(options)
      : listenOnThreads(testThreads, { ...options, connectionOptions }));
    return port;
  }

  get port(): number {
    return this.#listener?.port ?? 0;
  }

  get connectionCount(): number {
    return this.#listener?.connectionCount ?? 0;
  }

  /** The reasons of the rejections so far. */
  reasons(): string[] {
    return this.rejections.map(({ reason }) => reason);
  }

  /** A client with its own connection. */
  client(creds: ChannelCredentials): Client {
    const client = new Client(`localhost:${this.port}`, creds, {
      'grpc.use_local_subchannel_pool': 1,
    });
    this.#clients.push(client);
    return client;
  }

  /** Makes a call; returns the principal, or the error's code and details. */
  send(creds: ChannelCredentials): Promise<string> {
    return who(this.client(creds));
  }

  close(): void {
    for (const client of this.#clients) client.close();
    this.#listener?.close();
    this.#server.forceShutdown();
    this.#listener?.destroy();
  }
}

export function who(client: Client): Promise<string> {
  const options = { deadline: Date.now() + 5_000 };
  return new Promise((resolve) => {
    const done = (error: ServiceError | null, response?: Buffer): void => {
      if (error === null) resolve(String(response));
      else resolve(`${status[error.code]} ${error.details}`);
    };
    client.makeUnaryRequest(path, same, same, Buffer.of(), new Metadata(), options, done);
  });
}

export const plain = (): ChannelCredentials => credentials.createInsecure();

/** Credentials that trust the CA and present `pair`, if given. */
export function tls(ca: TestCa, pair?: TestPair): ChannelCredentials {
  const [key, cert] = pair === undefined ? [] : [Buffer.from(pair.key), Buffer.from(pair.cert)];
  return credentials.createSsl(Buffer.from(ca.cert), key, cert);
}
