// Order per key: a real pipeline against shards that respond late, in part and in any order.

import { KeyGroups, noKeyGroups } from '@cashe/codec';
import { listedKeys } from '@cashe/commands';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import { connection, KEYS } from './support/scripted-shards.js';

const SCRIPT = ['EVALSHA', 'a'.repeat(40), '1'];

beforeEach(
  () => void jest.useFakeTimers({ doNotFake: ['queueMicrotask', 'hrtime', 'setImmediate'] }),
);
afterEach(() => void jest.useRealTimers());

const key = fc.constantFrom(...KEYS);
const oneKeyUnit = fc.oneof(
  key.map((one) => [['APPEND', one]]),
  key.map((one) => [['HGET', one]]),
  key.map((one) => [[...SCRIPT, one]]),
);
const anyUnit = fc.oneof(
  { weight: 30, arbitrary: oneKeyUnit },
  fc.tuple(key, key).map((keys) => keys.map((one) => ['APPEND', one])),
  fc.tuple(key, key).map((keys) => [['SMOVE', ...keys]]),
  fc.constant([['PUBLISH', 'news']]),
);
const layouts = [
  [4],
  [3],
  [4, KeyGroups.parse('k1 k2 k3')],
  [4, noKeyGroups, { parts: [{ first: 0, end: 600 }] }],
];
const stepsOf = (unit, ...others) =>
  fc.array(
    fc.oneof(
      { weight: 4, arbitrary: fc.record({ units: fc.array(unit, { maxLength: 6 }) }) },
      { weight: 4, arbitrary: fc.record({ at: fc.nat(9), count: fc.nat(4) }) },
      { weight: 2, arbitrary: fc.record({ layout: fc.constantFrom(...layouts) }) },
      ...others,
    ),
    { minLength: 10, maxLength: 40 },
  );

async function play(steps, check = (_connection) => undefined) {
  const one = connection();
  const keysOfUnits = [];
  for (let run = 0; run < 16; run++) one.port.scriptReach.stayed({ commands: [SCRIPT] });
  const fences = [];
  for (const { at, count, isPerKey, layout, units } of steps) {
    for (const commands of units ?? []) {
      if (commands === 'fence') {
        fences.push(keysOfUnits.length);
        one.pipeline.fence();
        continue;
      }
      const numbered = commands.map((args) => [...args, `${keysOfUnits.length}`]);
      keysOfUnits.push(numbered.flatMap(listedKeys));
      one.add(...numbered);
    }
    if (layout) one.reshard(...layout);
    if (isPerKey !== undefined) one.port.isOrderedPerKey = isPerKey;
    one.pipeline.send();
    check(one);
    if (at !== undefined) await one.respond(at, count);
  }
  await one.respond(0);
  await one.drain();
  expect(one.written).toEqual(keysOfUnits.map((_, number) => `${number}`));
  expect(one.pipeline.heldBytes).toBe(0);
  return { effects: one.effects, fences, keysOfUnits };
}

it('runs the units of each key once and in order, and replies in order', async () => {
  const writes = anyUnit.filter(([[name]]) => name !== 'HGET');
  const steps = stepsOf(writes, fc.record({ isPerKey: fc.boolean() }));
  const property = fc.asyncProperty(steps, async (given) => {
    const { effects, keysOfUnits } = await play(given);
    expect(effects.toSorted((a, b) => a - b)).toEqual(keysOfUnits.map((_, number) => number));
    const areOrdered = (a, b) => a.length === 0 || b.length === 0 || a.some((k) => b.includes(k));
    const overtakers = effects.filter((number, at) =>
      effects
        .slice(at)
        .some((later) => later < number && areOrdered(keysOfUnits[later], keysOfUnits[number])),
    );
    expect(overtakers).toEqual([]);
  });
  await fc.assert(property, { numRuns: 100 });
});

it('lets no unit cross a fence', async () => {
  const writes = anyUnit.filter(([[name]]) => name !== 'HGET');
  const units = fc.oneof({ weight: 3, arbitrary: writes }, fc.constant('fence'));
  const steps = stepsOf(units, fc.record({ isPerKey: fc.boolean() }));
  const property = fc.asyncProperty(steps, async (given) => {
    const { effects, fences, keysOfUnits } = await play(given);
    expect(effects).toHaveLength(keysOfUnits.length);
    const stretches = effects.map((number) => fences.filter((at) => at <= number).length);
    expect(stretches).toEqual(stretches.toSorted((a, b) => a - b));
  });
  await fc.assert(property, { numRuns: 100 });
});

it('never needs the meta group for units of one key', async () => {
  const check = ({ inFlight }) => expect(inFlight.some((one) => one.isCoordinated)).toBe(false);
  const property = fc.asyncProperty(stepsOf(oneKeyUnit), async (given) => {
    const { effects, keysOfUnits } = await play(given, check);
    for (const one of KEYS) {
      const own = effects.filter((number) => keysOfUnits[number].includes(one));
      expect(own).toEqual(own.toSorted((a, b) => a - b));
    }
  });
  await fc.assert(property, { numRuns: 50 });
});

it('sends one request to each shard, and does not wait for a shard that hangs', async () => {
  const { add, effects, inFlight, keyIn, pipeline, respond, written } = connection();
  for (const [number, shard] of [1, 2, 3, 1, 2, 3].entries())
    add(['SET', keyIn(shard), `${number}`]);
  pipeline.send();
  expect(inFlight.map(({ units }) => units.length)).toEqual([2, 2, 2]);
  await respond(0);
  await respond(0);
  add(['SET', keyIn(1), '6']);
  jest.runOnlyPendingTimers();
  expect(written).toEqual(['0', '1']);
  await respond(1);
  expect(effects).toEqual([0, 3, 1, 4, 6]);
  await respond(0);
  expect(written).toEqual(['0', '1', '2', '3', '4', '5', '6']);
});

it('lets no command overtake a script until that has often stayed in its shard', async () => {
  const { add, drain, inFlight, keyIn, pipeline, port } = connection();
  const script = [...SCRIPT, keyIn(1), '0'];
  const concurrentRequests = async () => {
    add(script);
    add(['SET', keyIn(2), '1']);
    pipeline.send();
    const count = inFlight.length;
    await drain();
    return count;
  };
  for (let run = 0; run < 16; run++) expect(await concurrentRequests()).toBe(1);
  expect(await concurrentRequests()).toBe(2);
  port.scriptReach.crossed({ commands: [script] });
  for (let run = 0; run < 20; run++) expect(await concurrentRequests()).toBe(1);
});

it('keeps no more replies than it has room for while an earlier one is missing', async () => {
  const { add, drain, inFlight, keyIn, pipeline, respond, written } = connection({
    replyRoom: 1000,
    padding: 300,
  });
  for (let number = 0; number < 30; number++) add(['HGET', keyIn(number ? 2 : 1), `${number}`]);
  pipeline.send();
  for (let count = 0; count < 5 && inFlight.length > 1; count++) await respond(1);
  expect(inFlight).toHaveLength(1);
  expect(pipeline.heldBytes).toBeLessThanOrEqual(1000);
  await drain();
  expect(written).toEqual(Array.from({ length: 30 }, (_, number) => `${number}`));
});

it('leaves no gap among the replies when it drops the unsent units', async () => {
  const { add, drain, keyIn, pipeline, written } = connection();
  for (const [number, shard] of [1, 1, 2, 1].entries()) {
    add(['SET', keyIn(shard), `${number}`]);
    pipeline.send();
  }
  pipeline.dropUnsent();
  await drain();
  expect(written).toEqual(['0', '-ERR the connection is closed', '2']);
});

it('writes no reply of a pipelined transaction before its last', async () => {
  const { add, keyIn, pipeline, respond, written } = connection();
  add(['APPEND', keyIn(1), '0']);
  pipeline.send();
  pipeline.append('+OK\r\n+QUEUED\r\n+QUEUED\r\n');
  add(['APPEND', keyIn(1), '1'], ['APPEND', keyIn(1), '1']);
  await respond(0);
  expect(written).toEqual(['0']);
  await respond(0);
  expect(written).toEqual(['0', '+QUEUED', '1']);
});
