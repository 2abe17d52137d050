// A call with an idempotency key is repeated through both releases, and after the upgrade.
// Runs on dist: build first.
import { afterEach, expect, it } from '@jest/globals';
import { ByHand } from '../processes/support/by-hand.js';
import { ServerProcess } from '../processes/support/server-process.js';
import { uniqueCalls } from './recorded-calls.js';
import { commandOf, current, previousRelease } from './releases.js';

const ids = ['a', 'b'];
let hand: ByHand;

afterEach(() => hand.end());

const callsOf = (name: string, id: string) => uniqueCalls(hand.place(id).client, name);

it('runs each call once, whichever release and log format a try meets', async () => {
  const old = previousRelease();
  hand = await ByHand.plan(...ids);
  const config = hand.founders(
    'cashe.json',
    ids,
    {},
    {
      limits: { idempotency_ttl_ms: 600_000 },
    },
  );
  const start = (id: string, checkout: string): ServerProcess => {
    const { client, raft, dataDir } = hand.place(id);
    const flags = [`--id=${id}`, `--listenaddr=${client}`, `--raftaddr=${raft}`, '--groups=2'];
    return hand.keep(
      new ServerProcess([config, ...flags, `--data-dir=${dataDir}`], commandOf(checkout)),
    );
  };
  const nodes = [start('a', old), start('b', current)];
  await Promise.all(nodes.map((node) => node.serves()));
  const first = await callsOf('first', 'a');
  const second = await callsOf('second', 'b');
  expect(await callsOf('first', 'b')).toEqual(first);
  expect(await callsOf('second', 'a')).toEqual(second);

  await nodes[0].stop();
  await start('a', current).logged('membership record of this node updated');
  expect(await callsOf('first', 'a')).toEqual(first);
  expect(await callsOf('second', 'b')).toEqual(second);
  expect(await callsOf('third', 'a')).toEqual(await callsOf('third', 'b'));
}, 600_000);
