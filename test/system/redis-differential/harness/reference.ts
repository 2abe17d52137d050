/** Runs Redis 8 as the reference. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { redis8, startRedis } from '../../../../packages/cli/test/support/redis-server.js';
import { RespConnection, type Subject } from './subject.js';

export async function startReference(): Promise<Required<Subject>> {
  const [port] = (await freePorts(1)) as [number];
  const cwd = mkdtempSync(join(tmpdir(), 'cashe-redis-'));
  let stopRedis: (() => Promise<void>) | undefined;
  const stop = async () => {
    await stopRedis?.();
    rmSync(cwd, { recursive: true });
  };
  try {
    stopRedis = await startRedis(cwd, { port, 'notify-keyspace-events': 'Eg$lshztn' }, redis8());
    const [main, subscriber] = [await RespConnection.open(port), await RespConnection.open(port)];
    await subscriber.send([['PSUBSCRIBE', '__keyevent@*']]);
    return {
      send: (commands) => main.send(commands),
      takeEvents: () => subscriber.receivedEvents(),
      async close() {
        await Promise.all([main.close(), subscriber.close()]);
        await stop();
      },
    };
  } catch (error) {
    await stop();
    throw error;
  }
}
