// With --rejoin, a removal that began before a node's start does not end its process.
import { type Cashe, connect } from '@cashe/client';
import { MemberRole } from '@cashe/proto';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { ByHand } from './support/by-hand.js';
import type { ServerProcess } from './support/server-process.js';

const ids = ['a', 'b', 'c'];
const timeoutMs = 100_000;
const nodes = new Map<string, ServerProcess>();
let hand: ByHand;
let file = '';
let cashe: Cashe;

const start = (id: string) => nodes.set(id, hand.start(id, file, '--rejoin'));
const memberOf = async (id: string) =>
  (await cashe.admin.listMembers({})).members.find(({ nodeId }) => nodeId === id);
const remove = (nodeId: string, signal?: AbortSignal) =>
  cashe.admin.removeMember({ nodeId, replace: true }, { timeoutMs, signal });

async function rejoins(id: string, formerReplicaId = 0): Promise<void> {
  const voting = hand.members('a', `${id} votes again`, (members) => {
    const own = members.find(({ nodeId }) => nodeId === id);
    return own?.role === MemberRole.VOTER && own.replicaId > formerReplicaId;
  });
  expect(await Promise.race([voting.then(() => 'votes'), nodes.get(id)?.exited])).toBe('votes');
  await using own = await connect({ endpoints: hand.endpoints(id), timeoutMs });
  expect(await own.get('key')).toBe('value');
}

beforeAll(async () => {
  hand = await ByHand.plan(...ids);
  file = hand.founders('cashe.json', ids);
  for (const id of ids) start(id);
  await Promise.all([...nodes.values()].map((node) => node.serves()));
  cashe = await connect({ endpoints: hand.endpoints('a'), timeoutMs });
  await cashe.set('key', 'value');
});
afterAll(async () => {
  await cashe?.close();
  await hand?.end();
});

it('joins again if its removal was pending when the whole cluster stopped', async () => {
  const before = await memberOf('c');
  // Without b, the removal cannot finish.
  await nodes.get('b')?.stop();
  const cancel = new AbortController();
  const removal = remove('c', cancel.signal).catch(() => undefined);
  await hand.members('a', 'c is leaving', (members) => members.some(({ leaving }) => leaving));
  cancel.abort();
  await removal;
  await Promise.all(['a', 'c'].map((id) => nodes.get(id)?.kill()));
  for (const id of ids) start(id);
  await rejoins('c', before?.replicaId);
});

it('joins again if it was removed while it was down', async () => {
  const before = await memberOf('b');
  await nodes.get('b')?.stop();
  await remove('b');
  start('b');
  await rejoins('b', before?.replicaId);
});

it('exits if it is removed while it runs, after a join and after a restart', async () => {
  await nodes.get('c')?.stop();
  start('c');
  await nodes.get('c')?.logged('membership confirmed by the leader');
  for (const id of ['b', 'c']) {
    await remove(id);
    expect(await nodes.get(id)?.exited).toEqual({ code: 0, signal: null });
  }
});
