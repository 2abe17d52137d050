import { once } from 'node:events';
import { createServer } from 'node:http';

/** Serves HTTP on a free loopback port. */
export async function serve(handler) {
  const server = createServer(handler);
  // On a busy machine, a request could otherwise race with the closing of an idle connection.
  server.keepAliveTimeout = 0;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { server, origin: `http://127.0.0.1:${server.address().port}` };
}
