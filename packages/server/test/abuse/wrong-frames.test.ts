// Frames that crash the HTTP/2 library of Node.js 20 (nghttp2 before 1.68.1, CVE-2026-27135) close
// only their connection. Sends the bytes found by fuzzing to both gRPC ports of a real node.
import { connect, type Socket } from 'node:net';
import { ClusterProcess } from '@cashe/bench';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { endHeaders, frame, frameType } from './support/attacker.js';

const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
const [windowUpdate, oneByte] = [8, Buffer.alloc(1)];

/** HPACK static table entries (RFC 7541) for POST, http and /, plus the authority `a`. */
const request = frame(frameType.headers, endHeaders, 1, Buffer.from('8386844101' + '61', 'hex'));
const goodbye = frame(frameType.goaway, 0, 0, Buffer.alloc(8));
const noSettings = frame(frameType.settings, 0, 0, Buffer.alloc(0));

/** Resolves when the node has closed the connection. */
function sendWhole(address: string, wrong: Buffer): Promise<void> {
  const { hostname, port } = new URL(`http://${address}`);
  const bytes = Buffer.concat([preface, noSettings, goodbye, request, wrong]);
  return new Promise((resolve) => {
    const socket: Socket = connect({ host: hostname, port: Number(port) });
    socket.once('connect', () => socket.end(bytes));
    socket.on('data', () => undefined);
    socket.on('error', () => undefined); // Ignore errors, because a 'close' event always follows.
    socket.once('close', () => resolve());
  });
}

describe('a GOAWAY, then a request, then a frame with a wrong length', () => {
  let cluster: ClusterProcess;
  beforeAll(async () => {
    cluster = await ClusterProcess.start({ size: 1 });
  });
  afterAll(() => cluster?.stop('kill'));

  it('close only their own connection', async () => {
    const [node] = cluster.nodes;
    const wrongFrames = [
      frame(frameType.settings, 0, 0, oneByte),
      frame(frameType.reset, 0, 1, Buffer.alloc(0)),
      frame(frameType.ping, 0, 0, oneByte),
      frame(windowUpdate, 0, 0, oneByte),
    ];
    const addresses = [node?.clientAddress ?? '', node?.raftAddress ?? ''];
    // Run concurrently, because the port closes such a connection only after a ping timeout.
    const ends = wrongFrames.flatMap((wrong) => addresses.map((one) => sendWhole(one, wrong)));
    await Promise.all(ends);
    expect(node?.isRunning).toBe(true);
    expect((await cluster.status(0)).clusterId).not.toBe('');
  });
});
