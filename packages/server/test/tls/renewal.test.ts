// Peer connections are renewed before their maximum age without losing a call or a peer, and one
// that is not renewed is closed. Uses real transports with very short maximum ages.

import { once } from 'node:events';
import { connect as connectTls } from 'node:tls';
import { Code, Outcome } from '@cashe/codec';
import type { ForwardedCall, ForwardedResponse } from '@cashe/host';
import { afterEach, describe, expect, it } from '@jest/globals';
import { checkedBundle } from '../../src/net/tls-bundle.js';
import type { PeerMaterial } from '../../src/rpc/index.js';
import { type TestNode, TestNodes, until } from '../rpc/support/nodes.js';
import { TestCa } from '../support/certificates.js';
import { originOf } from '../support/origins.js';

const ca = new TestCa();
const nodes = new TestNodes();
afterEach(() => nodes.stopAll());

const tls = (id: string): PeerMaterial => {
  const { cert, key } = ca.node(id);
  const files = { certFile: 'cert', keyFile: 'key', caFile: 'ca' };
  const texts = { cert: Buffer.from(cert), key: Buffer.from(key), ca: Buffer.from(ca.cert) };
  return { current: checkedBundle(texts, files, id, Date.now()), onChange: () => () => undefined };
};

const renewals = ({ logger }: TestNode): number =>
  logger.lines.filter((line) => line.includes('connection to a peer renewed')).length;

const write = (transmission: number): ForwardedCall => ({
  kind: 'write',
  origin: originOf('client/a'),
  batch: {
    kind: 'write',
    transmission,
    group: 0,
    session: 1,
    sequence: 1,
    firstOutstanding: 1,
    remainingMs: 60_000,
    ops: Uint8Array.of(1),
  },
});

const done: ForwardedResponse = {
  kind: 'write',
  transmission: 0,
  code: Code.OK,
  outcome: Outcome.COMMITTED,
  message: '',
  firstRevision: 1,
  exceptions: [],
};

describe('a connection between nodes', () => {
  it('is renewed repeatedly without the peer being lost', async () => {
    // Keepalive is effectively off, because grpc-js drops a connection if it pings after a GOAWAY.
    // A renewal that timed out on a busy machine would still end the old stream.
    const timeouts = { connectTimeoutMs: 600_000, helloTimeoutMs: 600_000 };
    const limits = { connectionAgeMs: 50, keepaliveMs: 600_000, ...timeouts };
    const connected = await nodes.startConnected(2, { tls, limits });
    await until(() => connected.every((node) => renewals(node) >= 4), 'renewals');
    for (const { logger, handler } of connected) {
      expect(logger.lines.filter((line) => line.includes('peer lost'))).toEqual([]);
      // The host is notified that messages may have been lost, but the peer stays connected.
      expect(handler.unreachable.length).toBeGreaterThanOrEqual(4);
      expect(handler.connected.length).toBe(handler.unreachable.length + 1);
    }
  });

  it('completes its calls while its replacement is already in use', async () => {
    // The age must exceed a call's latency on a busy machine. Keepalive is effectively off because
    // grpc-js drops a connection if it pings after a GOAWAY. With the default one-hour age no call
    // is still open by then, but here one is.
    const limits = { connectionAgeMs: 1_000, keepaliveMs: 600_000 };
    const [one, two] = (await nodes.startConnected(2, { tls, limits })) as [TestNode, TestNode];
    const responses: (ForwardedResponse | undefined)[] = [];
    const forward = (transmission: number): void =>
      one.transport.forward({ group: 0, replicaId: 2 }, write(transmission), (response) =>
        responses.push(response),
      );
    forward(1);
    await until(() => two.handler.forwarded.length === 1, 'the first call');
    const before = renewals(one);
    await until(() => renewals(one) > before + 1, 'renewals');
    forward(2);
    await until(() => two.handler.forwarded.length === 2, 'the second call');
    for (const { response } of two.handler.forwarded) response(done);
    await until(() => responses.length === 2, 'both responses');
    expect(responses.map((response) => response?.kind)).toEqual(['write', 'write']);
  });

  it('stays in use if it cannot be renewed', async () => {
    const limits = { connectionAgeMs: 100, reconnectDelayMsMax: 20, connectionsMax: 1 };
    const [one] = (await nodes.startConnected(2, { tls, limits })) as [TestNode, TestNode];
    const reported = (): boolean =>
      one.logger.lines.some((line) => line.includes('failed to renew'));
    await until(reported, 'the reason');
    expect(one.transport.isConnected({ group: 0, replicaId: 2 })).toBe(true);
  });

  it('is closed by the other side if it is not renewed', async () => {
    const limits = { connectionAgeMs: 20, connectionAgeGraceMs: 20 };
    const node = await nodes.start(1, { tls, limits });
    const { port } = node;
    const socket = connectTls({ port, ca: ca.cert, ...ca.node('n7'), ALPNProtocols: ['h2'] });
    socket.resume();
    socket.on('error', () => undefined);
    await once(socket, 'secureConnect');
    await once(socket, 'close');
  });
});
