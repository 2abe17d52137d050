// The deadlines of commands that wait behind others, on virtual time.

import { realClock } from '@cashe/frontend/system';
import { afterEach, expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import { connection } from './support/scripted-shards.js';

const DEADLINE_MS = 4000;
const STEP_MS = 100;

afterEach(() => void jest.restoreAllMocks());

function start() {
  const one = connection();
  const { calls } = one.port.dispatcher;
  const down = new Set();
  const arrivalsMs = [];
  let nowMs = 0;
  jest.spyOn(realClock, 'nowMs').mockImplementation(() => nowMs);
  calls.deadlineClockMs = () => nowMs;
  calls.seemsAvailable = (group) => !down.has(group);
  Object.assign(one.port, { isOrderedPerKey: false, portLimits: { callDeadlineMs: DEADLINE_MS } });
  const send = (...shards) => {
    for (const shard of shards) {
      one.add(['APPEND', one.keyIn(shard), `${arrivalsMs.push(nowMs) - 1}`]);
    }
    one.pipeline.send();
  };
  /** Returns how long the oldest command without a reply has waited. */
  const pass = async (ms) => {
    nowMs += ms;
    for (let at = 0; at < one.inFlight.length; at++) {
      if (one.inFlight[at].deadlineMs > nowMs) continue;
      one.inFlight.splice(at, 1)[0].timeOut();
      for (let turn = 0; turn < 20; turn++) await undefined;
      at = -1;
    }
    return nowMs - (arrivalsMs[one.written.length] ?? nowMs);
  };
  return { ...one, down, send, pass };
}

it('counts every deadline from the arrival, if all shards are down', async () => {
  const burst = fc.tuple(fc.array(fc.integer({ min: 1, max: 3 }), { maxLength: 6 }), fc.nat(30));
  const check = async (bursts) => {
    const { down, send, pass, written } = start();
    for (const [shards, steps] of [...bursts, [[], DEADLINE_MS / STEP_MS + 2]]) {
      send(...shards);
      // The node notices the outage only after the first commands have left.
      for (const shard of [0, 1, 2, 3]) down.add(shard);
      for (let step = 0; step < steps; step++) {
        expect(await pass(STEP_MS)).toBeLessThanOrEqual(DEADLINE_MS + STEP_MS);
      }
    }
    for (const reply of written) expect(reply).toMatch(/^-(NOTRUN )?TRYAGAIN /);
  };
  await fc.assert(fc.asyncProperty(fc.array(burst, { maxLength: 5 }), check), {
    seed: 1,
    numRuns: 60,
  });
});

it('fails the rest of a long pipeline at once, until the shard is back', async () => {
  const { down, send, pass, drain, pipeline, written, effects, input } = start();
  input.sinceMs = 0;
  down.add(1);
  send(1, 1);
  await pass(DEADLINE_MS + STEP_MS);
  // The connection parses these only now, when the pipeline has room.
  for (let part = 0; part < 5; part++) send(1, 1);
  expect([written.length, pipeline.hasRequestInFlight]).toEqual([12, false]);
  down.clear();
  send(1, 1);
  await drain();
  expect(effects).toEqual([12, 13]);
});

it('still runs a command of a healthy shard behind one that times out', async () => {
  const { down, send, pass, drain, written, effects } = start();
  down.add(1).add(2);
  send(1, 2, 3);
  await pass(DEADLINE_MS + STEP_MS);
  await drain();
  expect([written.length, effects]).toEqual([3, [2]]);
});

it.each([false, true])(
  'fails nothing of a slow backlog (after an outage: %s)',
  async (hadOutage) => {
    const { down, send, pass, respond, effects } = start();
    send(1);
    await pass(DEADLINE_MS - STEP_MS);
    send(1, 1, 1, 1);
    if (hadOutage) {
      down.add(1);
      await pass(2 * STEP_MS);
      down.clear();
    } else await respond(0);
    for (let count = 0; count < 4; count++) {
      await pass(DEADLINE_MS / 2);
      await respond(0, 1);
    }
    expect(effects.slice(-4)).toEqual([1, 2, 3, 4]);
  },
);
