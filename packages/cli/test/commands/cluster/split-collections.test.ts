// Splits a real node under a busy queue, then verifies its data directory and restarts it.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@cashe/client';
import { afterAll, expect, it } from '@jest/globals';
import { RestNodes } from '../../../../server/test/frontends/rest/support/rest-nodes.js';
import { cashe as run } from '../../support/command.js';

const QUEUE_LENGTH = 20_000;
const PUSHED_AT_ONCE = 2000;
const nodes = new RestNodes();
const dataDir = mkdtempSync(join(tmpdir(), 'cashe-split-collections-'));

afterAll(async () => {
  await nodes.stopAll();
  rmSync(dataDir, { recursive: true });
});

async function start() {
  const { clientAddress } = await nodes.one({ id: 'one', dataDir });
  const cashe = await connect({ endpoints: [clientAddress], timeoutMs: 60_000 });
  return { cashe, endpoint: `--endpoint=${clientAddress}` };
}

const numbers = (first: number, count: number): string[] =>
  Array.from({ length: count }, (_, at) => String(first + at));

it('loses and repeats no item of a queue that is in use throughout', async () => {
  const { cashe, endpoint } = await start();
  const { commands } = cashe;
  expect(await run(['config', 'set', 'cache.eviction', 'noeviction', endpoint])).toMatchObject({
    code: 0,
  });
  let [pushed, popped] = [0, 0];
  for (; pushed < QUEUE_LENGTH; pushed += PUSHED_AT_ONCE) {
    await commands.execute(['LPUSH', 'queue', ...numbers(pushed, PUSHED_AT_ONCE)]);
  }
  await commands.execute(['HSET', 'hash', 'field', 'value'], { database: 2 });

  await cashe.admin.splitGroup({ group: 0, into: 2 });
  const isSplitting = async () => (await cashe.admin.listMembers()).splitting !== undefined;
  for (; await isSplitting(); pushed += 20, popped += 20) {
    await commands.execute(['LPUSH', 'queue', ...numbers(pushed, 20)]);
    expect(await commands.execute(['RPOP', 'queue', 20])).toEqual(numbers(popped, 20));
  }
  expect(popped).toBeGreaterThan(0);
  await cashe.close();
  await nodes.stopAll();
  expect(await run(['verify', dataDir])).toMatchObject({ code: 0 });

  const { cashe: restarted } = await start();
  for (; popped < pushed; popped += PUSHED_AT_ONCE) {
    const items = await restarted.commands.execute(['RPOP', 'queue', PUSHED_AT_ONCE]);
    expect(String(items)).toBe(String(numbers(popped, PUSHED_AT_ONCE)));
  }
  expect(await restarted.commands.execute(['EXISTS', 'queue'])).toBe(0);
  expect(await restarted.commands.execute(['HGET', 'hash', 'field'], { database: 2 })).toBe(
    'value',
  );
  await restarted.close();
});
