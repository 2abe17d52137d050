import { constants } from 'node:http2';
import { originAt } from '@cashe/host';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { afterEach, expect, it, jest } from '@jest/globals';
import { connectionOrigins } from '../../../src/net/connection-origins.js';
import { http2ServersOf } from '../../../src/net/grpc-js/http2-servers.js';
import { GrpcMainSide } from '../../../src/net/grpc-threads/main-side.js';
import { ToMain, ToThread } from '../../../src/net/grpc-threads/records.js';
import { PASSED_BYTES_MAX, UNREAD_BYTES_MAX } from '../../../src/net/grpc-threads/thread-stream.js';
import type { RpcStream } from '../../../src/net/rpc-stream.js';
import { defaultTrafficLimits, TrafficGuard } from '../../../src/net/traffic-guard.js';

const headers = { ':method': 'POST', ':path': '/x/Talk', 'content-type': 'application/grpc' };
const [CONNECTION, STREAM] = [1, 2];
const tick = () => new Promise((resolve) => process.nextTick(resolve));

afterEach(() => void jest.useRealTimers());

/** One open stream, for which the test plays the I/O thread. */
function opened() {
  const sent: [kind: number, id: number, data?: unknown][] = [];
  const send = (...record) => sent.push(record);
  const streams: RpcStream[] = [];
  const side = new GrpcMainSide(
    { send, sendBytes: send },
    { onStream: (one) => streams.push(one), onAged: () => undefined, onExit: () => undefined },
  );
  const open = (id) => side.onRecord(ToMain.OPENED, id, JSON.stringify([CONNECTION, headers]));
  side.onRecord(ToMain.CONNECTED, CONNECTION, originAt('client/a', '127.0.0.1:1'));
  open(STREAM);
  const report = (kind: number, data?: unknown) => side.onRecord(kind, STREAM, data);
  return { side, sent, open, report, streams, stream: streams[0] };
}

it('counts unread input, and delivers it in order before its end', async () => {
  const { stream, report, sent } = opened();
  const seen: unknown[] = [];
  stream.on('data', (chunk) => seen.push(chunk[0]) && stream.pause());
  stream.on('end', () => seen.push('end'));
  for (let at = 0; at < 5; at++) report(ToMain.DATA, Buffer.alloc(UNREAD_BYTES_MAX / 2, at));
  expect(stream.readableLength).toBe(2 * UNREAD_BYTES_MAX);
  stream.resume();
  report(ToMain.DATA, Buffer.of(5));
  report(ToMain.ENDED);
  while (!stream.readableEnded) {
    expect(sent).toEqual([[ToThread.PAUSE, STREAM]]);
    stream.resume();
    await tick();
  }
  expect(seen).toEqual([0, 1, 2, 3, 4, 5, 'end']);
  expect(sent.at(-1)).toEqual([ToThread.RESUME, STREAM]);
});

it('does not let a byte of input pin its batch', () => {
  const { stream, report } = opened();
  const pinned: number[] = [];
  stream.on('data', (chunk) => pinned.push(chunk.buffer.byteLength));
  report(ToMain.DATA, Buffer.alloc(65_536).subarray(0, 1));
  expect(pinned).toEqual([1]);
});

it('passes on a large response as it is written, and counts it until then', async () => {
  const { stream, report, sent } = opened();
  const response = Buffer.alloc(3 * PASSED_BYTES_MAX + 1, 'abcdefg');
  const events: string[] = [];
  stream.write(response, () => events.push('written'));
  stream.once('wantTrailers', () => events.push('trailers'));
  stream.end();
  await tick();
  const written: Buffer[] = [];
  while (sent.length > 0) {
    const heldBytes = sent.reduce((sum, [, , chunk]) => sum + chunk.length, 0);
    expect(heldBytes).toBeLessThanOrEqual(PASSED_BYTES_MAX);
    expect([stream.writableLength, events]).toEqual([response.length, []]);
    written.push(sent.shift()[2]);
    report(ToMain.WRITTEN, written.at(-1).length);
  }
  expect(Buffer.concat(written).equals(response)).toBe(true);
  expect([stream.writableLength, events]).toEqual([0, ['written', 'trailers']]);
});

it.each([
  [33, 10],
  [5, 4096],
])('sends %d messages of %d bytes per confirmation', async (count, bytes) => {
  const { stream, report } = opened();
  const writeNext = () => stream.write(Buffer.alloc(bytes), writeNext);
  writeNext();
  for (let trips = 0; trips < 2; trips++) {
    report(ToMain.WRITTEN, stream.writableLength);
    await new Promise(setImmediate);
    expect(stream.writableLength).toBe(count * bytes);
  }
});

it('does not take a stream that always has a write in flight for a slow reader', () => {
  jest.useFakeTimers();
  const { stream, report } = opened();
  const server = new Server({ 'grpc.enable_channelz': 0 });
  server.createConnectionInjector(ServerCredentials.createInsecure());
  const rejections: string[] = [];
  new TrafficGuard({
    limits: { ...defaultTrafficLimits, stallMsMax: 1000 },
    originOf: connectionOrigins(),
    streamingPaths: new Set([headers[':path']]),
    watchPaths: [],
    onRefused: (reason) => rejections.push(reason),
    serve: () => true,
  }).watch(server);
  http2ServersOf(server)[0].emit('stream', stream, headers);
  stream.write(Buffer.alloc(10));
  for (let writes = 0; writes < 30; writes++) {
    jest.advanceTimersByTime(100);
    report(ToMain.WRITTEN, 10);
    stream.write(Buffer.alloc(10));
  }
  expect(rejections).toEqual([]);
  jest.advanceTimersByTime(2000);
  expect(rejections).toEqual(['slowReader']);
});

it('refuses a stream that crosses the drain, which also ends if the thread dies', async () => {
  const { side, open, sent, streams } = opened();
  const drained = side.drain();
  open(3);
  expect(sent.at(-1)).toEqual([ToThread.RESET, 3, constants.NGHTTP2_REFUSED_STREAM]);
  side.onExit();
  await drained;
  expect(streams.map(({ destroyed }) => destroyed)).toEqual([true]);
});
