// The SDK's subscriptions against real processes that crash, hang and stop.
import { ClusterProcess } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { until } from '../../packages/server/test/support/until.js';

let cluster: ClusterProcess;
let publisher: Cashe;
beforeAll(async () => {
  cluster = await ClusterProcess.start();
  publisher = await connect({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
});
afterAll(async () => {
  await publisher?.close();
  await cluster?.stop('kill');
});

/** Connects a client whose next subscription goes to `node`, and records that subscription. */
async function listenAt(node, channel: string) {
  const cashe = await connect({ endpoints: cluster.endpoints, connectTimeoutMs: 60_000 });
  const nodes = () => cashe.status().nodes;
  await until(() => nodes().every(({ state }) => state === 'ready'));
  // Each new connection goes to the next node, and the first to a random one.
  const index = nodes().findIndex(({ nodeId }) => nodeId === node.id);
  const random = jest.spyOn(Math, 'random').mockReturnValue(index / nodes().length);
  const subscription = cashe.subscribe(channel);
  await subscription.ready;
  random.mockRestore();
  const events = [];
  const ended = (async () => {
    for await (const event of subscription) events.push(event.message ?? event.kind);
  })();
  return { events, close: () => cashe.close().then(() => ended) };
}

/** The lost messages for which no gap has been reported yet. */
function unreported(events: string[]): number[] {
  const numbers = events.map(Number).filter(Number.isInteger);
  const beforeGap = events.slice(0, Math.max(0, events.lastIndexOf('gap'))).map(Number);
  // A gap covers everything before the first message that follows it.
  const after = numbers.slice(beforeGap.filter(Number.isInteger).length);
  const first = events.includes('gap') ? after[0] : 0;
  const seen = new Set(numbers);
  return [...Array(Math.max(...numbers)).keys()].filter((one) => one >= first && !seen.has(one));
}

it.each([
  ['is killed', (node) => node.kill(), (node) => node.start()],
  ['hangs', (node) => node.pause(), (node) => node.resume()],
  ['stops', (node) => node.stop(60_000), (node) => node.start()],
])('loses no message silently when the leader %s', async (channel, fail, recover) => {
  await cluster.waitUntilServing();
  const leader = await cluster.leader();
  const listeners = [];
  for (const node of cluster.nodes) listeners.push(await listenAt(node, channel));
  let count = 0;
  const publish = () => publisher.commands.publish(channel, `${count++}`);
  /** Publishes until every subscriber has received one of the new messages. */
  const catchUp = async () => {
    const next = count;
    while (!listeners.every(({ events }) => +events.at(-1) >= next)) await publish();
  };
  const whilePublishing = async (change) => {
    const pending = Array.from({ length: 20 }, async () => {
      for (let left = 5; left > 0; left--) await publish();
    });
    await publish();
    await Promise.all([change(leader), ...pending]);
  };
  try {
    await catchUp();
    await whilePublishing(fail);
    await catchUp();
    await whilePublishing(recover);
    await cluster.waitUntilServing();
    await catchUp();
    await until(() => listeners.every(({ events }) => unreported(events).length === 0));
  } finally {
    await Promise.all(listeners.map(({ close }) => close()));
  }
  expect(listeners[cluster.nodes.indexOf(leader)].events).toContain('gap');
  for (const { events } of listeners) {
    const messages = events.filter((event) => event !== 'gap');
    expect(new Set(messages).size).toBe(messages.length);
  }
});

it('leaves a hung node although other nodes keep announcing pauses', async () => {
  await cluster.waitUntilServing();
  const leader = await cluster.leader();
  const follower = cluster.nodes.find((node) => node !== leader);
  const listener = await listenAt(follower, 'busy');
  await publisher.admin.changeSettings({ changes: { commandMsMax: 200 } });
  const endless = publisher.commands.defineScript('while true do end');
  follower.pause();
  try {
    while (!listener.events.includes('gap')) await endless([], []).catch(() => undefined);
    expect(listener.events[0]).toBe('gap');
  } finally {
    follower.resume();
    await listener.close();
  }
});

it('serves more subscriptions of one client than fit a connection', async () => {
  const all = Array.from({ length: 1100 }, () => publisher.subscribe('many'));
  await Promise.all(all.map(({ ready }) => ready));
  const received = all.map(async (subscription) => {
    for await (const event of subscription) if (event.kind === 'message') return event.message;
  });
  let isDone = false;
  const messages = Promise.all(received).finally(() => {
    isDone = true;
  });
  while (!isDone) await publisher.commands.publish('many', 'hello');
  expect(await messages).toEqual(all.map(() => 'hello'));
});
