/** TLS of the client commands: from certificates to a gRPC channel. */
import { isIP } from 'node:net';
import { checkServerIdentity } from 'node:tls';
import { endingWithChannel } from '@cashe/server/operator';
import { type ChannelCredentials, type ClientOptions, credentials } from '@grpc/grpc-js';
import { type CallTls, contextOf } from './call-tls.js';

/** Credentials and options of a channel to the endpoint. */
export function channelTls(
  endpoint: string,
  tls: CallTls | undefined,
): { readonly credentials: ChannelCredentials; readonly options: ClientOptions } {
  if (tls === undefined) {
    return { credentials: endingWithChannel(credentials.createInsecure()), options: {} };
  }
  const host = endpoint.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
  const secure = credentials.createFromSecureContext(contextOf(tls), {
    checkServerIdentity: (_name, certificate) => checkServerIdentity(host, certificate),
  });
  // An address is no server name (RFC 6066, 3), and grpc-js would send it as one.
  const options = isIP(host) === 0 ? {} : { 'grpc.ssl_target_name_override': 'cashe' };
  return { credentials: endingWithChannel(secure), options };
}
