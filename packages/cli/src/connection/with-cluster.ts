/** Keeps a connection open for the calls of a cluster command. */
import type { CallOptions } from './call-options.js';
import type { ClusterApi, OpenCluster } from './cluster-client.js';

export async function withCluster<T>(
  open: OpenCluster,
  options: CallOptions,
  run: (api: ClusterApi) => Promise<T>,
): Promise<T> {
  const api = open(options.endpoints, options);
  try {
    await api.ready();
    return await run(api);
  } finally {
    api.close();
  }
}
