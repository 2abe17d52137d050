/** A real node, through its Redis port, its log and its store. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { startNode } from '@cashe/server';
import { RespConnection, type Subject } from './subject.js';

export async function openNode(shards = 1): Promise<Subject> {
  const home = mkdtempSync(join(tmpdir(), 'cashe-differential-'));
  const [port] = (await freePorts(1)) as [number];
  const anyPort = '127.0.0.1:0';
  const config = join(home, 'cashe.yaml');
  writeFileSync(config, `cluster:\n  groups: ${shards}\n`);
  const node = await startNode({
    dataDir: join(home, 'data'),
    listen: anyPort,
    raftListen: anyPort,
    redis: `127.0.0.1:${port}`,
    config,
  });
  await node.ready;
  const connection = await RespConnection.open(port);
  return {
    send: (commands) => connection.send(commands),
    async close() {
      await connection.close();
      await node.stop();
      rmSync(home, { recursive: true });
    },
  };
}
