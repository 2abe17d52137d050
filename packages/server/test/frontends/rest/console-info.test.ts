// The route behind INFO in the console, on a node without a Redis port.
import { expect, it } from '@jest/globals';
import { consolePolicy } from '../../support/console-cluster.js';
import { startRedisNodes } from '../../support/redis-nodes.js';

it('describes the node in the requested sections, as far as the caller may see it', async () => {
  const options = { rest: '127.0.0.1:0', redis: undefined, access: consolePolicy(false) };
  const cluster = await startRedisNodes(1, options);
  try {
    const url = `http://${cluster.nodes[0]?.restAddress}/console/api/info?sections=server+stats`;
    expect((await fetch(url, { headers: { authorization: 'Bearer wrong' } })).status).toBe(401);
    const response = await fetch(url, { headers: { authorization: 'Bearer admin-secret' } });
    const { text } = await response.json();
    expect(text).toMatch(/^# Server\r\n.*cashe_node_id:n0\r\n.*# Stats\r\n.*keyspace_hits:0/s);
    expect(text).not.toMatch(/tcp_port|# Memory/);
    expect((await fetch(url)).status).toBe(403);
    const as = (name: string) => ({ authorization: `Bearer ${name}-secret` });
    await fetch(new URL('/v1/keys/secret', url), {
      method: 'PUT',
      headers: as('admin'),
      body: 'v',
    });
    const keyspace = async (name: string) =>
      (await fetch(`${url}+keyspace`, { headers: as(name) })).text();
    expect(await keyspace('admin')).toContain('db0:keys=1,');
    expect(await keyspace('reader')).not.toContain('db0:');
  } finally {
    await cluster.stop();
  }
}, 120_000);
