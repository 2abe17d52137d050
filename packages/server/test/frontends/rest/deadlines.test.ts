import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { defaultCallLimits } from '../../../src/config/call-limits.js';
import { failed, RestFixture } from './support/rest-fixture.js';

const fixture = new RestFixture();
beforeAll(async () => {
  await fixture.start();
  // With a stopped clock, the time that a call has left does not depend on the machine's load.
  jest.spyOn(performance, 'now').mockReturnValue(Math.ceil(performance.now()));
});
afterAll(() => {
  jest.restoreAllMocks();
  return fixture.stop();
});

const value = 'v'.repeat(2 ** 19);
const TRANSFER_MS = 64;

it.each([
  ['PUT', '/v1/keys/k', value],
  ['POST', '/v1/execute', JSON.stringify({ args: ['SET', 'k', value] })],
])('a large %s to %s extends only the default deadline', async (method, path, body) => {
  fixture.run = async () => [failed('UNAVAILABLE')];
  const allowedMs = async (more: object) => {
    const headers = { 'content-type': 'application/json', ...more };
    await (await fetch(fixture.url(path), { method, body, headers })).text();
    return fixture.ran.pop().remainingMs;
  };
  const { callDeadlineMs, deadlineMarginMs } = defaultCallLimits;
  expect(await allowedMs({})).toBe(callDeadlineMs + TRANSFER_MS);
  expect(await allowedMs({ 'cashe-timeout-ms': '2000' })).toBe(2000 - deadlineMarginMs);
});
