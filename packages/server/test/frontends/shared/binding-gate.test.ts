import { BindingGate } from '../../../src/frontends/shared/binding-gate.js';

/** Each slot belongs to the shard with its number. */
function newGate() {
  const down = new Set<number>();
  const calls = {
    groupsWith: (slot) => [slot],
    seemsAvailable: (group) => !down.has(group),
    deadlineClockMs: () => Date.now(),
  };
  const after = (ms, fire) => {
    const timer = setTimeout(fire, ms);
    return { cancel: () => clearTimeout(timer) };
  };
  const gate = new BindingGate(calls, { after });
  const bind = (slot: number, remainingMs = 60_000) => {
    const call = { state: 'waiting', resolve: undefined, reject: undefined };
    const send = () => new Promise((resolve, reject) => Object.assign(call, { resolve, reject }));
    gate.run(slot, remainingMs, send).then(
      (result) => (call.state = result ?? 'skipped'),
      () => (call.state = 'failed'),
    );
    return call;
  };
  return { down, bind };
}

async function statesAfter(ms: number, ...calls): Promise<string[]> {
  await jest.advanceTimersByTimeAsync(ms);
  return calls.map(({ state }) => state);
}

beforeEach(() => jest.useFakeTimers());
afterEach(() => jest.useRealTimers());

it('never skips a slow shard, even through an election', async () => {
  const { down, bind } = newGate();
  const first = bind(1);
  await statesAfter(20_000);
  down.add(1);
  await statesAfter(1500);
  down.clear();
  const second = bind(1);
  expect(await statesAfter(30_000, first, second)).toEqual(['waiting', 'waiting']);
  first.resolve('reused');
  second.reject(new Error('overloaded'));
  expect(await statesAfter(0, first, second)).toEqual(['reused', 'failed']);
  expect(jest.getTimerCount()).toBe(0);
});

it('skips a shard only while it is down, and in time for each deadline', async () => {
  const { down, bind } = newGate();
  down.add(1);
  const calls = [bind(1, 1000), bind(1), bind(2)];
  expect(await statesAfter(400, ...calls)).toEqual(['skipped', 'waiting', 'waiting']);
  expect(await statesAfter(2000, ...calls)).toEqual(['skipped', 'skipped', 'waiting']);
  const unsent = bind(1);
  expect([await statesAfter(0, unsent), unsent.resolve]).toEqual([['skipped'], undefined]);
  down.clear();
  expect(await statesAfter(5000, bind(1), bind(1))).toEqual(['waiting', 'waiting']);
});

it('keeps checking a shard that seems down but responds', async () => {
  const { down, bind } = newGate();
  down.add(1);
  for (let turn = 0; turn < 5; turn++) {
    const call = bind(1);
    expect(await statesAfter(1000, call)).toEqual(['waiting']);
    call.resolve('bound');
  }
});
