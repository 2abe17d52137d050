import { type Logger, noAudit } from '@cashe/host';
import { ClusterClient, HealthClient, KVClient } from '@cashe/proto';
import {
  type Client,
  type ClientReadableStream,
  credentials,
  type Metadata,
  type ServiceError,
} from '@grpc/grpc-js';
import { defaultGrpcLimits, type GrpcLimits } from '../../src/config/grpc-limits.js';
import { GrpcServer } from '../../src/frontends/grpc/grpc-server.js';
import { NodeConfiguration } from '../../src/frontends/grpc/node-configuration.js';
import { Authenticator } from '../../src/frontends/shared/authenticate.js';
import { createDispatcher, type Dispatcher } from '../../src/frontends/shared/dispatcher.js';
import type { IoPool } from '../../src/net/threads/pool.js';
import { FakeCalls } from './fake-calls.js';
import { LocalChannels } from './local-channels.js';
import { testThreads } from './test-threads.js';

export interface LogLine {
  readonly level: string;
  readonly message: string;
}

export function recordingLog(lines: LogLine[]): Logger {
  const at = (level: string) => (message: string) => void lines.push({ level, message });
  return { error: at('error'), warn: at('warn'), info: at('info'), debug: at('debug') };
}

/** An authenticator that uses the fake host's access policy. */
function authenticatorOf(calls: FakeCalls): Authenticator {
  return new Authenticator({ policy: () => calls.access(), tlsOn: false, audit: noAudit });
}

export function grpcServerOf(
  calls: FakeCalls,
  log: Logger,
  limits: Partial<GrpcLimits> = {},
  io: IoPool | undefined = testThreads,
): {
  readonly server: GrpcServer;
  readonly dispatcher: Dispatcher;
  readonly channels: LocalChannels;
} {
  const configuration = new NodeConfiguration(
    { ...defaultGrpcLimits, ...limits },
    { level: 'info', set: undefined },
  );
  const authenticator = authenticatorOf(calls);
  const dispatcher = createDispatcher({ calls, limits: configuration.limits, authenticator });
  const channels = new LocalChannels(dispatcher);
  const options = { dispatcher, subscriptions: channels, configuration, log, version: '1.2.3' };
  return { server: new GrpcServer({ ...options, io }), dispatcher, channels };
}

/** A gRPC server on a free port, backed by a fake host, with clients. `close` stops all of them. */
export class ApiFixture {
  readonly calls: FakeCalls;
  readonly server: GrpcServer;
  readonly dispatcher: Dispatcher;
  readonly channels: LocalChannels;
  readonly lines: LogLine[] = [];
  port = 0;
  readonly #clients: Client[] = [];

  private constructor(limits: Partial<GrpcLimits>, io: IoPool | undefined) {
    this.calls = new FakeCalls();
    const made = grpcServerOf(this.calls, recordingLog(this.lines), limits, io);
    this.server = made.server;
    this.dispatcher = made.dispatcher;
    this.channels = made.channels;
  }

  static async start(limits: Partial<GrpcLimits> = {}, io?: IoPool): Promise<ApiFixture> {
    const fixture = new ApiFixture(limits, io);
    fixture.port = await fixture.server.bind([{ host: '127.0.0.1', port: 0 }]);
    return fixture;
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  track<T extends Client>(client: T): T {
    this.#clients.push(client);
    return client;
  }

  kv(): KVClient {
    return this.track(new KVClient(this.address, credentials.createInsecure()));
  }

  cluster(): ClusterClient {
    return this.track(new ClusterClient(this.address, credentials.createInsecure()));
  }

  health(): HealthClient {
    return this.track(new HealthClient(this.address, credentials.createInsecure()));
  }

  close(): void {
    for (const client of this.#clients) client.close();
    this.calls.release();
    this.channels.close();
    this.server.forceClose();
  }
}

type Callback<Response> = (error: ServiceError | null, response: Response) => void;

/** Wraps a unary call in a promise. */
export function responseOf<Response>(
  run: (callback: Callback<Response>) => void,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    run((error, response) => (error === null ? resolve(response) : reject(error)));
  });
}

/** Resolves with the error of a unary call that is expected to fail. */
export function failure<Response>(
  run: (callback: Callback<Response>) => void,
): Promise<ServiceError> {
  return new Promise((resolve, reject) => {
    run((error) => (error === null ? reject(new Error('the call succeeded')) : resolve(error)));
  });
}

export function trailer(metadata: Metadata, name: string): string {
  return String(metadata.get(name)[0] ?? '');
}

/** Reads a stream's messages one at a time. */
export class Messages<T> {
  readonly #waiting: ((message: T) => void)[] = [];
  readonly #arrived: T[] = [];
  readonly #failed: Promise<ServiceError>;

  constructor(stream: Pick<ClientReadableStream<T>, 'on'>) {
    this.#failed = new Promise((resolve) => stream.on('error', resolve));
    stream.on('data', (message: T) => {
      const next = this.#waiting.shift();
      if (next === undefined) this.#arrived.push(message);
      else next(message);
    });
  }

  next(): Promise<T> {
    const message = this.#arrived.shift();
    if (message !== undefined) return Promise.resolve(message);
    return new Promise((resolve, reject) => {
      this.#waiting.push(resolve);
      this.#failed.then(reject, reject);
    });
  }

  /** Resolves with the error that ends the stream. */
  failure(): Promise<ServiceError> {
    return this.#failed;
  }

  get arrivedCount(): number {
    return this.#arrived.length;
  }
}

export { until } from './until.js';
