import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { expect, it } from '@jest/globals';
import { certificatesIn } from '../../src/net/certificate-chain.js';
import { PeerChains, saveSentCertificates } from '../../src/net/sent-certificates.js';
import { TestCa } from '../support/certificates.js';

const root = new TestCa('root');
const issuer = new TestCa('issuer', root);

/** Returns the subjects of the chain that a server finds, in each of two readings. */
async function read(cert: string, key: string): Promise<string[][]> {
  const server = createServer({ ...root.node('n0'), ca: root.cert, requestCert: true });
  saveSentCertificates(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const client = connect({ port, host: '127.0.0.1', ca: root.cert, cert, key });
  const [socket] = (await once(server, 'secureConnection')) as [TLSSocket];
  const chains = new PeerChains(certificatesIn(root.cert));
  const subjects = () =>
    chains.of(socket, Date.now()).flatMap((chain) => chain.map(({ subject }) => subject));
  const readings = [subjects(), subjects()];
  client.on('error', () => undefined).destroy();
  socket.destroy();
  await once(server.close(), 'close');
  return readings;
}

const CHAIN = ['CN=test', 'CN=issuer', 'CN=root'];

it('leaves a sent chain on its connection, because Node.js leaks what it removes', async () => {
  const { cert, key } = issuer.client('app');
  expect(await read(cert, key)).toEqual([CHAIN, CHAIN]);
});

it('finds the valid form of a CA that was sent after its expired one', async () => {
  const expired = new TestCa('issuer', root, { keyOf: issuer, validMs: -60_000 });
  const { cert, key } = expired.client('app');
  const [first] = await read(cert + issuer.cert, key);
  expect(first).toEqual(CHAIN);
});
