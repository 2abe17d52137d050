// Web sessions that all server instances share and that expire 30 minutes after the last visit.
// Start a cluster with `npm start`, then `node examples/sessions.mjs`.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from '@cashe/client';

const cashe = await connect({
  endpoints: [process.env.CASHE_ENDPOINT ?? 'localhost:3000'],
  timeoutMs: 30_000,
});
const sessions = cashe.namespace('example:sessions', { ttlMs: 30 * 60_000 });

async function visit(cookie = '') {
  const id = /session=([\w-]+)/.exec(cookie)?.[1] ?? randomUUID();
  for (;;) {
    const entry = await sessions.getEntry(id);
    const visits = (entry?.value.visits ?? 0) + 1;
    // Retry if another instance has updated the session since the read.
    const { applied } = await sessions.set(id, { visits }, { ifRevision: entry?.revision ?? 0 });
    if (applied) return { id, visits };
  }
}

const server = createServer(async (request, response) => {
  try {
    const { id, visits } = await visit(request.headers.cookie);
    response.setHeader('set-cookie', `session=${id}; HttpOnly`);
    response.end(`visit ${visits}\n`);
  } catch (error) {
    response.writeHead(503).end(`${error.message}\n`);
  }
});
server.listen(0, '127.0.0.1');
await once(server, 'listening');

const url = `http://127.0.0.1:${server.address().port}/`;
let cookie = '';
for (let at = 0; at < 3; at += 1) {
  const response = await fetch(url, { headers: { cookie } });
  cookie = response.headers.get('set-cookie') ?? cookie;
  process.stdout.write(await response.text());
}
server.close();
server.closeAllConnections();
await cashe.close();
