import type { ValueFormat } from '../api/values.js';
import type { Untyped } from '../compat/inference.js';
import { endpointsOf } from '../connect.js';
import { checkedOptions } from '../core/option-check.js';
import { connectOptionsOf, timeoutMsDefault } from '../options/connect-options.js';
import type { ConnectOptions } from '../options/options.js';
import { NodePool } from '../rpc/node-pool.js';
import { AddressOrder } from '../transport/address-order.js';
import { TlsSource } from '../transport/tls-source.js';
import { AdminClient } from './admin-client.js';
import { adminCallTable } from './call-options.js';
import { type Admin, createAdmin } from './gen/admin.js';
import type { AdminCallOptions } from './types.js';

export interface AdminConnection extends Admin {
  /** Resolves when a node has accepted a connection. Optional: other calls connect on demand. */
  ready(options?: AdminCallOptions): Promise<void>;
  /** Ends all calls and connections. */
  close(): void;
}

export interface EncodedBackup {
  /** Like `backup`, but yields each BackupResponse as protobuf bytes, which is much faster. */
  backupEncoded(...call: Parameters<Admin['backup']>): AsyncIterable<Uint8Array>;
}

/**
 * Like `connect(...).admin`, but without a key-value client: it opens no session, and contacts only
 * the given endpoints. Connections are opened by the first call.
 */
export async function connectAdmin(
  first?: string | URL | ConnectOptions<ValueFormat, Untyped>,
  second?: ConnectOptions<ValueFormat, Untyped>,
): Promise<AdminConnection & EncodedBackup> {
  const options = connectOptionsOf(first, second, process.env['CASHE_URL']);
  const tls = options.tls ? new TlsSource(options.tls) : undefined;
  await tls?.frame();
  const pool = new NodePool({
    endpoints: await endpointsOf(options),
    tls,
    order: new AddressOrder(),
    token: options.token,
    timeoutMs: options.timeoutMs ?? timeoutMsDefault,
    clusterId: options.clusterId,
    closeTimeoutMs: 0,
  });
  const client = new AdminClient(pool);
  return {
    ...createAdmin(async () => client),
    backupEncoded: (request, callOptions) =>
      client.stream('Backup', request, callOptions, true) as AsyncIterable<Uint8Array>,
    ready: async (callOptions = {}) => pool.ready(checkedOptions(callOptions, adminCallTable)),
    close: () => client.close(),
  };
}
