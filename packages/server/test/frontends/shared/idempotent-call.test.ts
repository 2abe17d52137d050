import { CasheError } from '@cashe/client/core';
import {
  bytesOfBinary,
  decodeCommandRequest,
  encodeCommandResult,
  encodeReply,
  opFor,
  unitOf,
} from '@cashe/codec';
import { BindingGate } from '../../../src/frontends/shared/binding-gate.js';
import { NodeShards } from '../../../src/frontends/shared/commands/node-shards.js';
import { IdempotentCall } from '../../../src/frontends/shared/idempotent-call.js';
import { realScheduler } from '../../../src/system/real-time.js';

function newCall(isKeyUnique = false): IdempotentCall {
  const calls = { hello: () => undefined, groupsWith: () => [0], outdatedMember: () => undefined };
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

it('gives a unique key the token of 0.13.0, whose nodes may get the retry', async () => {
  const tokens = [];
  await newCall(true).runOps([opFor.set('k', Buffer.from('value'), 0, false)], async ([op]) => {
    tokens.push(Buffer.from(op.idempotency, 'latin1').toString('hex'));
    return [{ kind: 'written' }];
  });
  expect(tokens).toEqual(['c9dbb68f6ce2922386621192cdb10042af19e4730001000003e800']);
});

it('does not get the recorded replies when a flush must visit the shards again', async () => {
  const recorded = new Map<number, string>();
  const run = async ({ value }) => {
    const { step } = decodeCommandRequest(value).units[0].idempotency;
    const firstSlot = recorded.size === 0 ? 1 : 0;
    if (!recorded.has(step)) recorded.set(step, encodeReply([[0, firstSlot, 1024], 'done'], 3));
    const result = encodeCommandResult({ replies: [recorded.get(step)], missingScripts: [] });
    return { kind: 'written', result: bytesOfBinary(result) };
  };
  const flush = unitOf(['flushall']);
  const unit = newCall().unit(flush, { database: 0, protocol: 3, run }, false);
  expect(await unit.run(flush)).toBe('done');
});

it('gives SWAPDB the same record in one shard and across shards', async () => {
  const tokens = [];
  const run = async ({ value }) => {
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
