/** The types that the generated services and their hand-written runtime share. */
import type { KVClient } from '@cashe/proto';
import type { Untyped } from '../compat/inference.js';
import type { ConnectOptions } from '../options/options.js';

/** Named through the stubs, because a project may have another version of grpc-js. */
export type ClientOptions = NonNullable<ConstructorParameters<typeof KVClient>[2]>;
type Interceptor = NonNullable<ClientOptions['interceptors']>[number];

type SharedOption = 'endpoints' | 'config' | 'tls' | 'token' | 'clusterId' | 'lazy' | Timeout;
type Timeout = 'timeoutMs' | 'connectTimeoutMs' | 'closeTimeoutMs';

export interface GrpcOptions extends Pick<ConnectOptions<'string', Untyped>, SharedOption> {
  /** grpc-js's channel options, such as `grpc.keepalive_time_ms`. They override the defaults. */
  readonly channelOptions?: ClientOptions | undefined;
  /** grpc-js's interceptors. They see each attempt, and the client's own `WatchTopology` calls. */
  readonly interceptors?: readonly (Interceptor | CallableFunction)[] | undefined;
}

export type MetadataValues = Readonly<
  Record<string, string | Buffer | readonly (string | Buffer)[] | undefined>
>;

export interface GrpcCallOptions {
  readonly signal?: AbortSignal | undefined;
  /**
   * The time for all attempts, or for a stream's first message, in ms. Default: the client's
   * `timeoutMs`, plus the request's `waitMs`.
   */
  readonly timeoutMs?: number | undefined;
  /** Names with their values, or a `Metadata` of any version of grpc-js. */
  readonly metadata?: MetadataValues | { toJSON(): MetadataValues } | undefined;
}

/** A message in which any field may be left out. */
export type GrpcRequest<T> = T extends Uint8Array | string | number | boolean | undefined
  ? T
  : T extends readonly (infer Item)[]
    ? readonly GrpcRequest<Item>[]
    : T extends { $case: infer Case; value: infer Value }
      ? { readonly $case: Case; readonly value: GrpcRequest<Value> }
      : { readonly [Name in keyof T]?: GrpcRequest<T[Name]> | undefined };
