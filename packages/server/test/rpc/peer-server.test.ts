// Tests the peer port's HTTP/2 window, its connection limit, and that it closes on time.
import { once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { status } from '@grpc/grpc-js';
import { afterEach, describe, expect, it } from '@jest/globals';
import { TestNodes, until } from './support/nodes.js';

const nodes = new TestNodes();
const sessions: ClientHttp2Session[] = [];
afterEach(async () => {
  for (const session of sessions.splice(0)) session.destroy();
  await nodes.stopAll();
});

function session(port: number): ClientHttp2Session {
  const opened = connect(`http://127.0.0.1:${port}`);
  opened.on('error', () => undefined);
  sessions.push(opened);
  return opened;
}

describe('the peer port', () => {
  it('announces the large window, twice as large for the connection', async () => {
    const node = await nodes.start(1, { limits: { windowBytes: 3_000_000 } });
    const opened = session(node.port);
    await until(() => opened.remoteSettings?.initialWindowSize === 3_000_000, 'the stream window');
    await until(() => opened.state.remoteWindowSize === 6_000_000, 'the connection window');
    expect(node.logger.lines.filter((line) => line.startsWith('warn'))).toEqual([]);
  });

  it.each([
    ['/cashe.v1.KV/Session', status.UNIMPLEMENTED],
    ['/cashe.v1.Cluster/Status', status.UNIMPLEMENTED],
    ['/grpc.reflection.v1.ServerReflection/ServerReflectionInfo', status.FAILED_PRECONDITION],
  ])('tells a client that calls %s which port it is', async (path, code) => {
    const node = await nodes.start(1);
    const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
    const [response] = await once(session(node.port).request(headers).end(), 'response');
    expect(decodeURIComponent(response['grpc-message'])).toMatch(/Raft port.*client port/);
    expect(Number(response['grpc-status'])).toBe(code);
  });

  it('closes after the grace period even if a stream stays open', async () => {
    // Otherwise a missed keepalive ping would close the connection.
    const node = await nodes.start(1, { limits: { keepaliveMs: 3_600_000 } });
    const opened = session(node.port);
    const closed = new Promise<void>((resolve) => opened.once('close', resolve));
    const headers = { 'content-type': 'application/grpc', te: 'trailers' };
    // The request never ends, so the server cannot respond.
    const path = '/cashe.raft.v1.Raft/Found';
    const stream = opened.request({ ':method': 'POST', ':path': path, ...headers });
    stream.on('error', () => undefined);
    await until(() => opened.remoteSettings?.initialWindowSize !== undefined, 'the connection');
    // The ping's acknowledgement proves that the server has received the request.
    await new Promise<void>((resolve) => opened.ping(() => resolve()));
    await node.transport.stop(20);
    await closed;
  });

  it.each([
    ['a compressed message', [1, 0, 0, 0, 0], status.INTERNAL],
    ['an oversized message', [0, 255, 0, 0, 0], status.RESOURCE_EXHAUSTED],
    ['the end of its requests', [], status.OK],
  ])('ends a Raft stream with a status after %s', async (_, bytes, code) => {
    const node = await nodes.start(1, { limits: { helloTimeoutMs: 3_600_000 } });
    const stream = session(node.port).request({
      ':method': 'POST',
      ':path': '/cashe.raft.v1.Raft/AppendEntries',
      'content-type': 'application/grpc',
    });
    stream.end(Buffer.from(bytes));
    const [trailers] = await once(stream.resume(), 'trailers');
    expect(trailers['grpc-status']).toBe(String(code));
  });

  it('lets a peer displace the oldest connection that has sent nothing', async () => {
    const node = await nodes.start(1, { limits: { connectionsMax: 3 } });
    const peer = async () => {
      const opened = session(node.port);
      await new Promise((resolve) => opened.once('remoteSettings', resolve).once('close', resolve));
      return opened;
    };
    const leak = async () => {
      const socket = connectTcp(node.port, '127.0.0.1').on('error', () => undefined);
      await once(socket.resume(), 'connect');
      return socket;
    };
    const [first, older, newer, second] = [await peer(), await leak(), await leak(), await peer()];
    expect(second.destroyed).toBe(false);
    await until(() => older.destroyed, 'the older leak to be closed');
    expect(newer.destroyed).toBe(false);
    const peers = [first, second, await peer(), await peer()];
    expect(peers.map(({ destroyed }) => destroyed)).toEqual([false, false, false, true]);
  });

  it('rejects connections above the limit and logs it once', async () => {
    const node = await nodes.start(1, { limits: { connectionsMax: 1 } });
    const first = session(node.port);
    await until(() => first.remoteSettings?.initialWindowSize !== undefined, 'the first');
    const second = session(node.port);
    const third = session(node.port);
    await until(() => second.destroyed && third.destroyed, 'the others to be refused');
    const rejected = node.logger.lines.filter((line) => line.includes('rejected'));
    expect(rejected).toHaveLength(1);
  });
});
