// The same sequences through the Redis port, the log and the store of a real node.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { startNode } from '@cashe/server';
import { hashes, lists, sets } from './families/collections.js';
import { keys } from './families/keys.js';
import { sortedSets } from './families/sorted-sets.js';
import { streamGroups } from './families/stream-groups.js';
import { streams } from './families/streams.js';
import { bits, counters, strings } from './families/strings.js';
import { compareWithRedis } from './harness/differential.js';
import { RespConnection, type Subject } from './harness/subject.js';

/** Few, because the writes wait for the disk. */
const SEEDS = 3;

async function openNode(): Promise<Subject> {
  const dataDir = mkdtempSync(join(tmpdir(), 'cashe-differential-'));
  const [port] = (await freePorts(1)) as [number];
  const anyPort = '127.0.0.1:0';
  const node = await startNode({
    dataDir,
    listen: anyPort,
    raftListen: anyPort,
    redis: `127.0.0.1:${port}`,
  });
  await node.ready;
  const connection = await RespConnection.open(port);
  return {
    send: (commands) => connection.send(commands),
    async close() {
      await connection.close();
      await node.stop();
      rmSync(dataDir, { recursive: true });
    },
  };
}

compareWithRedis(
  [strings, counters, bits, keys, hashes, sets, lists, sortedSets, streams, streamGroups],
  openNode,
  SEEDS,
);
