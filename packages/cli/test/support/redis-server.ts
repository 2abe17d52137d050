/** Runs a real redis-server. TEST_REDIS_SERVER selects another release, or Valkey. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { delimiter, join } from 'node:path';

/** Finds Redis 8 on the PATH, also after the older release that a distribution has installed. */
export const redis8 = (): string => serverOf('redis-server', 'Redis server v=8.');
export const valkey9 = (): string => serverOf('valkey-server', 'Valkey server v=9.');

function serverOf(program: string, version: string): string {
  const found = (process.env['PATH'] ?? '')
    .split(delimiter)
    .map((directory) => join(directory, program))
    .find((path) => `${spawnSync(path, ['--version']).stdout}`.startsWith(version));
  if (found === undefined) throw new Error(`no ${program} on the PATH reports ${version}`);
  return found;
}

/** Resolves, once the server accepts connections, to a function that stops it. */
export async function startRedis(
  directory: string,
  options: object,
  command = process.env['TEST_REDIS_SERVER'] ?? 'redis-server',
) {
  const all = { bind: '127.0.0.1', save: '', ...options };
  const args = Object.entries(all).flatMap(([name, value]) => [`--${name}`, String(value)]);
  const server = spawn(command, args, { cwd: directory });
  await new Promise((resolve, reject) => {
    let log = '';
    server.once('error', reject).once('close', () => reject(new Error(log)));
    server.stdout.on('data', (text) => {
      log += text;
      if (log.includes('Ready to accept connections')) resolve(undefined);
    });
  });
  return async (signal = 'SIGTERM') => {
    if (server.kill(signal)) await once(server, 'close');
  };
}
