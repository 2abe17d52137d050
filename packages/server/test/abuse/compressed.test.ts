// A compressed message can be small on the wire but huge when inflated. The client port counts it
// at its inflated size, and the peer port accepts none.
import { once } from 'node:events';
import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from 'node:http2';
import { gzipSync } from 'node:zlib';
import { HealthClient, SetRequest } from '@cashe/proto';
import { compressionAlgorithms, credentials, status } from '@grpc/grpc-js';
import { afterEach, describe, expect, it } from '@jest/globals';
import { TestNodes } from '../rpc/support/nodes.js';
import { failure, until } from '../support/api-fixture.js';
import { flagged } from '../support/gzip.js';
import { heldBytes } from './support/memory.js';
import { AttackedPort, methods } from './support/port.js';

const mib = 1024 * 1024;
const check = '/grpc.health.v1.Health/Check';
const vote = '/cashe.raft.v1.Raft/RequestVote';
/** Each way to serve a call: directly, and through grpc-js with one or many requests. */
const paths = [
  methods.getMany,
  methods.session,
  '/cashe.v1.KV/Watch',
  '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo',
];

const nodes = new TestNodes();
let port: AttackedPort | undefined;
const sessions: ClientHttp2Session[] = [];
afterEach(async () => {
  for (const session of sessions.splice(0)) session.destroy();
  port?.close();
  port = undefined;
  await nodes.stopAll();
});

function call(session: ClientHttp2Session, path: string, encoding: string): ClientHttp2Stream {
  const stream = session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    'grpc-encoding': encoding,
  });
  stream.on('error', () => undefined);
  stream.resume();
  return stream;
}

/** Zeros, which take a thousandth of their size. */
const zeros = (bytes: number): Buffer => flagged(gzipSync(Buffer.alloc(bytes)));

/** Resolves with the response's headers and trailers, once the node has ended the call. */
async function endOf(stream: ClientHttp2Stream): Promise<Record<string, string>> {
  const fields = {};
  for (const event of ['response', 'trailers']) {
    stream.on(event, (more) => Object.assign(fields, more));
  }
  await new Promise((resolve) => stream.on('close', resolve));
  return fields;
}

function connected(address: string): ClientHttp2Session {
  const session = connect(`http://${address}`);
  session.on('error', () => undefined);
  sessions.push(session);
  return session;
}

describe('compressed messages', () => {
  it('are rejected without being inflated if they exceed the limit', async () => {
    // Inflating any one of them up to the limit would exceed the quota, and reset its stream.
    port = await AttackedPort.start({ connectionBytesMax: 4 * mib });
    const session = connected(port.fixture.address);
    const message = zeros(64 * mib);
    const untrue = Buffer.from(message).fill(0xff, message.length - 4);
    for (const [path, body] of [[methods.set, message], ...paths.map((path) => [path, untrue])]) {
      const ended = await endOf(call(session, path, 'gzip').end(body));
      expect(ended['grpc-status']).toBe(String(status.INVALID_ARGUMENT));
      expect(ended['cashe-code']).toBe('TOO_LARGE');
      expect(decodeURI(ended['grpc-message'])).toMatch(/^the message exceeds/);
    }
  });

  it('count against the quota at their inflated size, on a hundred unfinished calls', async () => {
    port = await AttackedPort.start({ totalBytesMax: 48 * mib, refusalsPerConnectionMax: 1000 });
    const session = connected(port.fixture.address);
    const message = zeros(8 * mib);
    const before = heldBytes();
    const calls = Array.from({ length: 100 }, () => call(session, methods.getMany, 'gzip'));
    for (const stream of calls) stream.write(message);
    const open = () => calls.filter(({ closed }) => !closed).length;
    await until(() => open() <= 48 / 8, 'the resets');
    expect(heldBytes() - before).toBeLessThan(80 * mib);
    expect(await port.serves()).toBe(true);
  });

  it.each([methods.set, methods.session])(
    'must arrive whole, in time and in the quota: %s',
    async (path) => {
      port = await AttackedPort.start({ connectionBytesMax: mib, messageMsMax: 100 });
      const [slow, large] = [100, 2 * mib].map((bytes) => {
        const stream = call(connected(port.fixture.address), path, 'gzip');
        stream.write(flagged(Buffer.alloc(bytes)).subarray(0, -1));
        return stream;
      });
      await Promise.all([slow, large].map(endOf));
      expect([slow.rstCode, large.rstCode]).toEqual(
        Array(2).fill(constants.NGHTTP2_ENHANCE_YOUR_CALM),
      );
    },
  );

  it.each(paths)('get INTERNAL if they are damaged, and end their stream: %s', async (path) => {
    port = await AttackedPort.start();
    const session = connected(port.fixture.address);
    for (const message of [zeros(10), zeros(mib)]) {
      message[message.length - 8] ^= 1;
      const ended = await endOf(call(session, path, 'gzip').end(message));
      expect(ended['grpc-status']).toBe(String(status.INTERNAL));
      expect(decodeURI(ended['grpc-message'])).toMatch(/^Failed to decompress/);
    }
    // A node can stop only after it has let go of the streams.
    await port.fixture.server.drain(600_000);
  });

  it('do not run a call whose good message is followed by a damaged one', async () => {
    port = await AttackedPort.start();
    const good = flagged(gzipSync(SetRequest.encode(SetRequest.create({ key: 'k' })).finish()));
    const session = connected(port.fixture.address);
    const send = (...messages) =>
      endOf(call(session, methods.set, 'gzip').end(Buffer.concat(messages)));
    expect(await send(good, flagged(Buffer.from('junk')))).toMatchObject({
      'cashe-outcome': 'not_committed',
    });
    expect(await send(good)).toMatchObject({ 'grpc-status': '0' });
    expect(port.fixture.calls.stored.get('k').version).toBe(1);
  });

  it.each(['gzip', 'deflate', 'gzip, identity', 'br'])(
    'are rejected on the peer port: %s',
    async (encoding) => {
      const node = await nodes.start(1);
      const stream = call(connected(`127.0.0.1:${node.port}`), vote, encoding);
      const [headers] = await once(stream, 'response');
      expect(headers['grpc-status']).toBe(String(status.UNIMPLEMENTED));
    },
  );

  it.each(['/cashe.v1.KV/Get', '/cashe.v1.KV/Session', '/cashe.v1.KV/Watch', check, vote])(
    'get INTERNAL if the call names no compression: %s',
    async (path) => {
      if (path !== vote) port = await AttackedPort.start();
      const address = port?.fixture.address ?? `127.0.0.1:${(await nodes.start(1)).port}`;
      const ended = await endOf(
        call(connected(address), path, 'identity').end(flagged(Buffer.alloc(0))),
      );
      expect(ended['grpc-status']).toBe(String(status.INTERNAL));
      expect(decodeURI(ended['grpc-message'])).toMatch(/flagged as compressed/);
    },
  );

  it('are offered only with gzip', async () => {
    port = await AttackedPort.start();
    const stream = call(connected(port.fixture.address), check, 'identity');
    stream.end(Buffer.alloc(5));
    const [headers] = await once(stream, 'response');
    expect(headers['grpc-status']).toBeUndefined();
    expect(headers['grpc-accept-encoding']).toBe('identity,gzip');
  });

  it('are rejected with a clear error for a client that uses deflate', async () => {
    port = await AttackedPort.start();
    const options = { 'grpc.default_compression_algorithm': compressionAlgorithms.deflate };
    const { address } = port.fixture;
    const client = port.fixture.track(
      new HealthClient(address, credentials.createInsecure(), options),
    );
    const error = await failure((done) => client.check({ service: '' }, done));
    expect([error.code, error.details]).toEqual([
      status.UNIMPLEMENTED,
      'the encoding deflate is not supported (this port accepts identity,gzip)',
    ]);
  });
});
