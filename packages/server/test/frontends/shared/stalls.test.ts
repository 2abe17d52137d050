import { realClock } from '@cashe/frontend/system';
import { Stalls } from '../../../src/frontends/shared/stalls.js';
import { pollSockets } from '../../../src/net/poll-sockets.js';

let stalls: Stalls;
let hungMs = 0;

beforeEach(() => {
  jest.useFakeTimers();
  hungMs = 0;
  jest.spyOn(realClock, 'nowMs').mockImplementation(() => performance.now() + hungMs);
  stalls = new Stalls(() => 30_000, pollSockets);
});
afterEach(() => {
  stalls.close();
  jest.restoreAllMocks();
  jest.useRealTimers();
});

/** Counts the timers that fire until a call may run. The node reads its sockets between two. */
async function timersUntilRun(): Promise<number> {
  let isHeld = stalls.hold()?.then(() => (isHeld = undefined));
  let count = 0;
  for (; isHeld !== undefined; count++) await jest.advanceTimersToNextTimerAsync();
  return count;
}

it('holds no call after a short stall', async () => {
  hungMs += 29_000;
  expect(await timersUntilRun()).toBe(0);
});

it('reads on before every call that may have been sent during a long stall', async () => {
  hungMs += 31_000;
  expect(await timersUntilRun()).toBeGreaterThan(10);
  for (const laterMs of [0, 5_000, 110_000]) {
    await jest.advanceTimersByTimeAsync(laterMs);
    expect(await timersUntilRun()).toBeGreaterThanOrEqual(2);
  }
  await jest.advanceTimersByTimeAsync(10_000);
  expect(await timersUntilRun()).toBe(0);
});

it('tells each client of a hang once, for as long as further clients turn up', async () => {
  const first = {};
  expect(stalls.takeHang(first)).toBe(undefined);
  hungMs += 3_000;
  expect([stalls.takeHang(first), stalls.takeHang(first)]).toEqual(['long', undefined]);
  for (let n = 0; n < 20; n++) {
    await jest.advanceTimersByTimeAsync(100);
    expect(stalls.takeHang({})).toBe('long');
  }
  await jest.advanceTimersByTimeAsync(500);
  expect(stalls.takeHang({})).toBe(undefined);
  hungMs += 3_000;
  expect(stalls.takeHang(first)).toBe('long');
});

it('reports a short hang, but releases the sessions of a node that stays slow', async () => {
  hungMs += 400;
  expect(stalls.takeHang({})).toBe(undefined);
  hungMs += 600;
  expect([stalls.takeHang({}), stalls.holdsSessions]).toEqual(['short', true]);
  for (let n = 0; n < 5 && stalls.holdsSessions; n++) {
    hungMs += 600;
    await jest.advanceTimersToNextTimerAsync();
  }
  expect(stalls.holdsSessions).toBe(false);
  hungMs += 1_300;
  expect(stalls.holdsSessions).toBe(true);
});
