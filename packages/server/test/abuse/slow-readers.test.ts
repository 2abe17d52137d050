// Unread responses are limited in bytes and time on every method: the slow client loses its stream
// while others are served. The clients advertise a zero HTTP/2 window to a real server with small
// limits.
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { realScheduler } from '../../src/system/real-time.js';
import { until } from '../support/api-fixture.js';
import {
  type Attacker,
  endStream,
  enhanceYourCalm,
  frame,
  frameType,
  grpcMessage,
  setting,
  uint32,
} from './support/attacker.js';
import { AttackedPort, methods } from './support/port.js';

const kib = 1024;
/** SETTINGS_INITIAL_WINDOW_SIZE 0: the server cannot send a single response byte. */
const noWindow = setting(4, 0);
const getRequest = grpcMessage(Buffer.concat([Buffer.from([0x0a, 3]), Buffer.from('key')]));

let port: AttackedPort | undefined;
afterEach(() => {
  port?.close();
  port = undefined;
  jest.useRealTimers();
  jest.restoreAllMocks();
});

const rejectedCount = (attacker: Attacker): number =>
  [...attacker.resets().values()].filter((code) => code === enhanceYourCalm).length;

async function storeValue(bytes: number): Promise<void> {
  const kv = (port as AttackedPort).fixture.kv();
  const request = { key: 'key', value: Buffer.alloc(bytes), ttlMs: undefined, keepTtl: false };
  await new Promise((resolve) => kv.set(request, resolve));
}

describe('unread responses', () => {
  it('end after stallMsMax, on unary calls and on watches', async () => {
    port = await AttackedPort.start({ stallMsMax: 50 });
    const attacker = await port.attacker(noWindow);
    attacker.open(1, methods.get);
    attacker.data(1, getRequest, endStream);
    attacker.open(3, methods.health);
    attacker.data(3, grpcMessage(Buffer.alloc(0)), endStream);
    await until(() => rejectedCount(attacker) === 2);
    expect(await port.serves()).toBe(true);
  });

  it('do not end the other calls of their connection, however many they are', async () => {
    port = await AttackedPort.start({ stallMsMax: 50, refusalsPerConnectionMax: 2 });
    const client = await port.attacker(noWindow);
    for (let count = 1; count <= 5; count++) {
      client.open(2 * count - 1, methods.get);
      client.data(2 * count - 1, getRequest, endStream);
      await until(() => rejectedCount(client) === count || client.isClosed);
    }
    expect(client.isClosed).toBe(false);
  });

  it('do not include a large one for as long as it is being read', async () => {
    const doNotFake = [
      'nextTick',
      'queueMicrotask',
      'setImmediate',
      'clearImmediate',
      'setTimeout',
      'clearTimeout',
    ];
    jest.useFakeTimers({ doNotFake });
    // The sweeps must follow the fake clock, although timeouts stay real.
    jest.spyOn(realScheduler, 'every').mockImplementation((ms, run) => {
      const timer = setInterval(run, ms);
      return { cancel: () => clearInterval(timer) };
    });
    port = await AttackedPort.start({ stallMsMax: 1000 });
    await storeValue(900 * kib);
    const reader = await port.attacker(noWindow);
    reader.open(1, methods.get);
    reader.data(1, getRequest, endStream);
    const allow = (stream) => frame(frameType.windowUpdate, 0, stream, uint32(64 * kib));
    for (let windows = 1; windows <= 8; windows++) {
      reader.send(allow(0), allow(1));
      await until(() => reader.receivedBytes > windows * 64 * kib || rejectedCount(reader) > 0);
      jest.advanceTimersByTime(500);
    }
    expect(rejectedCount(reader)).toBe(0);
    jest.advanceTimersByTime(1500);
    await until(() => rejectedCount(reader) === 1);
  });

  it('hold no more than connectionBytesMax over all calls of a connection', async () => {
    port = await AttackedPort.start({ connectionBytesMax: 1024 * kib });
    await storeValue(256 * kib);
    const attacker = await port.attacker(noWindow);
    for (let stream = 1; stream < 20; stream += 2) {
      attacker.open(stream, methods.get);
      attacker.data(stream, getRequest, endStream);
    }
    // Only three of the ten 256 KiB responses fit within the limit.
    await until(() => rejectedCount(attacker) === 7);
    expect(await port.serves()).toBe(true);
  });

  it('are limited by totalBytesMax, largest connection first', async () => {
    port = await AttackedPort.start({ totalBytesMax: 1024 * kib });
    await storeValue(200 * kib);
    const [small, large] = [await port.attacker(noWindow), await port.attacker(noWindow)];
    small.open(1, methods.get);
    small.data(1, getRequest, endStream);
    for (let stream = 1; stream < 14; stream += 2) {
      large.open(stream, methods.get);
      large.data(stream, getRequest, endStream);
    }
    await until(() => rejectedCount(large) === 3);
    expect(rejectedCount(small)).toBe(0);
    expect(await port.serves()).toBe(true);
  });
});

describe('a stream that is paused because its responses are unread', () => {
  it('buffers at most connectionBytesMax of further input', async () => {
    const traffic = { connectionBytesMax: 1024 * kib };
    port = await AttackedPort.start(traffic, { outputPauseBytes: 0 });
    const attacker = await port.attacker(noWindow);
    await until(() => attacker.frames.length > 0);
    attacker.open(1, methods.session);
    // SessionRequest.hello with version 1. The response cannot be sent, so the stream is paused.
    attacker.data(1, grpcMessage(Buffer.from([0x0a, 3, 0x0a, 1, 1])));
    const batch = Buffer.alloc(16 * kib - 5);
    for (let sent = 0; sent < 200; sent += 1) attacker.data(1, grpcMessage(batch));
    await until(() => rejectedCount(attacker) === 1);
    expect(await port.serves()).toBe(true);
  });
});
