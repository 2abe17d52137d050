// Tests that a forwarding node propagates cancellation to the leader.

import type { ForwardedCall, ForwardedResponse } from '@cashe/host';
import { afterEach, describe, expect, it } from '@jest/globals';
import { originOf } from '../support/origins.js';
import { type TestNode, TestNodes, until } from './support/nodes.js';

const nodes = new TestNodes();
afterEach(async () => {
  await nodes.stopAll();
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
});
