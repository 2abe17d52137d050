// The health and reflection services, whose handlers come from libraries, treat malformed, endless
// or unknown input like our own services: they return a typed error and retain nothing.
import { once } from 'node:events';
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2';
import {
  type HealthCheckResponse,
  HealthCheckResponse_ServingStatus as Serving,
} from '@cashe/proto';
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { failure, Messages, until } from '../support/api-fixture.js';
import { grpcMessage } from './support/attacker.js';
import { heldBytes } from './support/memory.js';
import { AttackedPort } from './support/port.js';

const mib = 1024 * 1024;
/** A field with an invalid wire type. */
const noMessage = Buffer.from([0x0f]);
const reflection = ['v1', 'v1alpha'].map(
  (version) => `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`,
);
const health = ['Check', 'List', 'Watch'].map((method) => `/grpc.health.v1.Health/${method}`);

let port: AttackedPort;
let session: ClientHttp2Session;
beforeEach(async () => {
  port = await AttackedPort.start();
  session = connect(`http://${port.fixture.address}`);
});
afterEach(() => {
  session.destroy();
  port.close();
});

function request(path: string, message: Buffer): ClientHttp2Stream {
  const stream = session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
  });
  stream.end(grpcMessage(message));
  stream.resume();
  return stream;
}

describe('a request that cannot be decoded', () => {
  it.each([...health, ...reflection])('of %s is INVALID_ARGUMENT', async (path) => {
    const [headers] = await once(request(path, noMessage), 'response');
    expect(headers['grpc-status']).toBe(String(status.INVALID_ARGUMENT));
    expect(headers['cashe-outcome']).toBe('not_committed');
  });

  it('ends a reflection stream on which earlier requests were valid', async () => {
    const list = grpcMessage(Buffer.from([0x3a, 0]));
    const stream = session.request({
      ':method': 'POST',
      ':path': reflection[0] ?? '',
      'content-type': 'application/grpc',
    });
    stream.write(list);
    await once(stream, 'data');
    stream.write(grpcMessage(noMessage));
    const [trailers] = await once(stream, 'trailers');
    expect(trailers['grpc-status']).toBe(String(status.INVALID_ARGUMENT));
  });
});

it('the small responses of a reflection stream share their writes', async () => {
  const stream = session.request({
    ':method': 'POST',
    ':path': reflection[0],
    'content-type': 'application/grpc',
  });
  const chunks = [];
  stream.on('data', (chunk) => chunks.push(chunk));
  stream.end(Buffer.concat(Array(4000).fill(grpcMessage(Buffer.alloc(0)))));
  const [[trailers]] = await Promise.all([once(stream, 'trailers'), once(stream, 'end')]);
  expect(trailers['grpc-status']).toBe(String(status.OK));
  expect(String(Buffer.concat(chunks)).match(/unknown request/g)).toHaveLength(4000);
  expect(chunks.length).toBeLessThan(1000);
});

describe('an unknown health service name', () => {
  const name = (index: number): string => `${index}`.padEnd(256 * 1024, 'x');

  it('is NOT_FOUND, and is not echoed back', async () => {
    const client = port.fixture.health();
    const error = await failure<HealthCheckResponse>((done) =>
      client.check({ service: name(0) }, done),
    );
    expect(error.code).toBe(status.NOT_FOUND);
    expect(error.details.length).toBeLessThan(200);
  });

  it('can be watched without being retained', async () => {
    const client = port.fixture.health();
    const watchOnce = async (index: number): Promise<void> => {
      const watch = client.watch({ service: name(index) });
      expect(await new Messages(watch).next()).toEqual({ status: Serving.SERVICE_UNKNOWN });
      watch.cancel();
    };
    const before = heldBytes();
    for (let index = 0; index < 200; index += 1) await watchOnce(index);
    // 50 MiB of names were sent; the last of them may still be in transit.
    await until(() => heldBytes() - before < 16 * mib);
  });
});
