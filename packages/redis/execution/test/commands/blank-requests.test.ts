import { blankFor, decodeCommandRequest } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { execute, repliesOf, startCommands } from '../support/command-client.js';

it.each([1, 9000])(
  "a node's own command with %i bytes runs once, whether its attempts are local or forwarded",
  async (size) => {
    const { sim, client, leader } = await startCommands();
    const op = execute(`RPUSH list ${'x'.repeat(size)}`);
    const request = decodeCommandRequest(op.value);
    const ops = [{ ...op, value: blankFor(request), request }];
    const send = async (node, sequence) => repliesOf(await client.write(node, ops, { sequence }));
    expect(await send(leader, 1)).toEqual([1]);
    sim.isolate(leader, true);
    const next = await sim.waitForLeader(leader);
    sim.isolate(leader, false);
    await sim.converge();
    expect(leader.replica.leads).toBe(false);
    expect(await send(leader, 1)).toEqual([1]);
    expect(await send(leader, 2)).toEqual([2]);
    expect(await send(next, 2)).toEqual([2]);
  },
);
