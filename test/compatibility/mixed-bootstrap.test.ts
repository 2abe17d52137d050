// Initial members of this and the previous release form one cluster. Runs on dist: build first.
import { waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterEach, expect, it } from '@jest/globals';
import { ByHand } from '../processes/support/by-hand.js';
import { ServerProcess } from '../processes/support/server-process.js';
import { commandOf, current, previousRelease } from './releases.js';

const WAIT_MS = 100_000;
let hand: ByHand | undefined;

afterEach(() => hand?.end());

it.each([
  ['old', 'new'],
  ['new', 'old'],
])('bootstraps a cluster whose initial members are %s and %s', async (...ids) => {
  const checkouts = { old: previousRelease(), new: current };
  const own = await ByHand.plan(...ids);
  hand = own;
  const config = own.founders('cashe.json', ids, { capacity: 500 });
  const nodes = ids.map((id) => {
    const { client, raft, dataDir } = own.place(id);
    const flags = [`--id=${id}`, `--listenaddr=${client}`, `--raftaddr=${raft}`];
    const args = [config, ...flags, `--data-dir=${dataDir}`];
    return own.keep(new ServerProcess(args, commandOf(checkouts[id])));
  });
  await Promise.all(nodes.map((node) => node.serves()));
  await using cashe = await connect({ endpoints: own.endpoints(...ids), timeoutMs: WAIT_MS });
  await cashe.set('key', 'value');
  expect(await cashe.get('key')).toBe('value');

  await waitUntil('the replicas agree', WAIT_MS, async () => {
    const statuses = await Promise.all(ids.map((id) => own.status(id)));
    const states = statuses.map(({ groups: [one] }) => `${one?.appliedIndex} ${one?.digest}`);
    return states[0] === states[1] || undefined;
  });
});
