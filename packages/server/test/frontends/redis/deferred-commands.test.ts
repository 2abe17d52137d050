// Hits and deferred commands of a pipeline, with the leader's part played by the test.
import { afterEach, describe, expect, it } from '@jest/globals';
import { until } from '../../support/until.js';
import { scriptedLeader } from './scripted-leader.js';

const OK = '+OK\r\n';

describe('a pipeline', () => {
  let leader: Awaited<ReturnType<typeof scriptedLeader>>;
  afterEach(() => leader.close());

  it('gets its first hits without a commit on a leader with a lease', async () => {
    leader = await scriptedLeader();
    leader.calls.leadership = () => 'confirmed';
    const client = leader.connect();
    client.write('GET a\r\nSET b 1\r\nGET c\r\n');
    const hits = await leader.next();
    expect([hits.kind, hits.lines]).toEqual(['query', ['GET a']]);
    hits.response([':1\r\n']);
    expect(await client.read()).toBe(1);
    expect((await leader.next()).lines).toEqual(['SET b 1', 'GET c']);
  });

  it('publishes after the commit, even if its client has gone', async () => {
    const published = [];
    const run = (_client, args) => published.push(args[2]);
    leader = await scriptedLeader({
      commands: [{ name: 'publish', arity: 3, timing: 'deferred', run }],
    });
    const client = leader.connect();
    client.write('SET a 1\r\nPUBLISH c 1\r\nSET a 2\r\nPUBLISH c 2\r\n');
    const request = await leader.next();
    client.socket.resetAndDestroy();
    const observer = leader.connect();
    while ((await observer.call('CLIENT', 'LIST')).includes('cmd=publish'));
    expect([request.lines, published]).toEqual([['SET a 1', 'SET a 2'], []]);
    request.response([OK, OK]);
    await until(() => published.length === 2, 'the messages');
    expect(published).toEqual(['1', '2']);
  });

  it('leaves a command on all keys to the driver if a shard that has split skips it', async () => {
    leader = await scriptedLeader();
    leader.connect().write('SET a 1\r\nFLUSHDB\r\nSET b 1\r\n');
    const first = await leader.next();
    expect(first.lines).toEqual(['SET a 1', 'FLUSHDB', 'SET b 1']);
    first.response([OK]);
    expect((await leader.next()).lines).toEqual(['cashe.shard; FLUSHDB']);
  });
});
