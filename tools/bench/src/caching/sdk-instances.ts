/** The instances of the caching benchmark that use Cashe's SDK. */
import { connect, type NamespaceOptions } from '@cashe/client';
import { sdkOf } from '../common/checkout.js';
import { type Instance, ROW_TTL_MS, type Row } from './workload.js';

const timeoutMs = 60_000;

interface NamespaceUse extends NamespaceOptions<Row> {
  readonly isScoped?: boolean;
}

export async function withNamespace(
  endpoint: string,
  checkout: string | undefined,
  { isScoped, ...options }: NamespaceUse,
): Promise<Instance> {
  const cashe = await (await sdkOf(checkout)).connect({ endpoints: [endpoint], timeoutMs });
  const rows = cashe.namespace<Row>('rows', { ttlMs: ROW_TTL_MS, ...options });
  return {
    read: (key, load) => rows.getOrSet(key, load),
    invalidate: (key) => rows.delete(key),
    ...(isScoped && { wrap: (handle) => cashe.scope(handle) }),
    close: () => cashe.close(),
  };
}

export async function withCachedFunction(endpoint: string, lease: boolean): Promise<Instance> {
  const cashe = await connect({ endpoints: [endpoint], timeoutMs, appVersion: '1' });
  const read = cashe.cached('row', (_key: string, load?: () => Promise<Row>) => load!(), {
    ttlMs: ROW_TTL_MS,
    key: (key) => key,
    near: { lease },
  });
  return {
    read,
    invalidate: (key) => read.invalidate(key),
    ...(!lease && { wrap: (handle) => cashe.scope(handle) }),
    close: () => cashe.close(),
  };
}
