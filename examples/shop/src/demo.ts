/** Starts three instances, and a temporary database and cache unless the environment names them. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@cashe/client';
import { Client } from 'pg';

async function startDatabase(): Promise<string> {
  const { PGlite } = await import('@electric-sql/pglite');
  const { PGLiteSocketServer } = await import('@electric-sql/pglite-socket');
  const server = new PGLiteSocketServer({ db: await PGlite.create(), port: 0, maxConnections: 50 });
  await server.start();
  return `postgres://postgres@${server.getServerConn()}/postgres`;
}

async function startCache(): Promise<string> {
  const { startNode } = await import('@cashe/server');
  const dataDir = mkdtempSync(join(tmpdir(), 'cashe-shop-'));
  process.once('exit', () => rmSync(dataDir, { recursive: true, force: true }));
  const node = await startNode({ dataDir, listen: '127.0.0.1:0', raftListen: '127.0.0.1:0' });
  await node.ready;
  return `cashe://${node.clientAddress}`;
}

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit());
process.env.DATABASE_URL ||= await startDatabase();
process.env.CASHE_URL ||= await startCache();

const database = new Client(process.env.DATABASE_URL);
await database.connect();
await database.query(readFileSync(new URL('../schema.sql', import.meta.url), 'utf8'));
await database.end();

// The cluster may still hold the rows of an earlier run's database.
const cashe = await connect(process.env.CASHE_URL, { connectTimeoutMs: 30_000, timeoutMs: 30_000 });
await cashe.clear({ prefix: 'shop:products:' });
await cashe.clear({ prefix: 'shop:pages:' });
await cashe.close();

const firstPort = Number(process.env.PORT ?? 8800);
const instances = [0, 1, 2].map((offset) => {
  const env = { ...process.env, PORT: String(firstPort === 0 ? 0 : firstPort + offset) };
  return fork(new URL('server.js', import.meta.url), { env });
});
await Promise.all(instances.map((instance) => once(instance, 'exit')));
process.exit(1);
