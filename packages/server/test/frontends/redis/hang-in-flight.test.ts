// Commands that a node has read before a hang or an outage run only if their client still waits.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { Code, Outcome } from '@cashe/codec';
import { realClock } from '@cashe/frontend/system';
import { NodeCalls, rejectedRequest } from '@cashe/host';
import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { Dispatcher } from '../../../src/frontends/shared/dispatcher.js';
import { TestCa } from '../../support/certificates.js';
import { encodeCommand, RespClient, startRedisNodes } from '../../support/redis-nodes.js';

let hungMs = 0;
const nowMs = realClock.nowMs.bind(realClock);
jest.spyOn(realClock, 'nowMs').mockImplementation(() => nowMs() + hungMs);
const write = jest.spyOn(NodeCalls.prototype, 'write');
const takeHang = jest.spyOn(Dispatcher.prototype, 'takeHang');

/** How an attempt that was on its way to the leader ends. The session then sends it again. */
const ENDS = {
  rejected: { code: Code.NOT_LEADER, outcome: Outcome.NOT_COMMITTED },
  lost: { code: Code.UNKNOWN_OUTCOME, outcome: Outcome.UNKNOWN },
};

/** Ways in which a client's timeout passes. Each calls `leave` at its end. */
const DELAYS = {
  'a long hang': async (_other: RespClient, leave: () => void) => {
    leave();
    hungMs += 3_000;
  },
  'a short hang': async (other: RespClient, leave: () => void) => {
    // The node is done with the previous test's hang once no client has taken it for some polls.
    const node = takeHang.mock.contexts.at(-1);
    while (node.takeHang({})) for (let n = 0; n < 6; n++) await node.pollSockets();
    await other.call('PING');
    leave();
    hungMs += 600;
  },
  // The node runs all the time, and has seen the client leave before the attempt ends.
  'a cut link': async (other: RespClient, leave: () => void, isGone: () => Promise<boolean>) => {
    for (let step = 0; step < 6; step++) {
      hungMs += 100;
      await other.call('PING');
    }
    leave();
    while (!(await isGone()));
  },
};

/** Keeps the next write from the leader. Resolves to a function that ends that attempt. */
function holdWrite(): Promise<(end: keyof typeof ENDS) => void> {
  return new Promise((resolve) => {
    write.mockImplementationOnce((batch, _origin, done) =>
      resolve((end) => done({ ...rejectedRequest(batch, ENDS[end].code, ''), ...ENDS[end] })),
    );
  });
}

describe.each([
  { port: 'ordinary', hasTls: false },
  { port: 'cluster', hasTls: false },
  { port: 'ordinary', hasTls: true },
])('on the $port port, with TLS: $hasTls', ({ port, hasTls }) => {
  const directory = mkdtempSync(join(tmpdir(), 'cashe-hang-'));
  const clients: RespClient[] = [];
  let connect: () => RespClient;
  let stop: () => Promise<void>;
  let count = 0;

  beforeAll(async () => {
    const ca = hasTls ? new TestCa() : undefined;
    const files = Object.entries(ca ? { ...ca.node('n0'), ca: ca.cert } : {}).map(
      ([name, text]) => {
        writeFileSync(join(directory, name), text, { mode: 0o600 });
        return [name, join(directory, name)];
      },
    );
    const redisCluster = `127.0.0.1:${(await freePorts(1))[0]}`;
    const tuning = { api: { callDeadlineMs: 60_000 } };
    const tls = ca && Object.fromEntries(files);
    const cluster = await startRedisNodes(1, { redisCluster, tls, tuning });
    const address = port === 'cluster' ? redisCluster : cluster.nodes[0].redisAddress;
    const secure = ca && { ca: ca.cert, ...ca.client('app') };
    connect = () => clients[clients.push(new RespClient(address, secure)) - 1];
    stop = cluster.stop;
  });

  afterAll(async () => {
    for (const client of clients) client.close();
    await stop();
    rmSync(directory, { recursive: true });
  });

  /** Returns a client whose first command is in flight, with a write and a PUBLISH behind it. */
  async function busyClient() {
    const [client, other, key] = [connect(), connect(), `key${count++}`];
    const id = await client.call('CLIENT', 'ID');
    const held = holdWrite();
    client.write(encodeCommand(['APPEND', key, 'sent']));
    const endAttempt = await held;
    client.write(encodeCommand(['PUBLISH', key, 'old']) + encodeCommand(['SETRANGE', key, 4, '!']));
    while (!(await other.call('CLIENT', 'LIST', 'ID', id)).includes('cmd=setrange'));
    const isGone = async () => (await other.call('CLIENT', 'LIST', 'ID', id)) === '';
    return { client, other, key, endAttempt, isGone };
  }

  describe.each(['rejected', 'lost'] as const)('with an attempt that was %s', (end) => {
    const leavings = hasTls ? ['end', 'destroy'] : ['end', 'resetAndDestroy'];

    const isVaried = port === 'ordinary' && !hasTls;
    const delays = isVaried ? Object.keys(DELAYS) : ['a long hang'];
    const cases = delays.flatMap((delay) => leavings.map((leave) => [delay, leave]));

    it.each(cases)('runs nothing more after %s and a call of %s', async (delay, leave) => {
      const { client, other, key, endAttempt, isGone } = await busyClient();
      const subscriber = connect();
      await subscriber.call('SUBSCRIBE', key);
      await DELAYS[delay](other, () => client.socket[leave](), isGone);
      endAttempt(end);
      while (!(await isGone()));
      expect(await other.call('APPEND', key, 'new')).toBe(3);
      await other.call('PUBLISH', key, 'new');
      expect(await subscriber.read()).toEqual(['message', key, 'new']);
      expect(await other.call('GET', key)).toBe('new');
    });

    it('runs each command once if the client waits', async () => {
      const { client, key, endAttempt } = await busyClient();
      hungMs += 3_000;
      endAttempt(end);
      expect([await client.read(), await client.read(), await client.read()]).toEqual([4, 0, 5]);
      expect(await client.call('GET', key)).toBe('sent!');
    });
  });

  it('sees a client leave a stuck request behind a long pipeline', async () => {
    const { client, other, key, endAttempt, isGone } = await busyClient();
    client.socket.end(encodeCommand(['APPEND', key, 'old']).repeat(20_000));
    while (!(await isGone()));
    endAttempt('lost');
    expect(await other.call('APPEND', key, 'new')).toBe(3);
  });

  it("does not resend an abandoned write for the sake of other clients' writes", async () => {
    const send = async () => {
      const [client, key, held] = [connect(), `key${count++}`, holdWrite()];
      const reply = client.call('INCR', key).catch(() => 'closed');
      return { client, key, reply, endAttempt: await held };
    };
    const [earlier, abandoned, later] = [await send(), await send(), await send()];
    abandoned.client.socket.end();
    hungMs += 3_000;
    for (const { endAttempt } of [earlier, abandoned, later]) endAttempt('lost');
    expect([await earlier.reply, await later.reply]).toEqual([1, 1]);
    expect(await later.client.call('GET', abandoned.key)).toBe(null);
  });
});
