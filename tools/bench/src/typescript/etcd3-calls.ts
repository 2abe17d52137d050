/** The jobs through etcd's npm client. */
import { requirePeer } from '../caching/peers.js';
import { type Calls, LOCK_TTL_MS } from './calls.js';

export async function etcd3Calls(leader: string): Promise<Calls> {
  const etcd = new (requirePeer('etcd3').Etcd3)({ hosts: leader });
  const lease: string = await etcd.lease(LOCK_TTL_MS / 1_000).grant();
  return {
    set: (key, value) => etcd.put(key).value(value).exec(),
    get: (key) => etcd.get(key).buffer(),
    scan: async (prefix) => Object.values(await etcd.getAll().prefix(prefix).buffers()),
    // The client's own lock grants a lease each time, which would be a third write.
    lock: async (key) => {
      const claim = etcd.put(key).lease(lease);
      const { succeeded } = await etcd.if(key, 'Create', '==', 0).then(claim).commit();
      if (!succeeded) throw new Error(`${key} is still locked`);
      return () => etcd.delete().key(key).exec();
    },
    watch: async (prefix, onSet) => {
      const watcher = await etcd.watch().prefix(prefix).create();
      watcher.on('put', ({ key }: { key: Buffer }) => onSet(key.toString()));
      return () => watcher.cancel();
    },
  };
}
