import { Code, Consistency, FORMAT_VERSION, Outcome } from '@cashe/codec';
import type {
  AdminCall,
  AdminResponse,
  ForwardedCall,
  ForwardedResponse,
  MemberView,
  ReplicaPlace,
} from '@cashe/host';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { remainingMsOf } from '../../src/rpc/forward-codec.js';
import { originOf } from '../support/origins.js';
import { type TestNode, TestNodes, until } from './support/nodes.js';

const nodes = new TestNodes();
afterEach(() => nodes.stopAll());
afterEach(() => void jest.restoreAllMocks());

const ops = Uint8Array.of(1, 2, 3);
const writeCall: ForwardedCall = {
  kind: 'write',
  origin: originOf('client/a'),
  batch: {
    kind: 'write',
    transmission: 900,
    group: 1,
    session: 12,
    sequence: 4,
    firstOutstanding: 3,
    remainingMs: 800,
    ops,
  },
};
const writeResponse: ForwardedResponse = {
  kind: 'write',
  transmission: 0,
  code: Code.OK,
  outcome: Outcome.COMMITTED,
  message: '',
  firstRevision: 77,
  exceptions: [{ index: 1, code: Code.NOT_FOUND, message: '', revision: 0 }],
};
const readCall: ForwardedCall = {
  kind: 'read',
  origin: originOf('client/a'),
  batch: {
    kind: 'read',
    transmission: 901,
    group: 1,
    consistency: Consistency.LINEARIZABLE,
    remainingMs: 800,
    ops,
  },
};
const openCall: ForwardedCall = {
  kind: 'open',
  origin: originOf('client/a'),
  open: { kind: 'open', transmission: 902, group: 1, remainingMs: 100 },
};
const closeCall: ForwardedCall = {
  kind: 'close',
  origin: originOf('client/a'),
  close: { kind: 'close', transmission: 903, group: 1, session: 5 },
};

/** Forwards a call from node one to node two and collects the responses. */
function forward(one: TestNode, call: ForwardedCall): (ForwardedResponse | undefined)[] {
  const responses: (ForwardedResponse | undefined)[] = [];
  one.transport.forward({ group: 0, replicaId: 2 }, call, (response) => responses.push(response));
  return responses;
}

describe('a forwarded call', () => {
  it('is renumbered on the stream, and its response has the original number', async () => {
    const [one, two] = await nodes.startConnected(2);
    const responses = forward(one!, writeCall);
    await until(() => two!.handler.forwarded.length === 1, 'the call');
    const { call, response } = two!.handler.forwarded[0]!;
    if (call.kind !== 'write' || writeCall.kind !== 'write') throw new Error(call.kind);
    expect({ ...call.batch, ops: Uint8Array.from(call.batch.ops) }).toEqual({
      ...writeCall.batch,
      transmission: 1,
    });
    expect(call.origin).toEqual(originOf('client/a'));
    response(writeResponse);
    await until(() => responses.length === 1, 'the response');
    expect(responses).toEqual([{ ...writeResponse, transmission: 900 }]);
  });

  it.each([0, 3_600_000, -3_600_000])(
    'is rejected once if it is a delayed write, with clocks that differ by %i ms',
    async (skewMs) => {
      const [one, two] = await nodes.startConnected(2);
      if (writeCall.kind !== 'write') throw new Error(writeCall.kind);
      const clock = jest.spyOn(Date, 'now');
      const { forwarded } = two!.handler;
      let nowMs = Date.now();
      const arrives = async (sequence: number, delayMs: number): Promise<boolean> => {
        const origin = { principal: 'app', address: '' };
        clock.mockReturnValue(nowMs - skewMs);
        const batch = { ...writeCall.batch, sequence };
        const responses = forward(one!, { ...writeCall, origin, batch });
        nowMs += delayMs;
        clock.mockReturnValue(nowMs);
        await until(() => responses.length + forwarded.length > 0, 'the call or its rejection');
        if (forwarded.pop() !== undefined) return true;
        expect(responses).toMatchObject([{ code: Code.RETRY, outcome: Outcome.NOT_COMMITTED }]);
        return false;
      };
      expect((await arrives(1, 0)) || (await arrives(1, 0))).toBe(true);
      expect([await arrives(2, 400), await arrives(3, 600)]).toEqual([true, false]);
      // Only the resend of the same batch is exempt, and it shows that the link stays slow.
      expect([await arrives(4, 600), await arrives(4, 600)]).toEqual([false, true]);
      expect(await arrives(5, 600)).toBe(true);
      expect([await arrives(6, 0), await arrives(7, 600)]).toEqual([true, false]);
    },
  );

  it('may be a read, an open or a close, completed in any order', async () => {
    const [one, two] = await nodes.startConnected(2);
    const responses = [readCall, openCall, closeCall].map((call) => forward(one!, call));
    await until(() => two!.handler.forwarded.length === 3, 'the calls');
    expect(two!.handler.forwarded.map(({ call }) => call.kind)).toEqual(['read', 'open', 'close']);
    const session = { kind: 'session', code: Code.OK, message: '', session: 5 } as const;
    two!.handler.forwarded[2]!.response({ ...session, transmission: 0 });
    two!.handler.forwarded[1]!.response({ ...session, transmission: 0, session: 6 });
    const read = { kind: 'read', code: Code.OK, message: '', revision: 3, ageMs: 0 } as const;
    two!.handler.forwarded[0]!.response({ ...read, transmission: 0, results: [] });
    await until(() => responses.every((list) => list.length === 1), 'the responses');
    expect(responses.map((list) => list[0])).toMatchObject([
      { kind: 'read', transmission: 901, revision: 3 },
      { kind: 'session', transmission: 902, session: 6 },
      { kind: 'session', transmission: 903, session: 5 },
    ]);
  });

  it('must retry if too many large responses are unsent, and no other call is lost', async () => {
    const [one, two] = await nodes.startConnected(2, {
      limits: { forwardAnswerBytesMax: 100_000 },
    });
    const calls = [...Array(5).fill(writeCall), readCall, writeCall];
    const received = calls.map((call) => forward(one!, call));
    await until(() => two!.handler.forwarded.length === calls.length, 'the calls');
    const value = new Uint8Array(100_000);
    const exceptions = [{ index: 0, code: Code.OK, message: '', revision: 0, result: value }];
    const read = { kind: 'read', code: Code.OK, message: '', revision: 3, ageMs: 0 };
    const responses = [
      ...Array(5).fill({ ...writeResponse, exceptions }),
      { ...read, transmission: 0, results: [{ found: true, value }] },
      writeResponse,
    ];
    for (const [at, { response }] of two!.handler.forwarded.entries()) response(responses[at]);
    await until(() => received.every((list) => list.length === 1), 'the responses');
    expect(received.map(([one]) => [one?.code, one?.outcome])).toEqual([
      ...Array(4).fill([Code.OK, Outcome.COMMITTED]),
      [Code.BUSY, Outcome.UNKNOWN],
      [Code.RETRY, undefined],
      [Code.OK, Outcome.COMMITTED],
    ]);
  });

  it('has an unknown outcome if its response is lost', async () => {
    const [one, two] = await nodes.startConnected(2);
    const responses = forward(one!, writeCall);
    await until(() => two!.handler.forwarded.length === 1, 'the call');
    await two!.transport.stop(0);
    await until(() => responses.length === 1, 'the loss');
    expect(responses).toEqual([undefined]);
  });

  it('has an unknown outcome if its deadline passes without a response', async () => {
    const [one, two] = await nodes.startConnected(2, { limits: { forwardGraceMs: 0 } });
    const responses = forward(one!, openCall);
    await until(() => two!.handler.forwarded.length === 1, 'the call');
    await until(() => responses.length === 1, 'the deadline');
    expect(responses).toEqual([undefined]);
  });

  it('has its timeout capped by the serving node', async () => {
    const limits = { forwardMsMax: 500 };
    const [one, two] = await nodes.startConnected(2, { limits });
    const remainingMs = 2 ** 32 - 1;
    if (writeCall.kind !== 'write' || readCall.kind !== 'read') throw new Error('not a batch');
    if (openCall.kind !== 'open') throw new Error('not an open');
    const call: AdminCall = { kind: 'listMembers' };
    const calls: ForwardedCall[] = [
      { ...writeCall, batch: { ...writeCall.batch, remainingMs } },
      { ...readCall, batch: { ...readCall.batch, remainingMs } },
      { ...openCall, open: { ...openCall.open, remainingMs } },
      { kind: 'admin', origin: originOf('client/a'), remainingMs, call },
      openCall,
    ];
    for (const each of calls) forward(one!, each);
    await until(() => two!.handler.forwarded.length === calls.length, 'the calls');
    const boundsMs = two!.handler.forwarded.map((forwarded) => remainingMsOf(forwarded.call));
    expect(boundsMs).toEqual([500, 500, 500, 500, 100]);
  });

  it('to a node that is not connected is certainly not committed', async () => {
    const one = await nodes.start(1);
    const two = await nodes.start(2, { clusterId: 'c2' });
    one.transport.setPeers([two.identity]);
    expect(forward(one, writeCall)).toMatchObject([
      { kind: 'write', transmission: 900, code: Code.UNAVAILABLE, outcome: Outcome.NOT_COMMITTED },
    ]);
    expect(forward(one, readCall)).toMatchObject([{ transmission: 901, code: Code.UNAVAILABLE }]);
    expect(forward(one, closeCall)).toMatchObject([{ transmission: 903, code: Code.UNAVAILABLE }]);
  });

  it('above the in-flight limit is rejected as not committed', async () => {
    const [one, two] = await nodes.startConnected(2, { limits: { forwardsInFlightMax: 2 } });
    const [first, second] = [forward(one!, writeCall), forward(one!, writeCall)];
    expect(forward(one!, writeCall)).toMatchObject([
      { code: Code.BUSY, outcome: Outcome.NOT_COMMITTED },
    ]);
    await until(() => two!.handler.forwarded.length === 2, 'the calls');
    for (const { response } of two!.handler.forwarded) response(writeResponse);
    await until(() => first.length + second.length === 2, 'the responses');
    const third = forward(one!, writeCall);
    await until(() => two!.handler.forwarded.length === 3, 'the next call');
    two!.handler.forwarded[2]!.response(writeResponse);
    await until(() => third.length === 1, 'its response');
  });
});

describe('a forwarded admin call', () => {
  const member: MemberView = {
    nodeId: 'n1',
    nodeUid: 'u1',
    clientAddress: 'a:1',
    raftAddress: 'b:1',
    replicaId: 4,
    role: 'learner',
    leaving: true,
    leader: false,
    matchIndex: 9,
    zone: 'z',
    cordoned: true,
  };
  const add: AdminCall = {
    kind: 'addMember',
    nodeId: 'n9',
    nodeUid: 'u9',
    clientAddress: 'a:9',
    raftAddress: 'b:9',
    formatVersionMax: FORMAT_VERSION,
    clusterId: 'c1',
    rejoin: true,
    roomBytes: 5,
    zone: 'z',
  };
  const genesisRecord = Uint8Array.of(9, 9);
  const added = { clusterId: 'c1', replicaId: 4, genesisRecord, members: [member] };
  const leader = { group: 1, term: 5, nodeId: 'n1', clientAddress: 'a:1' };
  const rejected = { code: Code.BUSY, outcome: Outcome.NOT_COMMITTED, message: 'later' };

  const replica: ReplicaPlace = {
    group: 2,
    nodeId: 'n1',
    replicaId: 70,
    role: 'learner',
    leaving: true,
    leader: false,
  };
  const members: AdminResponse = {
    kind: 'admin',
    result: 'members',
    members: [member],
    replicas: [replica],
    slots: [512, 1, 1024, 2],
    splitting: 1,
    waitsFor: ['n2 is taking in a replica'],
    progress: { replicasInPlace: 5, replicasWanted: 6, slotsMoved: 128, slotsToMove: 512 },
  };

  it.each<[AdminCall, AdminResponse]>([
    [{ kind: 'listMembers' }, members],
    [add, { kind: 'admin', result: 'added', ...added }],
    [
      { kind: 'removeMember', nodeId: 'n2', replace: true },
      { kind: 'admin', result: 'removed' },
    ],
    [
      { kind: 'readmitMember', nodeId: 'n2' },
      { kind: 'admin', result: 'readmitted' },
    ],
    [
      { kind: 'cordonMember', nodeId: 'n2' },
      { kind: 'admin', result: 'cordonSet' },
    ],
    [
      { kind: 'uncordonMember', nodeId: 'n2' },
      { kind: 'admin', result: 'cordonSet' },
    ],
    [
      { kind: 'moveReplica', group: 2, from: 'n1', to: 'n2' },
      { kind: 'admin', result: 'replicaMoving' },
    ],
    [
      { kind: 'splitGroup', group: 0, into: 3 },
      { kind: 'admin', result: 'splitting', groups: [1, 2, 3] },
    ],
    [{ kind: 'cancelReshard' }, { kind: 'admin', result: 'cancelling', group: 2 }],
    [
      { kind: 'mergeGroup', group: 2, into: 0 },
      { kind: 'admin', result: 'merging', group: 2, into: 1 },
    ],
    [
      { kind: 'transferLeadership', group: 1, nodeId: 'n2' },
      { kind: 'admin', result: 'transferred', ...leader },
    ],
    [{ kind: 'listMembers' }, { kind: 'admin', result: 'rejected', ...rejected }],
  ])('%j and its response arrive intact', async (call, response) => {
    const [one, two] = await nodes.startConnected(2);
    const sent: ForwardedCall = {
      kind: 'admin',
      call,
      origin: originOf('admin/x'),
      remainingMs: 900,
    };
    const responses = forward(one!, sent);
    await until(() => two!.handler.forwarded.length === 1, 'the call');
    expect(two!.handler.forwarded[0]!.call).toMatchObject(sent);
    two!.handler.forwarded[0]!.response(response);
    await until(() => responses.length === 1, 'the response');
    expect(JSON.stringify(responses[0])).toBe(JSON.stringify(plain(response)));
  });

  /** Decoded bytes are Buffers, which do not compare equal to Uint8Arrays. */
  function plain(response: AdminResponse): object {
    if (response.result !== 'added') return response;
    return { ...response, genesisRecord: Buffer.from(response.genesisRecord) };
  }
});
