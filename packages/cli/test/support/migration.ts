/** Real Redis servers, one node, and `cashe import --follow` as a process between them. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { unitOf } from '@cashe/codec';
import { parseRedisUrl, RedisSource } from '@cashe/migration';
import { RestNodes } from '../../../server/test/frontends/rest/support/rest-nodes.js';
import { startRedis } from './redis-server.js';

export const until = (what, check) =>
  waitUntil(what, 60_000, async () => (await check()) || undefined);

/** Registers the hooks of a test file. Each test starts with an empty cluster. */
export function migration() {
  const nodes = new RestNodes();
  const directory = mkdtempSync(join(tmpdir(), 'cashe-migration-'));
  const cleanups = [];
  let [cashe, endpoint] = [];
  const inCashe = (args, database = 0) => cashe.commands.runUnit(unitOf(args), { database });

  beforeAll(async () => {
    endpoint = (await nodes.one()).clientAddress;
    cashe = await connect({ endpoints: [endpoint], timeoutMs: 60_000 });
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
    await inCashe(['FLUSHALL']);
    rmSync(join(directory, 'cashe'), { recursive: true, force: true });
  });
  afterAll(async () => {
    await cashe?.close();
    await nodes.stopAll();
    rmSync(directory, { recursive: true });
  });

  async function source(options = {}, command = undefined) {
    const [free, busPort] = await freePorts(2);
    const port = options.port ?? free;
    const own = { port, 'repl-diskless-sync-delay': 0, dbfilename: `${port}.rdb` };
    const bus = options['cluster-enabled'] && {
      'cluster-port': busPort,
      'cluster-config-file': `${port}.conf`,
    };
    const stop = await startRedis(directory, { ...own, ...bus, ...options }, command);
    cleanups.push(() => stop('SIGKILL'));
    const url = `redis://127.0.0.1:${port}`;
    const connection = async () => {
      const redis = await RedisSource.open(parseRedisUrl(url), 60_000);
      cleanups.push(() => redis.close());
      return redis;
    };
    return { redis: await connection(), connection, url, port, busPort, stop };
  }

  function follow(url, ...flags) {
    const args = [join(__dirname, '../../bin/cashe.mjs'), 'import', '--follow', url, ...flags];
    const env = { ...process.env, XDG_STATE_HOME: directory };
    const child = spawn(process.execPath, [...args, '--replace', `--endpoint=${endpoint}`], {
      env,
    });
    let text = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => {
        text += chunk;
      });
    }
    const ended = once(child, 'close').then(([code]) => ({ code, text }));
    const stop = (signal) => {
      child.kill(signal);
      return ended;
    };
    cleanups.push(() => stop('SIGKILL'));
    const shows = (pattern, part) =>
      until(`it prints ${pattern}`, () => pattern.test(part())).catch((cause) => {
        throw new Error(`it has printed:\n${text}`, { cause });
      });
    return {
      ended,
      stop,
      printed: (pattern) => shows(pattern, () => text),
      /** Waits until the last line matches. */
      says: (pattern) => shows(pattern, () => text.trimEnd().split('\n').at(-1)),
    };
  }

  const hasValue = (key, value, database = 0) =>
    until(`${key} is ${value}`, async () => (await inCashe(['GET', key], database)) === value);

  return { directory, cleanups, endpoint: () => endpoint, inCashe, hasValue, source, follow };
}
