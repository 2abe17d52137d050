// Checks the grpc-js internals that src/net/grpc-js uses, so that an incompatible release fails.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2';
import { join } from 'node:path';
import { Server, type ServerOptions } from '@grpc/grpc-js';
import { afterEach, describe, expect, it } from '@jest/globals';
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
