// A write runs once although its tries reach different releases. Runs on dist: build first.
import { crc32 } from 'node:zlib';
import { freePorts, transferLeadership, waitUntil } from '@cashe/bench';
import { blankFor, fillBlanks, OpsEncoder, omittedBytesOf, opFor, unitOf } from '@cashe/codec';
import { afterEach, expect, it } from '@jest/globals';
import { RespClient } from '../../packages/server/test/support/resp-client.js';
import { ByHand } from '../processes/support/by-hand.js';
import { ServerProcess } from '../processes/support/server-process.js';
import { uniqueCalls } from './recorded-calls.js';
import { commandOf, current, packageOf, previousRelease } from './releases.js';

const WAIT_MS = 100_000;
let hand: ByHand;

afterEach(() => hand?.end());

function start(config: string, id: string, checkout: string, flag: string): ServerProcess {
  const { client, raft, dataDir } = hand.place(id);
  const addresses = [`--listenaddr=${client}`, `--raftaddr=${raft}`];
  const args = [config, `--id=${id}`, `--data-dir=${dataDir}`, ...addresses, flag];
  return hand.keep(new ServerProcess(args, commandOf(checkout)));
}

// A session knows a retry by the CRC of its batch. A node logs its commands with blanks while it
// leads, and fills those in when it retries at another leader, which may run another release.
it('the previous release reads a forwarded batch, and finds the CRC that was logged', () => {
  const old = packageOf(previousRelease(), '@cashe/codec');
  const requests = [3, 1100, 300_000].map((size) => {
    const units = [unitOf(['APPEND', 'key', 'x'.repeat(size)])];
    return { database: 0, protocol: 2, units, scripts: [], suppliesScripts: true };
  });
  const encoder = new OpsEncoder();
  let omittedBytes = 0;
  for (const request of requests) {
    encoder.add(opFor.execute('key', blankFor(request)));
    omittedBytes += omittedBytesOf(blankFor(request), request);
  }
  const own = encoder.finish(Buffer.from('a nonce!'));
  const logged = crc32(own);
  const { ops } = fillBlanks({ ops: own, requests, omittedBytes }, crc32);
  const decoded = old.decodeOps(ops, { kind: 'write', limits: old.wholeEntryLimitsMax });
  expect(decoded.ops.map(({ value }) => old.decodeCommandRequest(value))).toEqual(requests);
  expect(crc32(ops)).toBe(logged);
}, 600_000);

it('a large command of a deposed leader runs once when the previous release leads', async () => {
  const old = previousRelease();
  const ids = ['new', 'old1', 'old2'];
  hand = await ByHand.plan(...ids);
  const ports = (await freePorts(ids.length)).map((port) => `127.0.0.1:${port}`);
  const others = {
    limits: { call_deadline_ms: 60_000 },
    raft: { election_ms_min: 1000, election_ms_max: 1500 },
  };
  const config = hand.founders('cashe.json', ids, {}, others);
  const [leader, ...followers] = ids.map((id, at) =>
    start(config, id, id === 'new' ? current : old, `--redisaddr=${ports[at]}`),
  );
  const leaderAt = async (id: string) => (await hand.status(id)).groups[0]?.leader?.nodeId ?? '';
  const until = (what: string, holds: () => Promise<boolean>) =>
    waitUntil(what, WAIT_MS, async () => (await holds()) || undefined);
  let port: RespClient | undefined;
  try {
    await Promise.all([leader, ...followers].map((node) => node.serves()));
    await until('the new node leads', async () => {
      await transferLeadership(hand.place('new').client, 'new', 10_000);
      return (await leaderAt('new')) === 'new';
    });
    port = new RespClient(ports[0]);
    await port.call('SET', 'key', '');

    // The entry waits in the followers' sockets, so the leader cannot learn its outcome.
    for (const node of followers) node.signal('SIGSTOP');
    const reply = port.call('APPEND', 'key', 'x'.repeat(20_000)).catch(String);
    await until('the leader steps down', async () => (await leaderAt('new')) !== 'new');
    leader.signal('SIGSTOP');
    for (const node of followers) node.signal('SIGCONT');
    await until('an old node leads', async () => (await leaderAt('old1')).startsWith('old'));
    leader.signal('SIGCONT');

    expect(await reply).toBe(20_000);
    // A node that was isolated for long closes its connections.
    port.close();
    port = new RespClient(ports[1]);
    expect(await port.call('STRLEN', 'key')).toBe(20_000);
  } finally {
    port?.close();
  }
}, 600_000);

it('runs a call with an idempotency key once, in whichever release and log format', async () => {
  const old = previousRelease();
  const ids = ['a', 'b'];
  const callsOf = (name: string, id: string) => uniqueCalls(hand.place(id).client, name);
  hand = await ByHand.plan(...ids);
  const limits = { limits: { idempotency_ttl_ms: 600_000 } };
  const config = hand.founders('cashe.json', ids, {}, limits);
  const run = (id: string, checkout: string) => start(config, id, checkout, '--groups=2');
  const nodes = [run('a', old), run('b', current)];
  await Promise.all(nodes.map((node) => node.serves()));
  const first = await callsOf('first', 'a');
  const second = await callsOf('second', 'b');
  expect(await callsOf('first', 'b')).toEqual(first);
  expect(await callsOf('second', 'a')).toEqual(second);

  await nodes[0].stop();
  await run('a', current).logged('membership record of this node updated');
  expect(await callsOf('first', 'a')).toEqual(first);
  expect(await callsOf('second', 'b')).toEqual(second);
  expect(await callsOf('third', 'a')).toEqual(await callsOf('third', 'b'));
}, 600_000);
