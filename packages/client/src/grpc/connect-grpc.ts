import { endpointsOf } from '../connect.js';
import { checkedOptions, invalid } from '../core/option-check.js';
import { connectOptionsOf } from '../options/connect-options.js';
import { AddressOrder } from '../transport/address-order.js';
import { TlsSource } from '../transport/tls-source.js';
import { authorizationOf } from '../transport/token.js';
import type { GrpcServices } from './gen/services.js';
import { connectTable } from './options.js';
import type { ClientOptions, GrpcOptions } from './types.js';

export interface GrpcClient extends GrpcServices {
  /** Ends the streams, gives the other open calls `closeTimeoutMs`, and closes the connections. */
  readonly close: () => Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Connects to a cluster through any of its nodes, and returns the services of `cashe.v1`. Each call
 * goes to the leader of its key's shard, and is retried until its deadline. A write applies once.
 *
 * The cluster is given as for `connect`: by a URL such as `cashe://host1:3000,host2:3000`, by
 * `endpoints` or by `config`. The default is `CASHE_URL`, and without that `localhost:3000`.
 */
export function connectGrpc(options?: GrpcOptions): Promise<GrpcClient>;
export function connectGrpc(
  url: string | URL | undefined,
  options?: GrpcOptions,
): Promise<GrpcClient>;
export async function connectGrpc(
  first?: string | URL | GrpcOptions,
  second?: GrpcOptions,
): Promise<GrpcClient> {
  const isUrl = first === undefined || typeof first === 'string' || first instanceof URL;
  const given = checkedOptions((isUrl ? second : first) ?? {}, connectTable);
  const { channelOptions, interceptors = [], ...shared } = given;
  const options = connectOptionsOf(isUrl ? first : undefined, shared, process.env['CASHE_URL']);
  const endpoints = await endpointsOf(options);
  const tls = options.tls ? new TlsSource(options.tls) : undefined;
  // Fails early if the TLS files are unreadable or invalid.
  await tls?.frame();
  const all = [...(channelOptions?.interceptors ?? []), ...interceptors];
  const settings = {
    tls,
    authorization: authorizationOf(options.token),
    order: new AddressOrder(),
    clientOptions: { ...channelOptions, interceptors: all } as ClientOptions,
  };
  const { Client } = await import('./client.js').catch(explainMissingStubs);
  const client = new Client(endpoints, settings, options);
  if (!options.lazy) await client.ready();
  const close = (): Promise<void> => client.close();
  return { ...(client.services() as GrpcServices), close, [Symbol.asyncDispose]: close };
}

/** The stubs bring grpc-js, which the SDK does not need, so they are an optional dependency. */
function explainMissingStubs(error: NodeJS.ErrnoException): never {
  if (!error.code?.endsWith('MODULE_NOT_FOUND') || !error.message.includes("'@cashe/proto'")) {
    throw error;
  }
  throw invalid(
    '@cashe/client/grpc needs the package @cashe/proto: install cashe-proto-*.tgz from the ' +
      'folder that `npm run pack` has written, beside the tarball of @cashe/client',
  );
}
