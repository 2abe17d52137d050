// The previous release is still held at the log format of the one before it. Runs on dist: build
// first.
import { connect } from '@cashe/client';
import { BASE_FORMAT } from '@cashe/codec';
import { afterEach, expect, it } from '@jest/globals';
import { ByHand } from '../processes/support/by-hand.js';
import { ServerProcess } from '../processes/support/server-process.js';
import { commandOf, current, previousRelease } from './releases.js';

const timeouts = { timeoutMs: 100_000, connectTimeoutMs: 100_000 };
const ids = ['a', 'b'];
const held = `--max-log-format=${BASE_FORMAT - 1}`;
let hand: ByHand;

afterEach(() => hand.end());

it('rejects the upgrade, says why, and accepts it once the option is gone', async () => {
  const old = previousRelease();
  hand = await ByHand.plan(...ids);
  const config = hand.founders('cashe.json', ids, {});
  const nodes = new Map<string, ServerProcess>();
  const restart = async (id: string, checkout: string, ...more: string[]) => {
    await nodes.get(id)?.stop();
    const { client, raft, dataDir } = hand.place(id);
    const flags = [`--id=${id}`, `--listenaddr=${client}`, `--raftaddr=${raft}`, ...more];
    const args = [config, ...flags, `--data-dir=${dataDir}`];
    const node = hand.keep(new ServerProcess(args, commandOf(checkout)));
    nodes.set(id, node);
    return node;
  };
  const connectTo = (id: string) => connect({ endpoints: hand.endpoints(id), ...timeouts });
  await Promise.all(ids.map(async (id) => (await restart(id, old, held)).serves()));
  {
    await using cashe = await connectTo('a');
    await cashe.set('key', 'value');
  }

  const rejected = await restart('b', current, held);
  expect((await rejected.exited).code).not.toBe(0);
  expect(rejected.log()).toMatch(new RegExp(`max.log.format.*${BASE_FORMAT}`));
  const early = await restart('b', current);
  await early.logged(`VERSION_MISMATCH: node a has log format ${BASE_FORMAT - 1}`);

  const released = await Promise.all(ids.map((id) => restart(id, old)));
  await released[0].logged('membership record of this node updated');
  await (await restart('b', current)).serves();
  await using cashe = await connectTo('b');
  expect(await cashe.get('key')).toBe('value');
}, 600_000);
