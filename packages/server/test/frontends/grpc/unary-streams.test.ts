// Unary calls follow the gRPC protocol for any client, not only grpc-js. Writes raw HTTP/2
// streams to a server backed by an in-memory map.
import { once } from 'node:events';
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2';
import { GetRequest, GetResponse, SetRequest } from '@cashe/proto';
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { ApiFixture, until } from '../../support/api-fixture.js';

let fixture: ApiFixture;
let session: ClientHttp2Session;

beforeEach(async () => {
  fixture = await ApiFixture.start();
  session = connect(`http://${fixture.address}`);
});

afterEach(async () => {
  session.destroy();
  await fixture.close();
});

const value = Uint8Array.from(Buffer.from('v'));
const set = SetRequest.encode({ key: 'k', value, keepTtl: false }).finish();

function framed(message: Uint8Array, flag = 0, length = message.length): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt8(flag);
  prefix.writeUInt32BE(length, 1);
  return Buffer.concat([prefix, message]);
}

interface Reply {
  readonly code: unknown;
  readonly body: Buffer;
}

function open(method: string, headers: object = {}): ClientHttp2Stream {
  const path = `/cashe.v1.KV/${method}`;
  const fixed = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
  return session.request({ ...fixed, ...headers });
}

async function responseOf(stream: ClientHttp2Stream): Promise<Reply> {
  let code: unknown;
  const chunks: Buffer[] = [];
  for (const event of ['response', 'trailers']) {
    stream.on(event, (headers: Record<string, unknown>) => (code = headers['grpc-status'] ?? code));
  }
  stream.on('data', (chunk: Buffer) => chunks.push(chunk));
  await once(stream, 'close');
  return { code: Number(code), body: Buffer.concat(chunks) };
}

function query(method: string, body: Buffer, headers: object = {}): Promise<Reply> {
  const stream = open(method, headers);
  stream.end(body);
  return responseOf(stream);
}

describe('a unary call', () => {
  it('may arrive in chunks of any size', async () => {
    const stream = open('Set', { 'grpc-timeout': '10S' });
    for (const byte of framed(set)) stream.write(Buffer.of(byte));
    stream.end();
    expect((await responseOf(stream)).code).toBe(status.OK);
    const { code, body } = await query(
      'Get',
      framed(GetRequest.encode({ key: 'k', consistency: 0 }).finish()),
    );
    expect(code).toBe(status.OK);
    expect(body.readUInt32BE(1)).toBe(body.length - 5);
    expect(Buffer.from(GetResponse.decode(body.subarray(5)).value).toString()).toBe('v');
  });

  it('ends at its deadline while the request is incomplete', async () => {
    const stream = open('Set', { 'grpc-timeout': '20m' });
    stream.write(framed(set));
    const [headers] = await once(stream.resume(), 'response');
    expect(headers).toMatchObject({ 'grpc-status': '4', 'cashe-outcome': 'not_committed' });
    stream.end();
    await once(stream, 'close');
    expect(fixture.calls.stored.size).toBe(0);
  });

  it.each([
    [{ ':method': 'PUT' }, 405],
    [{ 'content-type': 'application/grpc+json' }, 415],
    [{ 'content-type': 'application/grpc-web+proto' }, 415],
    [{ 'content-type': 'application/grpc+proto; charset=utf-8' }, 200],
  ])('with %j gets HTTP status %d, like a stream', async (headers, code) => {
    for (const method of ['Session', 'Watch', 'Set']) {
      const stream = open(method, headers).on('error', () => undefined);
      stream.end(framed(set));
      const [head] = await Promise.race([once(stream.resume(), 'response'), once(stream, 'close')]);
      expect(head?.[':status']).toBe(code);
    }
    expect(fixture.calls.stored.size).toBe(code === 200 ? 1 : 0);
  });

  it('is rejected unless it has exactly one message', async () => {
    const bodies = [
      Buffer.alloc(0),
      framed(set).subarray(0, 7),
      Buffer.concat([framed(set), framed(set)]),
    ];
    for (const body of bodies) {
      expect((await query('Set', body)).code).toBe(status.UNIMPLEMENTED);
    }
    expect((await query('Set', framed(set, 1))).code).toBe(status.INTERNAL);
    expect(fixture.calls.stored.size).toBe(0);
  });

  it('is rejected by its length prefix if the message is too long', async () => {
    const stream = open('Set');
    stream.write(framed(set, 0, 0xffff_ffff));
    expect((await responseOf(stream)).code).toBe(status.INVALID_ARGUMENT);
  });

  it('with a malformed timeout fails instead of running without a deadline', async () => {
    expect((await query('Set', framed(set), { 'grpc-timeout': 'soon' })).code).toBe(
      status.INTERNAL,
    );
  });

  it.each([['a, b'], [['a', 'b']], [['a, b', 'c']]])(
    'keeps the idempotency keys %j apart',
    async (keys) => {
      const serve = jest.spyOn(fixture.dispatcher, 'serve');
      await query('Has', framed(Buffer.from('\x0a\x01k')), { 'idempotency-key': keys });
      expect(serve.mock.calls[0][1].idempotencyKey).toEqual(keys);
    },
  );

  it('is cancelled when its stream closes', async () => {
    const { calls, server } = fixture;
    calls.hold();
    const stream = open('Set');
    stream.on('error', () => undefined);
    stream.end(framed(set));
    await until(() => server.load().unaryCalls === 1);
    stream.close(8);
    await until(() => server.load().unaryCalls === 0);
  });
});
