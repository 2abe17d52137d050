// Tests that a forwarding node propagates cancellation to the leader, except to an older release,
// which would end the stream on the unknown message.

import type { ForwardedCall, ForwardedResponse } from '@cashe/host';
import {
  type AppendEntriesRequest,
  AppendEntriesResponse,
  type ForwardRequest,
  ForwardResponse,
  PeerHello,
  RaftService,
} from '@cashe/proto';
import { Server, ServerCredentials, type ServerDuplexStream } from '@grpc/grpc-js';
import { afterEach, describe, expect, it } from '@jest/globals';
import { originOf } from '../support/origins.js';
import { type TestNode, TestNodes, until } from './support/nodes.js';

const nodes = new TestNodes();
let older: Server | undefined;
afterEach(async () => {
  await nodes.stopAll();
  older?.forceShutdown();
});

function leave(signal?: AbortSignal): ForwardedCall {
  const call = { kind: 'removeMember', nodeId: 'n3', replace: false } as const;
  return { kind: 'admin', call, origin: originOf('admin/x'), remainingMs: 60_000, signal };
}

function forward(from: TestNode, call: ForwardedCall): (ForwardedResponse | undefined)[] {
  const responses: (ForwardedResponse | undefined)[] = [];
  from.transport.forward({ group: 0, replicaId: 2 }, call, (response) => responses.push(response));
  return responses;
}

/** Whether each request's signal is aborted on the leader, in request order. */
function left(leader: TestNode): readonly (boolean | undefined)[] {
  const { forwarded } = leader.handler;
  return forwarded.map(({ call }) => call.kind === 'admin' && call.signal?.aborted);
}

describe('cancellation of a forwarded request', () => {
  it('reaches the leader', async () => {
    const [one, two] = await nodes.startConnected(2);
    const [early, late] = [new AbortController(), new AbortController()];
    const responses = [forward(one!, leave(early.signal)), forward(one!, leave(late.signal))];
    // Cancel before the hellos have been exchanged.
    early.abort();
    await until(() => left(two!)[0] === true, 'the first to leave');
    expect(left(two!)).toEqual([true, false]);
    late.abort();
    await until(() => left(two!)[1] === true, 'the second to leave');
    for (const { response } of two!.handler.forwarded)
      response({ kind: 'admin', result: 'removed' });
    await until(() => responses.every((list) => list.length === 1), 'the responses');
    expect(one!.logger.lines.filter((line) => line.includes('lost'))).toEqual([]);
  });

  it('is implied when the forwarding node disconnects', async () => {
    const [one, two] = await nodes.startConnected(2);
    forward(one!, leave());
    await until(() => two!.handler.forwarded.length === 1, 'the call');
    expect(left(two!)).toEqual([false]);
    await one!.transport.stop(0);
    await until(() => left(two!)[0] === true, 'the end of the stream');
  });

  it('is not sent to an older release', async () => {
    const one = await nodes.start(1);
    const received: ForwardRequest[] = [];
    const port = await olderNode(received);
    const replicas = [{ group: 0, replicaId: 2 }];
    const two = { nodeId: 'n2', nodeUid: 'uid-2', raftAddress: `127.0.0.1:${port}`, replicas };
    one.transport.setPeers([two]);
    await until(() => one.handler.connected.length === 1, 'the connection');
    const caller = new AbortController();
    forward(one, leave(caller.signal));
    await until(() => received.length === 2, 'the call');
    caller.abort();
    forward(one, leave());
    await until(() => received.length === 3, 'the next call');
    const reported = received.map(({ kind }) => kind?.$case === 'admin' && kind.value.callerLeft);
    expect(reported).toEqual([false, false, false]);
  });
});

/** Starts a fake node of protocol version 1 that sends only its hello. Resolves to its port. */
function olderNode(received: ForwardRequest[]): Promise<number> {
  const hello = PeerHello.fromPartial({
    protocolVersions: [1],
    clusterId: 'c1',
    nodeId: 'n2',
    nodeUid: 'uid-2',
  });
  const { appendEntries, forward: forwards } = RaftService;
  older = new Server();
  older.addService(
    { appendEntries, forward: forwards },
    {
      appendEntries: (call: ServerDuplexStream<AppendEntriesRequest, AppendEntriesResponse>) => {
        call.on('error', () => undefined);
        call.once('data', () => call.write(AppendEntriesResponse.fromPartial({ hello })));
      },
      forward: (call: ServerDuplexStream<ForwardRequest, ForwardResponse>) => {
        call.on('error', () => undefined);
        call.on('data', (request: ForwardRequest) => {
          received.push(request);
          if (request.kind?.$case !== 'hello') return;
          call.write(ForwardResponse.fromPartial({ kind: { $case: 'hello', value: hello } }));
        });
      },
    },
  );
  const server = older;
  return new Promise((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, port) => {
      if (error === null) resolve(port);
      else reject(error);
    });
  });
}
