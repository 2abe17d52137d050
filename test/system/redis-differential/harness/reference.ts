/** Runs the `redis-server` on the PATH as the reference. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { RespConnection, type Subject } from './subject.js';

export async function startReference(): Promise<Required<Subject>> {
  const [port] = (await freePorts(1)) as [number];
  const cwd = mkdtempSync(join(tmpdir(), 'cashe-redis-'));
  const options = ['--bind', '127.0.0.1', '--port', `${port}`, '--save', '', '--appendonly', 'no'];
  const child = spawn('redis-server', [...options, '--notify-keyspace-events', 'Eg$lshzt'], {
    cwd,
  });
  const closed = new Promise((resolve) => child.once('close', resolve));
  const stop = async () => {
    child.kill();
    await closed;
    rmSync(cwd, { recursive: true });
  };
  try {
    await once(child, 'spawn');
    let log = '';
    await new Promise<void>((resolve, reject) => {
      child.once('close', () => reject(new Error(`redis-server exited: ${log}`)));
      child.stdout.on('data', (text) => {
        log += text;
        if (log.includes('Ready to accept connections')) resolve();
      });
    });
    const version = /version=([\d.]+)/.exec(log)?.[1];
    if (!version?.startsWith('7.0.')) throw new Error(`redis-server must be 7.0, not ${version}`);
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
