import { CasheError } from '@cashe/client/core';
import {
  bytesOfBinary,
  decodeCommandRequest,
  decodeIdempotencyToken,
  encodeCommandResult,
  encodeReply,
  opFor,
  unitOf,
} from '@cashe/codec';
import { BindingGate } from '../../../src/frontends/shared/binding-gate.js';
import { NodeShards } from '../../../src/frontends/shared/commands/node-shards.js';
import { IdempotentCall } from '../../../src/frontends/shared/idempotent-call.js';
import { realScheduler } from '../../../src/system/real-time.js';

function newCall(isKeyUnique = false, formatMax = 24): IdempotentCall {
  const outdatedMember = (format: number) => (format > formatMax ? 'old' : undefined);
  const calls = { hello: () => undefined, groupsWith: () => [0], outdatedMember };
  const node = {
    calls,
    limits: { idempotencyTtlMs: 1000 },
    shards: new NodeShards(calls),
    bindings: new BindingGate({ ...calls, deadlineClockMs: () => 0 }, realScheduler),
  };
  return IdempotentCall.of(node, { idempotencyKey: 'key', isKeyUnique }, 60_000);
}

it('fails a batch with a retryable code if one outcome is unknown', async () => {
  const call = newCall();
  const error = new CasheError('UNKNOWN_OUTCOME', 'lost', { outcome: 'unknown' });
  const run = async () => [{ kind: 'written' }, { kind: 'failed', error }];
  const thrown = await call.runOps(['a', 'b'].map(opFor.delete), run).catch((one) => one);
  expect(call.explain(thrown).failure).toMatchObject({ code: 'UNAVAILABLE', outcome: 'unknown' });
});

it('says why a batch with a rejected op has an unknown outcome', async () => {
  const error = new CasheError('UNAVAILABLE', 'not sent', { outcome: 'notCommitted' });
  const run = async () => [{ kind: 'written' }, { kind: 'failed', error }];
  await expect(newCall().runOps(['a', 'b'].map(opFor.delete), run)).rejects.toThrow(
    'not sent; other ops of the batch may have taken effect',
  );
});

const TOO_NEW = 'node old runs a release that does not know this: upgrade it first';
const tooNew = {
  kind: 'failed',
  error: new CasheError('INVALID_ARGUMENT', TOO_NEW, { outcome: 'notCommitted' }),
};
const UNIQUE_TOKEN = 'c9dbb68f6ce2922386621192ca8e75a24e736aef0001000003e808';
const TOKEN_OF_0_13 = 'c9dbb68f6ce2922386621192cdb10042af19e4730001000003e800';

function replied(reply: string) {
  const result = encodeCommandResult({ replies: [reply], missingScripts: [] });
  return { kind: 'written', result: bytesOfBinary(result) };
}

it.each([
  [24, 24, [UNIQUE_TOKEN]],
  [23, 23, [TOKEN_OF_0_13]],
  [24, 23, [UNIQUE_TOKEN, TOKEN_OF_0_13]],
])(
  'sends a unique key if the node sees format %d and the leader %d',
  async (own, leaders, sent) => {
    const tokens = [];
    const set = opFor.set('k', Buffer.from('value'), 0, false);
    const settled = await newCall(true, own).runOps([set], async ([{ idempotency }]) => {
      tokens.push(Buffer.from(idempotency, 'latin1').toString('hex'));
      return [
        leaders < 24 && decodeIdempotencyToken(idempotency).isUnique ? tooNew : { kind: 'written' },
      ];
    });
    expect([tokens, settled]).toEqual([sent, [{ kind: 'written' }]]);
  },
);

it.each([
  [24, 24, 'record record invalidateTag record'],
  [23, 23, 'echo ping invalidateTag echo'],
  [24, 23, 'record echo ping invalidateTag echo'],
])(
  'records an invalidation if the node sees format %d and the leader %d',
  async (own, leaders, sent) => {
    const names = [];
    await newCall(false, own).runOps([opFor.invalidateTag('t')], async ([{ kind, value }]) => {
      const isCommand = kind === 'execute' || kind === 'query';
      names.push(isCommand ? decodeCommandRequest(value).units[0].commands[0][0] : kind);
      if (!isCommand) return [kind === 'record' && leaders < 24 ? tooNew : { kind: 'written' }];
      return [replied(names.at(-1) === 'ping' ? '+PONG\r\n' : '$0\r\n\r\n')];
    });
    expect(names.join(' ')).toBe(sent);
  },
);

it('sends a command again if its leader accepts no unique token yet', async () => {
  const run = async ({ value }) => {
    const { isUnique } = decodeCommandRequest(value).units[0].idempotency;
    return replied(isUnique ? `-ERR ${TOO_NEW}\r\n` : ':1\r\n');
  };
  const add = unitOf(['incr', 'n']);
  expect(await newCall(true).unit(add, { database: 0, protocol: 3, run }, false).run(add)).toBe(1);
});

it('does not get the recorded replies when a flush must visit the shards again', async () => {
  const recorded = new Map<number, string>();
  const run = async ({ value }) => {
    const { step } = decodeCommandRequest(value).units[0].idempotency;
    const firstSlot = recorded.size === 0 ? 1 : 0;
    if (!recorded.has(step)) recorded.set(step, encodeReply([[0, firstSlot, 1024], 'done'], 3));
    return replied(recorded.get(step));
  };
  const flush = unitOf(['flushall']);
  const unit = newCall().unit(flush, { database: 0, protocol: 3, run }, false);
  expect(await unit.run(flush)).toBe('done');
});

it('gives SWAPDB the same record in one shard and across shards', async () => {
  const tokens = [];
  const run = async ({ kind, value }) => {
    if (kind === 'record') return { kind: 'written' };
    const [{ commands, idempotency }] = decodeCommandRequest(value).units;
    const isFirst = commands[0][0] === 'swapdb' && tokens.push(idempotency) === 1;
    const crossing = isFirst ? { shard: 1, bounds: [] } : undefined;
    const result = encodeCommandResult({ replies: ['+OK\r\n'], missingScripts: [], crossing });
    return { kind: 'written', result: bytesOfBinary(result) };
  };
  const swap = unitOf(['swapdb', '0', '1']);
  await newCall().unit(swap, { database: 0, protocol: 3, run }, false).run(swap);
  expect(tokens).toEqual([tokens[0], { ...tokens[0], mustBind: false }]);
});
