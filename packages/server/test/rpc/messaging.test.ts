import type { ReplicaAddress } from '@cashe/host';
import type { RequestVoteRequest } from '@cashe/raft';
import { afterEach, describe, expect, it } from '@jest/globals';
import { append, heartbeat, othersOf, TestNodes, until } from './support/nodes.js';

const nodes = new TestNodes();
afterEach(() => nodes.stopAll());

const voteRequest: RequestVoteRequest = {
  kind: 'requestVoteRequest',
  from: 1,
  to: 2,
  term: 8,
  preVote: true,
  lastLogIndex: 44,
  lastLogTerm: 7,
  leadershipTransfer: true,
};

/** One replica per group, starting at group 0. */
function replicasOf(...replicaIds: readonly number[]): ReplicaAddress[] {
  return replicaIds.map((replicaId, group) => ({ group, replicaId }));
}

describe('messages between connected nodes', () => {
  it('arrive intact and in order, with heartbeats before entries', async () => {
    const [one, two] = await nodes.startConnected(2, { groups: [0, 3] });
    one!.transport.send(3, append(1, 2, 10, 100_000));
    one!.transport.send(3, append(1, 2, 11, 10));
    one!.transport.send(0, heartbeat(1, 2, 77));
    one!.transport.flush();
    await until(() => two!.handler.messages.length === 3, 'three messages');
    expect(two!.handler.messages).toEqual([
      { group: 0, message: heartbeat(1, 2, 77) },
      { group: 3, message: append(1, 2, 10, 100_000) },
      { group: 3, message: append(1, 2, 11, 10) },
    ]);
  });

  it('are routed by group, even if another group has the same replica id', async () => {
    const all = await nodes.startConnected(3);
    const [one, two, three] = all;
    // Replica 7 of group 0 is on node two, and replica 7 of group 1 is on node three.
    one!.transport.setPeers([
      { ...two!.identity, replicas: replicasOf(7, 9) },
      { ...three!.identity, replicas: replicasOf(9, 7) },
    ]);
    one!.transport.send(0, heartbeat(1, 7, 1));
    one!.transport.send(1, heartbeat(1, 7, 2));
    one!.transport.flush();
    await until(() => three!.handler.messages.length === 1, 'the message of group 1');
    await until(() => two!.handler.messages.length === 1, 'the message of group 0');
    expect(two!.handler.messages).toEqual([{ group: 0, message: heartbeat(1, 7, 1) }]);
    expect(three!.handler.messages).toEqual([{ group: 1, message: heartbeat(1, 7, 2) }]);
    expect(one!.transport.isConnected({ group: 1, replicaId: 9 })).toBe(true);
    expect(one!.transport.isConnected({ group: 1, replicaId: 2 })).toBe(false);
  });

  it('are not sent before flush', async () => {
    const [one, two] = await nodes.startConnected(2);
    one!.transport.send(0, heartbeat(1, 2, 1));
    expect(one!.transport.peers()[0]!.queuedBytes).toBeGreaterThan(0);
    one!.transport.flush();
    await until(() => two!.handler.messages.length === 1, 'the message');
  });

  it('may be as large as the limit', async () => {
    const [one, two] = await nodes.startConnected(2);
    const large = append(1, 2, 10, 4 * 1024 * 1024);
    one!.transport.send(0, large);
    one!.transport.flush();
    await until(() => two!.handler.messages.length === 1, 'the large message');
    const { message } = two!.handler.messages[0]!;
    if (message.kind !== 'appendEntriesRequest') throw new Error(message.kind);
    // Jest compares arrays of this size too slowly.
    expect(Buffer.compare(message.entries[0]!.data, large.entries[0]!.data)).toBe(0);
  });

  it('that are responses reach a node whose address is unknown', async () => {
    const one = await nodes.start(1);
    const two = await nodes.start(2);
    one.transport.setPeers([two.identity]); // Node two does not know node one.
    await until(() => one.handler.connected.length === 1, 'the connection');
    one.transport.send(0, heartbeat(1, 2, 5));
    one.transport.flush();
    await until(() => two.handler.messages.length === 1, 'the request');
    const round = { readRound: 5, appliedIndex: 0, promisedMs: 12 };
    const response = { kind: 'heartbeatResponse', from: 2, to: 1, term: 3, ...round } as const;
    two.transport.send(0, response);
    two.transport.flush();
    await until(() => one.handler.messages.length === 1, 'the response');
    expect(one.handler.messages).toEqual([{ group: 0, message: response }]);
  });

  it('to an unknown replica are dropped and counted', async () => {
    const one = await nodes.start(1);
    one.transport.send(0, heartbeat(1, 9, 5));
    one.transport.flush();
    expect(one.transport.drops().unknownPeer).toBe(1);
  });

  it("sent as another node's replica are ignored", async () => {
    const all = await nodes.startConnected(3);
    const [one, two] = all;
    one!.transport.send(0, heartbeat(3, 2, 5)); // Replica 3 is not on node n1.
    one!.transport.send(0, heartbeat(1, 2, 6));
    one!.transport.flush();
    await until(() => two!.handler.messages.length === 1, 'the honest message');
    expect(two!.handler.messages[0]!.message).toEqual(heartbeat(1, 2, 6));
    expect(two!.transport.drops().foreign).toBe(1);
  });

  it('are ignored once their replica is known to be on another node', async () => {
    const one = await nodes.start(1);
    const two = await nodes.start(2);
    one.transport.setPeers([two.identity]);
    await until(() => one.handler.connected.length === 1, 'the connection');
    one.transport.send(0, heartbeat(1, 2, 1));
    one.transport.flush();
    await until(() => two.handler.messages.length === 1, 'the first message');
    two.transport.setPeers([{ ...one.identity, nodeId: 'n3', nodeUid: 'uid-3' }]);
    one.transport.send(0, heartbeat(1, 2, 2));
    one.transport.flush();
    await until(() => two.transport.drops().foreign === 1, 'the message to be ignored');
    expect(two.handler.messages).toHaveLength(1);
  });
});

describe('a full queue', () => {
  it('drops replication, keeps heartbeats and reports the peer', async () => {
    const limits = { peerQueueBytesMax: 1_000_000 };
    const [one, two] = await nodes.startConnected(2, { limits });
    // Without a flush nothing is sent, which simulates a stalled stream.
    for (let index = 0; index < 30; index++) {
      one!.transport.send(0, append(1, 2, index, 100_000));
    }
    one!.transport.send(0, heartbeat(1, 2, 1));
    expect(one!.transport.drops().queueFull).toBe(21);
    expect(one!.transport.peers()[0]!.queuedBytes).toBeLessThan(1_100_000);
    expect(one!.handler.unreachable).toEqual([]);
    one!.transport.flush();
    expect(one!.handler.unreachable).toEqual([2]);
    await until(() => two!.handler.messages.length === 10, 'what fitted');
    expect(two!.handler.kinds()[0]).toBe('heartbeatRequest');
  });

  it('lets a heartbeat overtake queued entries', async () => {
    const limits = { writeAheadBytesMax: 100_000, frameBytesTarget: 100_000 };
    const [one, two] = await nodes.startConnected(2, { limits });
    for (let index = 0; index < 40; index++) {
      one!.transport.send(0, append(1, 2, index, 200_000));
    }
    one!.transport.flush();
    one!.transport.send(0, heartbeat(1, 2, 1));
    one!.transport.flush();
    await until(() => two!.handler.messages.length === 41, 'everything');
    expect(two!.handler.kinds().indexOf('heartbeatRequest')).toBeLessThan(5);
  });
});

describe('votes', () => {
  it('use a unary call and return as a Raft message', async () => {
    const [one, two] = await nodes.startConnected(2, { groups: [4] });
    one!.transport.send(4, voteRequest);
    await until(() => two!.handler.messages.length === 1, 'the request');
    expect(two!.handler.messages).toEqual([{ group: 4, message: voteRequest }]);
    const response = {
      kind: 'requestVoteResponse',
      from: 2,
      to: 1,
      term: 6,
      preVote: true,
      voteGranted: true,
      requestTerm: 8,
      clusterTime: 1234,
      clusterTimeTerm: 7,
    } as const;
    two!.transport.send(4, response);
    await until(() => one!.handler.messages.length === 1, 'the response');
    expect(one!.handler.messages).toEqual([{ group: 4, message: response }]);
  });

  it('requested by a removed candidate get a GONE response', async () => {
    const [one, two] = await nodes.startConnected(2);
    one!.transport.send(0, voteRequest);
    await until(() => two!.handler.messages.length === 1, 'the request');
    const gone = { kind: 'goneNotice', from: 2, to: 1, term: 9 } as const;
    two!.transport.send(0, gone);
    await until(() => one!.handler.messages.length === 1, 'the notice');
    expect(one!.handler.messages).toEqual([{ group: 0, message: gone }]);
  });

  it('get a GONE response from a node that has rejoined with a new id', async () => {
    const [one, two] = await nodes.startConnected(2);
    one!.transport.send(0, voteRequest);
    await until(() => two!.handler.messages.length === 1, 'the request');
    two!.transport.send(0, { kind: 'goneNotice', from: 7, to: 1, term: 9 });
    await until(() => one!.handler.messages.length === 1, 'the notice');
    expect(one!.handler.kinds()).toEqual(['goneNotice']);
  });

  it('that are cast after their call ended are counted as dropped', async () => {
    const limits = { voteTimeoutMs: 1 };
    const [one, two] = await nodes.startConnected(2, { limits });
    one!.transport.send(0, voteRequest);
    await until(() => two!.handler.messages.length === 1, 'the request');
    await until(() => {
      two!.transport.send(0, {
        kind: 'requestVoteResponse',
        from: 2,
        to: 1,
        term: 6,
        preVote: true,
        voteGranted: true,
        requestTerm: 8,
        clusterTime: 0,
        clusterTimeTerm: 0,
      });
      return two!.transport.drops().late > 0;
    }, 'the response to be late');
  });

  it('and TimeoutNow both use unary calls', async () => {
    const [one, two] = await nodes.startConnected(2, { groups: [2] });
    const message = {
      kind: 'timeoutNowRequest',
      from: 1,
      to: 2,
      term: 5,
      validTicks: 32,
      clusterTime: 7,
    } as const;
    one!.transport.send(2, message);
    await until(() => two!.handler.messages.length === 1, 'the request');
    expect(two!.handler.messages).toEqual([{ group: 2, message }]);
  });
});

describe('a peer that goes away', () => {
  it('is reported unreachable and dead at once, and reconnected on return', async () => {
    const [one, two] = await nodes.startConnected(2);
    await two!.transport.stop(0);
    await until(() => one!.handler.refused.length === 1, 'the refused connect');
    expect(one!.handler.unreachable).toContain(2);
    expect(one!.logger.lines.filter((line) => line.startsWith('warn peer lost'))).toHaveLength(1);
    const again = await nodes.start(2, { port: two!.port });
    await until(() => one!.handler.connected.length === 2, 'the connection');
    one!.transport.send(0, heartbeat(1, 2, 9));
    one!.transport.flush();
    await until(() => again.handler.messages.length === 1, 'a message to the new process');
    expect(one!.handler.refused).toEqual([2]);
  });

  it('or keeps dropping new connections is redialed with backoff', async () => {
    // Two processes share one identity, so their streams to the third node replace each other.
    const limits = { reconnectDelayMsMin: 3_600_000, reconnectDelayMsMax: 3_600_000 };
    const twins = [await nodes.start(1, { limits }), await nodes.start(1, { limits })] as const;
    const third = await nodes.start(2);
    for (const twin of twins) twin.transport.setPeers([third.identity]);
    const losses = (): number[] =>
      twins.map(({ logger }) => logger.lines.filter((line) => line.includes('peer lost')).length);
    const lossesMax = 4;
    await until(() => losses().some((count) => count === lossesMax), 'one that pauses');
    const loser = losses().indexOf(lossesMax);
    const winner = twins[1 - loser]!;
    for (let round = 1; round <= 50; round += 1) {
      await until(() => {
        winner.transport.send(0, heartbeat(1, 2, round));
        winner.transport.flush();
        return third.handler.messages.some(
          ({ message }) => message.kind === 'heartbeatRequest' && message.readRound === round,
        );
      }, `heartbeat ${round}`);
    }
    for (const count of losses()) expect(count).toBeLessThanOrEqual(lossesMax);
  });

  it('causes dropped messages instead of memory growth', async () => {
    const [one, two] = await nodes.startConnected(2);
    await two!.transport.stop(0);
    await until(() => one!.handler.refused.length === 1, 'the refused connect');
    one!.handler.unreachable.length = 0;
    one!.transport.send(0, append(1, 2, 1, 1000));
    one!.transport.flush();
    expect(one!.transport.drops().notConnected).toBe(1);
    expect(one!.handler.unreachable).toEqual([2]);
    expect(one!.transport.peers()[0]!.queuedBytes).toBe(0);
  });

  it('is redialed when its address changes, without affecting other peers', async () => {
    const all = await nodes.startConnected(3);
    const [one, two, three] = all;
    await two!.transport.stop(0);
    const moved = await nodes.start(2);
    one!.transport.setPeers([moved.identity, three!.identity]);
    await until(() => one!.handler.connected.length === 3, 'the connection');
    expect(one!.handler.connected.filter((id) => id === 'n3')).toHaveLength(1);
    expect(one!.handler.connected.at(-1)).toBe('n2');
  });

  it('keeps its connection when only its replica id changes', async () => {
    const [one, two] = await nodes.startConnected(2);
    one!.transport.setPeers([{ ...two!.identity, replicas: [{ group: 0, replicaId: 22 }] }]);
    one!.transport.send(0, heartbeat(1, 2, 1));
    one!.transport.send(0, heartbeat(1, 22, 2));
    one!.transport.flush();
    await until(() => two!.handler.messages.length === 1, 'the message');
    expect(two!.handler.messages[0]!.message.to).toBe(22);
    expect(one!.transport.drops().unknownPeer).toBe(1);
    expect(one!.handler.connected).toEqual(['n2']);
  });

  it('is no longer dialed once it is removed from the peers', async () => {
    const [one, two] = await nodes.startConnected(2);
    one!.transport.setPeers([]);
    expect(one!.transport.peers()).toEqual([]);
    // The stream that it opened to this node is not affected.
    two!.transport.send(0, heartbeat(2, 1, 4));
    two!.transport.flush();
    await until(() => one!.handler.messages.length === 1, 'the message');
  });
});

describe('a peer route', () => {
  it('overrides the advertised address', async () => {
    const two = await nodes.start(2);
    const peerRoutes = new Map([['n2', `localhost:${two.port}`]]);
    const one = await nodes.start(1, { peerRoutes });
    one.transport.setPeers([{ ...two.identity, raftAddress: 'nowhere.invalid:1' }]);
    await until(() => one.handler.connected.length === 1, 'the connection');
    expect(othersOf(one, [one, two])).toHaveLength(1);
  });
});
