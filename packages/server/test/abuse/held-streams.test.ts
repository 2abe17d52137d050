// Unfinished requests on the client port are limited in number, bytes and time. Offenders get
// RESOURCE_EXHAUSTED (ENHANCE_YOUR_CALM) while other clients are served. The tests write raw HTTP/2
// frames to a real server with small limits.
import { once } from 'node:events';
import { connect } from 'node:http2';
import { KVService, type SetResponse } from '@cashe/proto';
import { Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { afterEach, describe, expect, it } from '@jest/globals';
import { failure, until } from '../support/api-fixture.js';
import {
  type Attacker,
  endStream,
  enhanceYourCalm,
  frame,
  frameType,
  grpcMessage,
} from './support/attacker.js';
import { heldBytes } from './support/memory.js';
import { AttackedPort, methods } from './support/port.js';

const kib = 1024;
/** HTTP/2 requires receivers to ignore frames of an unknown type. */
const UNKNOWN_TYPE = 0xbb;

let port: AttackedPort | undefined;
afterEach(() => {
  port?.close();
  port = undefined;
});

const rejectedOf = (attacker: Attacker): number[] =>
  [...attacker.resets()].filter(([, code]) => code === enhanceYourCalm).map(([stream]) => stream);

const odd = (index: number): number => 2 * index + 1;

describe('calls that never send their request', () => {
  it('are rejected beyond streamsMax, counted across all connections', async () => {
    // A single address may use at most 18 of the 20 streams.
    port = await AttackedPort.start({ streamsMax: 20 });
    const attackers = [await port.attacker(), await port.attacker()];
    for (const attacker of attackers) {
      for (let index = 0; index < 20; index += 1) attacker.open(odd(index), methods.get);
    }
    await until(() => attackers.flatMap(rejectedOf).length >= 22);
    for (const attacker of attackers) attacker.close();
    await until(() => port?.fixture.server.load().connections === 0);
    expect(await port.serves()).toBe(true);
  });

  it('time out after messageMsMax, even if only END_STREAM is missing', async () => {
    port = await AttackedPort.start({ messageMsMax: 50 });
    const attacker = await port.attacker();
    attacker.open(1, methods.get);
    attacker.open(3, methods.get);
    attacker.data(3, grpcMessage(Buffer.from([0x0a, 1, 0x61])));
    attacker.open(5, '/nobody/nothing');
    await until(() => rejectedOf(attacker).length === 3);
    expect(await port.serves()).toBe(true);
  });

  it('close their connection after refusalsPerConnectionMax rejections', async () => {
    port = await AttackedPort.start({ streamsMax: 10, refusalsPerConnectionMax: 5 });
    const attacker = await port.attacker();
    for (let index = 0; index < 30; index += 1) attacker.open(odd(index), methods.get);
    await until(() => attacker.isClosed);
    expect(await port.serves()).toBe(true);
  });

  it('never fail with INTERNAL, even when their connection is closed', async () => {
    port = await AttackedPort.start({ streamsMax: 10, refusalsPerConnectionMax: 5 });
    const kv = port.fixture.kv();
    const { path, requestSerialize, responseDeserialize } = KVService.set;
    const unfinished = (): Promise<{ code: status }> =>
      failure<SetResponse | undefined>((done) => {
        const metadata = new Metadata();
        const responded = (error: ServiceError | null, response?: SetResponse): void =>
          done(error, response);
        kv.makeClientStreamRequest(
          path,
          requestSerialize,
          responseDeserialize,
          metadata,
          responded,
        );
      });
    const errors = await Promise.all(Array.from({ length: 40 }, unfinished));
    const codes = new Set(errors.map(({ code }) => status[code]));
    expect([...codes]).toEqual(['RESOURCE_EXHAUSTED']);
  });
});

describe('messages that are declared but never completed', () => {
  it('hold no more than connectionBytesMax over all streams of a connection', async () => {
    port = await AttackedPort.start({ connectionBytesMax: 1024 * kib });
    const attacker = await port.attacker();
    for (let index = 0; index < 8; index += 1) {
      attacker.open(odd(index), methods.session);
      attacker.data(odd(index), grpcMessage(Buffer.alloc(10 * kib), 8_000 * kib));
    }
    const part = Buffer.alloc(16 * kib);
    for (let round = 0; round < 20; round += 1) {
      for (let index = 0; index < 8; index += 1) attacker.data(odd(index), part);
    }
    // Each of the 8 streams holds 330 KiB, and at most three fit within the connection's limit.
    await until(() => rejectedOf(attacker).length >= 5);
    expect(rejectedOf(attacker).length).toBeLessThanOrEqual(6);
    expect(await port.serves()).toBe(true);
  });

  it('are charged for per-chunk overhead, however small the chunks', async () => {
    port = await AttackedPort.start({ connectionBytesMax: 512 * kib });
    const attacker = await port.attacker();
    for (const [index, method] of [methods.set, methods.getMany, methods.session].entries()) {
      attacker.open(odd(index), method);
      attacker.data(odd(index), grpcMessage(Buffer.alloc(0), 1_000 * kib));
      for (let chunk = 0; chunk < 5_000; chunk += 1) attacker.data(odd(index), Buffer.alloc(1));
      await until(() => rejectedOf(attacker).length === index + 1);
    }
    expect(await port.serves()).toBe(true);
  });

  it('do not pin the rest of the packets that their chunks came in', async () => {
    port = await AttackedPort.start();
    const attacker = await port.attacker();
    const ignored = frame(UNKNOWN_TYPE, 0, 0, Buffer.alloc(16_000));
    const chunksMax = 300;
    const before = heldBytes();
    for (const [index, method] of [methods.set, methods.getMany, methods.session].entries()) {
      attacker.open(odd(index), method);
      attacker.data(odd(index), grpcMessage(Buffer.alloc(0), 1_000 * kib));
      const chunk = frame(frameType.data, 0, odd(index), Buffer.alloc(1));
      await attacker.flood(Buffer.concat([chunk, ignored, ignored, ignored, ignored]), chunksMax);
    }
    const last = odd(3);
    attacker.open(last, '/nobody/nothing');
    await until(() => attacker.frames.some(({ stream }) => stream === last));
    // The packets total 58 MB, and their memory is freed asynchronously.
    await until(() => heldBytes() - before < 10_000 * kib);
  });

  it('hold no more than totalBytesMax over all connections', async () => {
    port = await AttackedPort.start({ totalBytesMax: 640 * kib });
    const attackers = await Promise.all(
      Array.from({ length: 4 }, () => (port as AttackedPort).attacker()),
    );
    for (const attacker of attackers) {
      attacker.open(1, methods.set);
      attacker.data(1, grpcMessage(Buffer.alloc(10 * kib), 8_000 * kib));
      for (let round = 0; round < 15; round += 1) attacker.data(1, Buffer.alloc(16 * kib));
    }
    // Each of the 4 connections holds 250 KiB, so two fit within the limit.
    await until(() => attackers.flatMap(rejectedOf).length === 2);
    expect(await port.serves()).toBe(true);
  });

  it('time out despite a steady trickle, without affecting other streams', async () => {
    port = await AttackedPort.start({ messageMsMax: 100 });
    const attacker = await port.attacker();
    attacker.open(1, methods.session);
    attacker.open(3, methods.session);
    attacker.data(1, grpcMessage(Buffer.alloc(1), 8_000 * kib));
    await until(() => {
      attacker.data(1, Buffer.alloc(1));
      return rejectedOf(attacker).length > 0;
    });
    expect(rejectedOf(attacker)).toEqual([1]);
  });

  it('are rejected immediately if the declared length is over the limit', async () => {
    port = await AttackedPort.start();
    const session = connect(`http://${port.fixture.address}`);
    const headers = { ':method': 'POST', ':path': methods.set, 'content-type': 'application/grpc' };
    const stream = session.request(headers);
    stream.write(grpcMessage(Buffer.alloc(1), 0xffff_ffff));
    const [responded] = await once(stream, 'response');
    expect(responded['grpc-status']).toBe(String(status.INVALID_ARGUMENT));
    expect(responded['cashe-code']).toBe('TOO_LARGE');
    session.destroy();
  });

  it('release their quota when they end, complete or not', async () => {
    port = await AttackedPort.start({ totalBytesMax: 128 * kib });
    // Eight times the limit in total, but only a fraction of it at any time.
    for (let round = 0; round < 16; round += 1) {
      const attacker = await port.attacker();
      attacker.open(1, methods.session);
      attacker.data(1, grpcMessage(Buffer.alloc(16 * kib - 5), 8_000 * kib));
      attacker.data(1, Buffer.alloc(16 * kib));
      attacker.data(1, Buffer.alloc(16 * kib));
      attacker.data(1, Buffer.alloc(16 * kib), endStream);
      await until(() => attacker.frames.some(({ stream }) => stream === 1));
      expect(rejectedOf(attacker)).toEqual([]);
      attacker.close();
      await until(() => port?.fixture.server.load().connections === 0);
    }
  });
});
