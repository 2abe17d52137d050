// Long commands on three real processes. They are sent through a follower while other clients keep
// working, and must cause neither an election nor an error for those.
import { freePorts } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { RespClient } from '../../packages/server/test/support/resp-client.js';
import { until } from '../../packages/server/test/support/until.js';
import { ByHand } from './support/by-hand.js';

const IDS = ['n0', 'n1', 'n2'];
const ENDLESS = 'redis.call("set", "endless", 1) while true do end';
/** Above the stalls that a busy machine causes, and below the pauses of the endless scripts. */
const raft = { stickiness_ms: 1000, election_ms_min: 2000, election_ms_max: 2200 };

let hand: ByHand;
let cashe: Cashe;
let leader: RespClient;
let follower: RespClient;
let metricsUrl: string;
let term: number;
const clients: RespClient[] = [];
const bystanders: Bystander[] = [];
const errors: unknown[] = [];

const currentTerm = async () => (await hand.status('n0')).groups[0].leader.term;

async function pauseCount(): Promise<number> {
  const metrics = await (await fetch(metricsUrl)).text();
  return Number(/^cashe_pause_duration_seconds_count.*"command".* (\d+)$/m.exec(metrics)?.[1] ?? 0);
}

type Bystander = { stop(): Promise<void> };

/** Increments a counter and reads it back, until it is stopped. */
function keepCounting(increment, read): Bystander {
  let isOver = false;
  const counting = (async () => {
    for (let count = 1; !isOver && errors.length === 0; count++) {
      const seen = [await increment().catch(String), await read().catch(String)];
      if (seen.some((value) => Number(value) !== count)) errors.push(seen);
    }
  })();
  const stop = () => {
    isOver = true;
    return counting;
  };
  return bystanders[bystanders.push({ stop }) - 1];
}

beforeAll(async () => {
  hand = await ByHand.plan(...IDS);
  // The first tests must finish on a slow machine too.
  const config = hand.founders('cluster.json', IDS, { max_command_ms: 60_000 }, { raft });
  const addresses = (await freePorts(6)).map((port) => `127.0.0.1:${port}`);
  const nodes = IDS.map((id, at) =>
    hand.start(id, config, `--redisaddr=${addresses[at]}`, `--metricsaddr=${addresses[at + 3]}`),
  );
  await Promise.all(nodes.map((node) => node.serves()));
  const open = (at) => clients[clients.push(new RespClient(addresses[at])) - 1];
  cashe = await connect({ endpoints: hand.endpoints(...IDS) });
  for (const [at, id] of IDS.entries()) {
    const client = open(at);
    await client.call('get', id);
    keepCounting(
      () => client.call('incr', id),
      () => client.call('get', id),
    );
  }
  const leads = IDS.indexOf(await hand.leader('n0'));
  [leader, follower] = [open(leads), open((leads + 1) % 3)];
  metricsUrl = `http://${addresses[leads + 3]}/metrics`;
  term = await currentTerm();
}, 120_000);

afterEach(async () => {
  expect(errors).toEqual([]);
  expect(await currentTerm()).toBe(term);
});

afterAll(async () => {
  await Promise.all(bystanders.map((bystander) => bystander.stop()));
  for (const client of clients) client.close();
  await cashe?.close();
  await hand?.end();
});

it('runs a script with 100,000 writes, and KEYS among them', async () => {
  const script = 'for i = 1, 1e5 do redis.call("set", "k:" .. i, i) end return 1';
  expect(await follower.call('eval', script, 0)).toBe(1);
  expect(await follower.call('mget', 'k:1', 'k:100000')).toEqual(['1', '100000']);
  expect(await follower.call('keys', 'k:9999?')).toHaveLength(10);
});

it('runs a script that decodes 5 MB of JSON', async () => {
  const item = '{"id":12345,"name":"some job","tags":["a","b"],"on":true},';
  const script = 'return #cjson.decode("[" .. ARGV[1]:rep(90000) .. "1]")';
  expect(await follower.call('eval', script, 0, item)).toBe(90_001);
});

it('stops an endless script, and shows its pause', async () => {
  await cashe.admin.changeSettings({ changes: { commandMsMax: 0 } });
  keepCounting(
    () => cashe.commands.incr('sdk'),
    () => cashe.commands.get('sdk'),
  );
  const before = await pauseCount();
  expect(await follower.call('eval', ENDLESS, 0)).toMatch(/3000 ms \(cache.max_command_ms\)/);
  expect(await leader.call('exists', 'endless')).toBe(0);
  expect(await pauseCount()).toBe(before + 1);
  const entries = await leader.call('slowlog', 'get', 100);
  const [, , durationUs, args] = entries.find((entry) => entry[3][0] === 'cashe.pause');
  expect(args.slice(0, 2)).toEqual(['cashe.pause', 'command']);
  expect(durationUs).toBeGreaterThan(3e6);
  const { samples } = await cashe.admin.getOverview({ samples: true });
  expect(samples.pauses[0]).toMatchObject({
    reason: 'command',
    command: expect.stringMatching(/^EVAL/),
    failed: true,
  });
});

it('keeps connections and requests through a pause that outlasts their timeouts', async () => {
  await cashe.admin.changeSettings({ changes: { commandMsMax: 6000 } });
  const earlier = hand.log().match(/peer lost|disk stalled/g);
  const endless = follower.call('eval', `${ENDLESS} -- again`, 0);
  const impatient = async () => {
    for (;;) await cashe.set('impatient', 'v', { timeoutMs: 3000 });
  };
  await expect(impatient()).rejects.toThrow(/deadline/);
  expect(await endless).toMatch(/6000 ms/);
  expect(hand.log().match(/peer lost|disk stalled/g)).toEqual(earlier);
  await cashe.admin.changeSettings({ changes: { commandMsMax: 0 } });
});

it('does not make the SDK send a long read to other nodes too', async () => {
  const before = await pauseCount();
  const reading = cashe.commands.defineScript('while true do end', { readOnly: true })([], []);
  await expect(reading).rejects.toThrow(/3000 ms \(cache.max_command_ms\)/);
  // A read gets its reply before the tick that ends and counts the pause.
  await until(async () => (await pauseCount()) > before, 'the end of the pause');
  expect(await pauseCount()).toBe(before + 1);
});
