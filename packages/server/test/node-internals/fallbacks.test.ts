import { once } from 'node:events';
import { Readable } from 'node:stream';
import { expect, it } from '@jest/globals';
import { endWithNativeTrailers } from '../../src/node-internals/native-trailers.js';
import { isDisconnected, postSocket } from '../../src/node-internals/socket-handle.js';
import { continueInput, divertInput } from '../../src/node-internals/stream-buffers.js';

it('does without the native handles of streams and sockets', () => {
  expect(endWithNativeTrailers({})).toBe(false);
  expect(isDisconnected({})).toBe(false);
  expect(postSocket({}, () => {})).toBe(true);
});

it('relays the input of a stream that bypasses push, with backpressure', async () => {
  const stream = new Readable({ objectMode: true, read() {} });
  const taken = [];
  divertInput(stream, (chunk) => taken.push(chunk) > 1);
  for (const chunk of ['a', 'b', null]) Readable.prototype.push.call(stream, chunk);
  await once(stream, 'pause');
  expect(taken).toEqual(['a']);
  continueInput(stream);
  await once(stream, 'end');
  expect(taken).toEqual(['a', 'b']);
});
