// Copies of one data directory run side by side: the original and its recoveries.
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts, waitUntil } from '@cashe/bench';
import { connect, MemberRole } from '@cashe/client';
import { startNode } from '@cashe/server';
import { afterAll, expect, it, jest } from '@jest/globals';
import { openRecovery } from '../../src/node/offline/recover.js';
import { resolve } from '../support/config.js';

const timeoutMs = 60_000;
const home = mkdtempSync(join(tmpdir(), 'cashe-histories-'));
const closers: (() => Promise<unknown>)[] = [];
afterAll(async () => {
  for (const close of closers.reverse()) await close();
  rmSync(home, { recursive: true });
}, timeoutMs);

async function start(name: string, listen: string, more = {}) {
  const options = { id: 'n1', listen, raftListen: '127.0.0.1:0', drainMs: 100, ...more };
  const node = await startNode({ ...options, dataDir: join(home, name) });
  closers.push(() => node.stop());
  await node.ready;
  return node;
}

async function recover(name: string): Promise<void> {
  const { options } = resolve({ 'node.data_dir': join(home, name) });
  const log = { ...options.log, auditFile: join(home, 'audit.log') };
  await (await openRecovery({ ...options, log }, { from: [] })).run();
}

const until = (what: string, holds: () => unknown) =>
  waitUntil(what, timeoutMs, async () => (await holds()) || undefined);

it(
  'takes all its calls to a recovered cluster, and to no other copy',
  async () => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const endpoints = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    const [oldAt, newAt, joinerAt] = endpoints;
    await (await start('recovered', newAt)).stop();
    cpSync(join(home, 'recovered'), join(home, 'old'), { recursive: true });
    await recover('recovered');

    await start('old', oldAt);
    const cashe = await connect({ endpoints, timeoutMs, closeTimeoutMs: 0 });
    closers.push(() => cashe.close());
    await cashe.set('k', 'old');
    await cashe.admin.status();
    const [watch, news] = [cashe.watch(), cashe.subscribe('news')];
    await Promise.all([watch.ready, news.ready]);
    expect(cashe.status().mismatches).toBeUndefined();

    const recovered = await start('recovered', newAt);
    expect((await news.next()).value.kind).toBe('gap');
    expect((await watch.next()).value.kind).toBe('gap');
    expect(await cashe.get('k')).toBeUndefined();
    const joiner = await start('joiner', joinerAt, { id: 'n2', join: newAt });
    await until('the new member', () => cashe.status().nodes.some(({ nodeId }) => nodeId === 'n2'));
    const message = expect.stringContaining('from before a recovery');
    expect(cashe.status().mismatches).toEqual([{ address: oldAt, message, resolved: false }]);

    // A new node serves by forwarding, but a recovery needs the membership in its own log.
    await until("the new member's log", async () => {
      const { members } = await cashe.admin.status({}, { endpoint: joinerAt });
      return members.some(({ nodeId, role }) => nodeId === 'n2' && role === MemberRole.LEARNER);
    });
    await joiner.stop();
    await recovered.stop();
    await expect(cashe.get('k', { timeoutMs: 200 })).rejects.toThrow();
    await expect(cashe.admin.status({}, { retry: false })).rejects.toThrow();
    expect(await cashe.admin.status({}, { endpoint: oldAt })).toMatchObject({ nodeId: 'n1' });

    for (const name of ['recovered', 'joiner']) await recover(name);
    const first = await start('recovered', newAt);
    expect((await cashe.set('k', 'new')).revision).toBeGreaterThan(2e12);
    await first.stop();
    await start('joiner', joinerAt, { id: 'n2' });
    await until('the second recovery', () =>
      cashe.status().mismatches.some((one) => one.message.includes('as recovered on')),
    );
    const warnings = warn.mock.calls.filter(([, more]) => more?.code === 'CASHE_CLUSTER_MISMATCH');
    expect(warnings.map(([text]) => text)).toEqual([message]);
  },
  2 * timeoutMs,
);
