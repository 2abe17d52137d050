/** Runs a real redis-server. TEST_REDIS_SERVER selects another release, or Valkey. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';

/** Resolves, once the server accepts connections, to a function that stops it. */
export async function startRedis(directory: string, options: object) {
  const all = { bind: '127.0.0.1', save: '', ...options };
  const args = Object.entries(all).flatMap(([name, value]) => [`--${name}`, String(value)]);
  const command = process.env['TEST_REDIS_SERVER'] ?? 'redis-server';
  const server = spawn(command, args, { cwd: directory });
  await new Promise((resolve, reject) => {
    let log = '';
    server.once('error', reject).once('close', () => reject(new Error(log)));
    server.stdout.on('data', (text) => {
      log += text;
      if (log.includes('Ready to accept connections')) resolve(undefined);
    });
  });
  return async () => {
    if (server.kill()) await once(server, 'close');
  };
}
