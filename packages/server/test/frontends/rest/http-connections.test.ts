import { PassThrough } from 'node:stream';
import { afterEach, expect, it, jest } from '@jest/globals';
import { HttpConnections } from '../../../src/frontends/rest/http-connections.js';
import { defaultHttpLimits } from '../../../src/frontends/rest/limits.js';

afterEach(() => void jest.useRealTimers());

it.each([
  ['is ended if it then stalls', false],
  ['may then complete', true],
])('an upload that waits for its turn outlasts the timeout, and %s', (_, complete) => {
  jest.useFakeTimers();
  const { requestTimeoutMs } = defaultHttpLimits;
  const connections = new HttpConnections(defaultHttpLimits);
  const socket = new PassThrough();
  const req = Object.assign(new PassThrough().resume(), { socket, complete: false });
  connections.onRequest(req, Object.assign(new PassThrough(), { req, headersSent: false }));
  req.pause();
  const timeout = Object.assign(new Error('timeout'), { code: 'ERR_HTTP_REQUEST_TIMEOUT' });
  connections.onClientError(timeout, socket);
  jest.advanceTimersByTime(3.9 * requestTimeoutMs);
  req.resume();
  jest.advanceTimersByTime(requestTimeoutMs);
  expect(socket.writableEnded).toBe(false);
  req.complete = complete;
  jest.advanceTimersByTime(requestTimeoutMs);
  expect(String(socket.read()).startsWith('HTTP/1.1 408')).toBe(!complete);
});
