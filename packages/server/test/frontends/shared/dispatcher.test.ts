// Tests the dispatcher through a minimal line-based frontend, which shows how little a frontend
// must implement itself.

import { failureOf, opOf, readOf, writtenOf } from '@cashe/engine/handlers';
import { noAudit } from '@cashe/host';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { defaultGrpcLimits } from '../../../src/config/grpc-limits.js';
import { removeMemberCall } from '../../../src/frontends/shared/admin-calls.js';
import { Authenticator } from '../../../src/frontends/shared/authenticate.js';
import {
  type CallContext,
  createDispatcher,
  type Dispatcher,
  type Verb,
} from '../../../src/frontends/shared/dispatcher.js';
import { outcomeTexts } from '../../../src/frontends/shared/failure.js';
import { FakeCalls } from '../../support/fake-calls.js';
import { originOf } from '../../support/origins.js';

let calls: FakeCalls;
let dispatcher: Dispatcher;
/** The time left for the next call. */
let leftMs: number | undefined;
let leave: () => void;

function start(unaryCallsMax: number): void {
  calls = new FakeCalls();
  const authenticator = new Authenticator({
    policy: () => calls.access(),
    tlsOn: false,
    audit: noAudit,
  });
  dispatcher = createDispatcher({
    calls,
    limits: { ...defaultGrpcLimits, unaryCallsMax },
    authenticator,
  });
  leftMs = undefined;
}

beforeEach(() => start(100));
afterEach(() => {
  calls.release();
  return dispatcher.close();
});

/** The frontend. Accepts `get KEY`, `set KEY VALUE` and `removeMember ID`. */
async function query(line: string): Promise<string> {
  const [verb = '', key = '', value = ''] = line.split(' ');
  const verbs: Readonly<Record<string, (call: CallContext) => Promise<string>>> = {
    get: async (call) => {
      const { result } = readOf((await call.run([opOf({ kind: 'get', key })]))[0]);
      return result.found ? Buffer.from(result.value).toString() : 'nothing';
    },
    set: async (call) => {
      const op = opOf({ kind: 'set', key, value: Buffer.from(value) });
      return `revision ${writtenOf((await call.run([op]))[0]).revision}`;
    },
    removeMember: async (call) => {
      await call.send(removeMemberCall({ nodeId: key, replace: false }), 'removed');
      return 'removed';
    },
  };
  const received = {
    verb: verb as Verb,
    origin: originOf('client/lines'),
    leftMs,
    traceparent: undefined,
    onCancelled: (listener: () => void) => {
      leave = listener;
    },
  };
  try {
    return await dispatcher.serve(
      'unary',
      received,
      (call) => verbs[verb]?.(call) as Promise<string>,
    );
  } catch (error) {
    const failure = failureOf(error);
    if (failure === undefined) throw error;
    return `${failure.code} ${outcomeTexts[failure.outcome]}: ${failure.message}`;
  }
}

describe('a minimal line-based frontend', () => {
  it('serves keys in one session shared by all calls of a principal', async () => {
    expect(await query('get a')).toBe('nothing');
    expect(await query('set a 1')).toBe('revision 1');
    expect(await query('get a')).toBe('1');
    expect([...calls.principals]).toEqual(['client/lines']);
  });

  it('reports what is wrong with a request', async () => {
    expect(await query('get')).toBe('INVALID_ARGUMENT not_committed: the key is empty');
    const rejected = await query('removeMember a/b');
    expect(rejected).toMatch(/^INVALID_ARGUMENT not_committed: node_id is "a\/b"; 1 to 64 of/);
    expect(calls.adminCalls).toEqual([]);
  });

  it.each([
    ['get', undefined, 4_000],
    ['get', 100_000, 60_000],
    ['removeMember', undefined, 30_000],
    ['removeMember', 1_000, 980],
    ['removeMember', 10, 5],
  ])('for %s with %s ms left, allows %d ms', async (verb, left, expected) => {
    leftMs = left;
    let remainingMs: number | undefined;
    const received = { verb: verb as Verb, origin: originOf('client/lines'), leftMs };
    const rest = { traceparent: undefined, onCancelled: () => undefined };
    await dispatcher.serve('unary', { ...received, ...rest }, async (call) => {
      ({ remainingMs } = call.requester());
    });
    expect(remainingMs).toBe(expected);
  });

  it('gets an error when there are too many calls or the node ends them', async () => {
    await dispatcher.close();
    start(1);
    calls.hold();
    const held = query('get a');
    await calls.held();
    expect(await query('get b')).toMatch(/^RESOURCE_EXHAUSTED not_committed: at most 1 /);
    expect(dispatcher.openCount).toBe(1);
    const idle = new Promise<void>((resolve) => dispatcher.onIdle(resolve));
    dispatcher.endAll({ code: 'UNAVAILABLE', outcome: 'unknown', message: 'over' });
    expect(await held).toBe('UNAVAILABLE not_committed: over');
    await idle;
  });

  it('only needs to report that its caller has disconnected', async () => {
    calls.hold();
    const held = query('removeMember raft1');
    await calls.held();
    expect(calls.adminSignals[0]?.aborted).toBe(false);
    leave();
    expect(calls.adminSignals[0]?.aborted).toBe(true);
    calls.adminResponse = { kind: 'admin', result: 'removed' };
    calls.release();
    expect(await held).toBe('removed');
  });
});
