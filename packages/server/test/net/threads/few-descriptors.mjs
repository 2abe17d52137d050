// Connects to a threaded port while the process can accept a socket, but not duplicate it.
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { connect } from 'node:net';
import { defaultConnectionLimits } from '../../../dist/net/limits.js';
import { bindAll } from '../../../dist/net/listener.js';
import { IoPool } from '../../../dist/net/threads/pool.js';

const pool = new IoPool({ count: 1, log: console });
const threaded = await pool.open({
  module: new URL(
    'data:text/javascript,export const serve = () => ({ accept: (s) => s.destroy() })',
  ),
  options: () => undefined,
  limits: defaultConnectionLimits,
  attach: () => ({ onExit: () => undefined }),
});
const addresses = [{ host: '127.0.0.1', port: 0 }];
const { port, sockets } = await bindAll(
  { addresses, connectionsMax: 9, onRefused: () => undefined },
  threaded,
);
const held = [];
try {
  for (;;) held.push(openSync('/dev/null'));
} catch {
  for (const fd of held.splice(-2)) closeSync(fd);
}
// A move succeeds after all if the main thread closes its copy before the other receives one.
for (let attempt = 0; attempt < 20; attempt++) {
  await once(connect(port, '127.0.0.1').resume(), 'close');
  while (threaded.connectionCount > 0) await new Promise(setImmediate);
}
for (const fd of held) closeSync(fd);
sockets[0].close();
await pool.close();
