// Edits the configuration of real nodes, and follows the advice of each message literally.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connectAdmin } from '@cashe/client/admin';
import { afterAll, afterEach, expect, it } from '@jest/globals';
import { cashe } from '../../../../cli/test/support/command.js';
import type { EmbeddedNodeOptions, RunningNode } from '../../../src/index.js';
import { everything, Place } from '../../support/access-node.js';
import { until } from '../../support/until.js';

const place = new Place();
afterEach(() => place.end());
const directory = mkdtempSync(join(tmpdir(), 'cashe-edited-'));
afterAll(() => rmSync(directory, { recursive: true }));

function fileWith(values: object): EmbeddedNodeOptions {
  const config = join(directory, 'cashe.json');
  writeFileSync(config, JSON.stringify(values));
  return { config };
}

async function restarted(node: RunningNode, options: EmbeddedNodeOptions): Promise<RunningNode> {
  await node.stop();
  return place.node(options);
}

async function errorOf(options: EmbeddedNodeOptions): Promise<string> {
  const exit = await (await place.start(options)).closed;
  return exit.kind === 'failed' ? exit.message : exit.kind;
}

async function run(node: RunningNode, command: string): Promise<string> {
  const flags = [`--endpoint=${node.clientAddress}`, '--timeout=120s'];
  const { code, text } = await cashe([...command.split(' '), ...flags]);
  expect(code).toBe(0);
  return text.trim();
}

const capacityOf = (node: RunningNode): Promise<string> => run(node, 'config get cache.capacity');
const commandIn = (message: string): string => /run `cashe (.*?)`/.exec(message)?.[1] ?? message;
const valueIn = (message: string): number =>
  Number(/set cache.capacity to (\d+)/.exec(message)?.[1]);

it('lets no late node repeat an edit, and rejects a joining node that differs', async () => {
  const first = await place.node({ capacity: 100 });
  const own = { id: 'raft1', join: first.clientAddress };
  expect(await errorOf({ ...own, capacity: 7 })).toContain('cache.capacity is 7');
  const admin = await connectAdmin({ endpoints: [first.clientAddress] });
  expect((await admin.listMembers({}).finally(() => admin.close())).members).toHaveLength(1);

  const late = await place.node({ ...own, id: 'raft2', capacity: 100 });
  const second = await restarted(await place.node({ ...own, capacity: 100 }), {
    ...own,
    capacity: 200,
  });
  expect(await capacityOf(second)).toBe('200');
  await run(first, 'config set cache.capacity 100');
  await restarted(late, { ...own, id: 'raft2', capacity: 200 });
  expect(await capacityOf(first)).toBe('100');
});

it("keeps a command's value against an edit, shows the difference, and takes either", async () => {
  let node = await place.node({ capacity: 100 });
  await run(node, 'config set cache.capacity 300');
  const warnings: string[] = [];
  const quiet = (): void => undefined;
  const warn = (_: string, fields?: object): void => void warnings.push(JSON.stringify(fields));
  const log = { error: quiet, warn, info: quiet, debug: quiet };
  node = await restarted(node, { capacity: 200, log });
  const advice = warnings.join();
  expect(Number(await capacityOf(node))).toBe(valueIn(advice));
  const status = (): Promise<string> => run(node, 'status --ignore-health');
  expect(await status()).toContain('cache.capacity is 200, but the cluster has 300');
  await run(node, commandIn(advice));
  expect(await status()).not.toContain('but the cluster has');
  expect(await capacityOf(await restarted(node, { capacity: 200 }))).toBe('200');
});

it('changes nothing in a start that lacks its options, or a part of its policy', async () => {
  const access = place.policies.of({ root: everything });
  const { roles, bindings } = access;
  const options = { access, capacity: 100, maxBytes: '20MiB', eviction: 'noeviction' } as const;
  let node = await place.node(options);
  const state = async (): Promise<unknown[]> => [
    (await place.policy(node)).tokens,
    await run(node, `config get --token=${place.policies.secretOf('root')}`),
  ];
  const before = await state();
  node = await restarted(node, {});
  expect(await state()).toEqual(before);
  await node.stop();
  expect(await errorOf({ access: { roles, bindings } })).toContain('access.tokens: []');
  node = await place.node(options);
  expect(await state()).toEqual(before);
  await (await restarted(node, { access: { roles, bindings, tokens: [] } })).stop();
  await place.node({ access: { roles, bindings } });
});

it('takes a value that an earlier start overrode for an edit only once it changes', async () => {
  const file = (capacity: number): EmbeddedNodeOptions => fileWith({ cache: { capacity } });
  let node = await place.node({ ...file(100), capacity: 1000 });
  const after = async (options: EmbeddedNodeOptions): Promise<string> => {
    node = await restarted(node, options);
    return capacityOf(node);
  };
  expect([await after(file(100)), await after(file(100))]).toEqual(['1000', '1000']);
  expect(await run(node, 'status --ignore-health')).toContain('is 100, but the cluster has 1000');
  expect([await after({ capacity: 900 }), await after(file(100))]).toEqual(['900', '900']);
  expect([await after(file(200)), await after(file(100))]).toEqual(['200', '100']);
});

it('does not bring back a token that only an overridden policy has', async () => {
  const access = place.policies.of({ root: everything, gone: everything });
  const tokens = access.tokens.filter(({ name }) => name === 'root');
  const first = await place.node({ ...fileWith({ access }), access: { tokens } });
  const node = await restarted(first, fileWith({ access }));
  expect((await place.policy(node)).tokens.map(({ name }) => name)).toEqual(['root']);
  await node.stop();
  const bindings = access.bindings.slice(0, 1);
  const error = await errorOf(fileWith({ access: { ...access, bindings } }));
  expect(error).toMatch(/access.bindings has changed, but access.tokens .* overrode/);
});

it('applies no part of an edit that the cluster rejects', async () => {
  await (await place.node({})).stop();
  const access = place.policies.of({ root: everything });
  const message = await errorOf({ access, capacity: 5, maxBytes: 2 ** 50 });
  expect(message).toMatch(/cache.max_bytes.*has applied nothing.*undo the change/);
  expect(await capacityOf(await place.node({}))).toBe('none');
});

it('is not ready while the cluster has yet to accept an edit, or its rollback', async () => {
  const first = await place.node({ capacity: 100 });
  const own = { id: 'raft1', join: first.clientAddress, metrics: '127.0.0.1:0' };
  const readiness = async ({ metricsAddress }: RunningNode): Promise<string> =>
    (await fetch(`http://${metricsAddress}/readyz`)).text();
  const joined = await place.node({ ...own, capacity: 100 });
  await until(async () => !(await readiness(joined)).includes('failed'), 'readiness');
  await joined.stop();
  await first.stop();
  for (const edit of [{ capacity: 200 }, { capacity: 100 }]) {
    const node = await place.start({ ...own, ...edit });
    await node.started;
    expect(await readiness(node)).toContain('waits for the cluster to accept its configuration');
    await node.stop();
  }
});
