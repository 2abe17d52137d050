// Values and commands that exceed one log entry, on three real processes. They are sent through a
// follower, and must survive a restart, a split, a backup and a restore.
import { join } from 'node:path';
import { freePorts, waitUntil } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { cashe as command } from '../../packages/cli/test/support/command.js';
import { ByHand } from './support/by-hand.js';
import type { ServerProcess } from './support/server-process.js';

const IDS = ['n0', 'n1', 'n2'];
const MIB = 2 ** 20;
const filled = (fill: string, mib: number) => Buffer.alloc(mib * MIB, fill);
const [sixteen, twenty] = [filled('0123456', 16), filled('abcdefg', 20)];
/** Compares without Jest's matchers, which would print megabytes. */
const isSame = (found, expected: Buffer) => expected.equals(Buffer.from(found ?? ''));

let hand: ByHand;
let nodes: ServerProcess[];
let start: () => Promise<void>;
let cashe: Cashe<'bytes'>;
let restUrl: string;

const open = (...ids) =>
  connect({ endpoints: hand.endpoints(...ids), values: 'bytes', timeoutMs: 60_000 });
const run = (id, ...args) => command([...args, `--endpoint=${hand.place(id).client}`]);

async function expectLargeKeys(client) {
  expect(isSame(await client.get('native'), twenty)).toBe(true);
  expect(
    isSame(await client.commands.execute(['hget', 'hash', 'b'], { as: 'bytes' }), sixteen),
  ).toBe(true);
  expect(await client.commands.hlen('hash')).toBe(2);
}

beforeAll(async () => {
  hand = await ByHand.plan(...IDS, 'other');
  // The limits are stated, because their defaults depend on the machine's memory.
  const config = hand.founders('cluster.json', IDS, {
    max_bytes: '400MiB',
    max_value_bytes: '16MiB',
    max_request_bytes: '40MiB',
    max_reply_bytes: '40MiB',
    max_command_ms: 60_000,
  });
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  start = async () => {
    nodes = IDS.map((id, at) => hand.start(id, config, `--restaddr=${addresses[at]}`));
    await Promise.all(nodes.map((node) => node.serves()));
  };
  await start();
  restUrl = `http://${addresses[(IDS.indexOf(await hand.leader('n0')) + 1) % 3]}/v1/keys/rest`;
  cashe = await open(...IDS);
}, 120_000);

afterAll(async () => {
  await cashe?.close();
  await hand?.end();
});

it('runs a command of 32 MiB, and one that returns and deletes as much', async () => {
  expect(await cashe.commands.hset('hash', 'a', sixteen, 'b', sixteen)).toBe(2);
  await cashe.commands.rpush('list', sixteen, sixteen);
  const popped = await cashe.commands.execute(['lpop', 'list', 2], { as: 'bytes' });
  expect(popped.map((element) => isSame(element, sixteen))).toEqual([true, true]);
});

it('names the setting that a value, a command or a reply exceeds', async () => {
  await expect(cashe.set('native', twenty)).rejects.toThrow('cache.max_value_bytes');
  const tooMuch = cashe.commands.rpush('list', sixteen, sixteen, sixteen);
  await expect(tooMuch).rejects.toThrow('cache.max_request_bytes');
  await expect(cashe.commands.hmget('hash', 'a', 'a', 'b')).rejects.toThrow(
    'cache.max_reply_bytes',
  );
});

it('takes a larger value from connected clients once the limit is raised', async () => {
  await run('n0', 'config', 'set', 'cache.max_value_bytes', '20MiB');
  // A follower enforces the old limit until it has applied the change.
  await waitUntil('every node has the new limit', 60_000, async () => {
    const statuses = await Promise.all(IDS.map((id) => hand.status(id)));
    return statuses.every(({ limits }) => limits.valueBytesMax === twenty.length) || undefined;
  });
  const watch = cashe.watch({ prefix: 'native' });
  await watch.ready;
  await waitUntil('the new limit', 60_000, () =>
    cashe.set('native', twenty).catch(() => undefined),
  );
  for await (const change of watch) {
    expect(isSame(change.value, twenty)).toBe(true);
    break;
  }
  expect((await fetch(restUrl, { method: 'PUT', body: twenty })).status).toBe(200);
  expect(isSame(await (await fetch(restUrl)).arrayBuffer(), twenty)).toBe(true);
  await cashe.delete('rest');
});

it('keeps large keys through a backup, a crash of all nodes, a split and a restore', async () => {
  const file = join(hand.directory, 'saved');
  const other = hand.start('other', '--max-value-bytes=20MiB', '--max-bytes=400MiB');
  expect((await run('n0', 'backup', file)).text).toMatch(/^2 entries saved/);
  await Promise.all(nodes.map((node) => node.kill()));
  await start();
  await waitUntil('a split', 60_000, async () => {
    return (
      /move to|still being split/.test((await run('n0', 'split', '0', '--into=2')).text) ||
      undefined
    );
  });
  // A backup waits for the split to end.
  expect((await run('n0', 'backup', `${file}2`)).text).toMatch(/^2 entries saved/);
  await expectLargeKeys(cashe);

  await other.serves();
  expect((await run('other', 'restore', `${file}2`)).text).toBe('2 entries restored\n');
  await using restored = await open('other');
  await expectLargeKeys(restored);
});
