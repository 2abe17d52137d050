// A quiet node returns the memory of flushed keys to the operating system.
import { ClusterProcess, nodeStatus, waitUntil } from '@cashe/bench';
import { expect, it } from '@jest/globals';
import { RespClient } from '../../packages/server/test/support/resp-client.js';

const MIB = 1024 * 1024;
const DATA_BYTES = 200 * MIB;

it('gives back more than half of what FLUSHALL deleted', async () => {
  const cluster = await ClusterProcess.start({
    size: 1,
    // V8 would otherwise start a GC by itself after about two minutes.
    execArgs: () => ['--no-memory-reducer'],
    args: ['--redisaddr=127.0.0.1:0', '--max-bytes=250MiB'],
  });
  const client = new RespClient(
    (await nodeStatus(cluster.node(0).clientAddress, 60_000)).redisAddress,
  );
  const rss = async () =>
    Number(/used_memory_rss:(\d+)/.exec(await client.call('INFO', 'memory'))[1]);
  try {
    for (let key = 0, bytes = 0; bytes < DATA_BYTES; key++) {
      const size = key % 4 === 0 ? 700_000 : 200_000;
      expect(await client.call('SETRANGE', key, size, 'x')).toBe(size + 1);
      bytes += size;
    }
    const full = await rss();
    await client.call('FLUSHALL');
    await waitUntil('the memory is returned', 120_000, async () =>
      (await rss()) < full - DATA_BYTES / 2 ? true : undefined,
    );
  } finally {
    client.close();
    await cluster.stop('kill');
  }
});
