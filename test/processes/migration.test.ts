// raft-cache's command lines, on free ports, form a cluster that serves its HTTP routes.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts, waitUntil } from '@cashe/bench';
import { expect, it } from '@jest/globals';
import { ServerProcess } from './support/server-process.js';

it('a node started with the flags of raft-cache joins through the HTTP port', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'cashe-migration-'));
  const [http1, raft1, http2, raft2] = await freePorts(4);
  const start = (id, http, raft, ...more) =>
    new ServerProcess([
      `--local-id=${id}`,
      `--raft-addr=localhost:${raft}`,
      `--raft-dir=${join(directory, id)}/`,
      `--port=:${http}`,
      '--listenaddr=:0',
      ...more,
    ]);
  const nodes = [
    start('node1', http1, raft1),
    start(
      'node-2',
      http2,
      raft2,
      '--max-pool=3',
      `--leader-addr=localhost:${raft2}`,
      `--leader-api-endpoint=http://localhost:${http1}`,
    ),
  ];
  const send = (port, method, path) =>
    fetch(`http://127.0.0.1:${port}/api/v1/key/${path}`, { method }).catch(() => undefined);
  try {
    await waitUntil(
      'a write',
      100_000,
      async () => (await send(http2, 'POST', 'city/value/Graz'))?.ok || undefined,
    );
    expect(await (await send(http1, 'GET', 'city'))?.text()).toBe('Graz\n');
    expect(nodes[1].lines.filter(({ message }) => message.includes('--max-pool'))).toHaveLength(1);
  } finally {
    await Promise.all(nodes.map((node) => node.kill()));
    rmSync(directory, { recursive: true });
  }
});
