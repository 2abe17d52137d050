// Checks the grpc-js internals that src/net/grpc-js uses, so that an incompatible release fails.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from 'node:http2';
import { join } from 'node:path';
import { Server, type ServerDuplexStream, type ServerOptions } from '@grpc/grpc-js';
import { afterEach, describe, expect, it } from '@jest/globals';
import { resetStream, writeTogether } from '../../../src/net/grpc-js/call-stream.js';
import {
  countStream,
  http2ServersOf,
  raiseReceiveWindow,
} from '../../../src/net/grpc-js/http2-servers.js';
import { defaultConnectionLimits } from '../../../src/net/limits.js';
import { type ListeningPort, listen } from '../../../src/net/listener.js';

const windowBytes = 3 * 1024 * 1024;
let listener: ListeningPort | undefined;
let server: Server | undefined;

afterEach(() => {
  listener?.close();
  listener?.destroy();
  server?.forceShutdown();
});

async function start(options: ServerOptions = {}): Promise<Server> {
  server = new Server({ 'grpc.enable_channelz': 0, ...options });
  listener = await listen({
    server,
    tls: undefined,
    limits: defaultConnectionLimits,
    addresses: [{ host: '127.0.0.1', port: 0 }],
    windowBytes,
    onRefused: () => undefined,
    onRejected: () => undefined,
  });
  return server;
}

/** The release that the files of src/net/grpc-js were written for. */
const knownRelease = '1.14.7';

describe('grpc-js', () => {
  // Before changing the version, recheck those files' assumptions against the new release.
  it('is pinned to the release whose internals we rely on', () => {
    const read = (path: string): Readonly<Record<string, unknown>> =>
      JSON.parse(readFileSync(path, 'utf8'));
    const installed = require.resolve('@grpc/grpc-js/package.json');
    expect(read(installed)['version']).toBe(knownRelease);
    const { dependencies } = read(join(__dirname, '../../../package.json'));
    expect(dependencies).toMatchObject({ '@grpc/grpc-js': knownRelease });
  });
});

describe('the receive window', () => {
  it('is raised for streams, and twice as much for connections', async () => {
    await start();
    expect(listener?.hasLargeWindow).toBe(true);
    const session = connect(`http://127.0.0.1:${listener?.port}`);
    const [settings] = await once(session, 'remoteSettings');
    expect(settings.initialWindowSize).toBe(windowBytes);
    // The connection window arrives in a separate frame, before the ping is acknowledged.
    await new Promise<void>((resolve) => session.ping(() => resolve()));
    expect(session.state.remoteWindowSize).toBe(windowBytes * 2);
    session.destroy();
  });

  it('is reported as not raised if the grpc-js internals differ', () => {
    const other = { http2Servers: new Set() };
    expect(raiseReceiveWindow(other as never, windowBytes)).toBe(0);
  });
});

describe('a stream that grpc-js does not serve', () => {
  it('is counted, so that its connection is not closed as idle', async () => {
    const grpc = await start({ 'grpc.max_connection_idle_ms': 100 });
    for (const http2Server of http2ServersOf(grpc)) {
      http2Server.removeAllListeners('stream');
      http2Server.on('stream', (stream) => {
        stream.respond({ ':status': countStream(grpc, stream) ? 200 : 500 });
      });
    }
    const [busy, idle] = [0, 1].map(() => connect(`http://127.0.0.1:${listener?.port}`));
    const stream = busy?.request({ ':method': 'POST', ':path': '/' }) as ClientHttp2Stream;
    expect((await once(stream, 'response'))[0][':status']).toBe(200);
    await once(idle as ClientHttp2Session, 'close');
    expect(busy?.closed).toBe(false);
    busy?.destroy();
  });

  it('is left to grpc-js if its internals differ', () => {
    expect(countStream({} as never, {} as never)).toBe(false);
  });
});

describe('resetting a stream', () => {
  it('ends it at once with ENHANCE_YOUR_CALM, which gRPC calls RESOURCE_EXHAUSTED', async () => {
    const grpc = await start();
    const same = (bytes: Buffer): Buffer => bytes;
    const codec = { requestSerialize: same, requestDeserialize: same };
    const method = { path: '/x/Stream', requestStream: true, responseStream: true, ...codec };
    const definition = {
      stream: { ...method, responseSerialize: same, responseDeserialize: same },
    };
    const reset = new Promise<boolean>((resolve) => {
      grpc.addService(definition, {
        stream: (call: { write(bytes: Buffer): boolean }) => {
          for (let index = 0; index < 100; index++) call.write(Buffer.alloc(64 * 1024));
          resolve(resetStream(call));
        },
      });
    });
    const session = connect(`http://127.0.0.1:${listener?.port}`);
    const headers = { 'content-type': 'application/grpc', te: 'trailers' };
    const stream = session.request({ ':method': 'POST', ':path': '/x/Stream', ...headers });
    stream.on('error', () => undefined);
    const closed = new Promise<void>((resolve) => stream.on('close', resolve));
    expect(await reset).toBe(true);
    stream.resume();
    await closed;
    expect(stream.rstCode).toBe(constants.NGHTTP2_ENHANCE_YOUR_CALM);
    session.destroy();
  });

  it('is reported as impossible if the grpc-js internals differ', () => {
    expect(resetStream({ call: { stream: undefined } })).toBe(false);
    expect(resetStream({})).toBe(false);
  });
});

describe('coalesced messages', () => {
  it('bypass the grpc-js queue and keep their order', async () => {
    const same = (bytes: Buffer): Buffer => bytes;
    const queued: number[] = [];
    const answer = (call: ServerDuplexStream<Buffer, Buffer>): void => {
      for (const text of 'abcde') {
        if (text === 'c' || text === 'd') call.write(Buffer.from(text));
        else writeTogether(call, Buffer.from(text), () => undefined);
        queued.push(call.writableLength);
      }
      call.end();
    };
    (await start()).register('/a/b', answer, same, same, 'bidi');
    const session = connect(`http://127.0.0.1:${listener?.port}`);
    const head = { ':method': 'POST', ':path': '/a/b', 'content-type': 'application/grpc' };
    const received = Buffer.concat(await session.request(head).end().toArray());
    session.destroy();
    expect(received.toString().replace(/[^a-z]/g, '')).toBe('abcde');
    expect(queued).toEqual([0, 0, 1, 2, 3]);
  });
});
