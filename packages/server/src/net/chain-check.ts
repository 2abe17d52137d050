/** Verifies a node's certificate chain the way its peers and clients will: by a TLS handshake. */
import { duplexPair } from 'node:stream';
import { connect, type SecureContext, TLSSocket } from 'node:tls';
import { errorCode, errorText } from './errors.js';
import { type TlsFiles, TlsMaterialError } from './tls-bundle.js';

/**
 * Runs a handshake of the node with itself, in memory. This catches every rule that OpenSSL applies
 * to a chain (trust anchor, validity of each CA, path length, name constraints) without repeating
 * the rules here. Rejects with a TlsMaterialError.
 */
export async function verifyChain(secureContext: SecureContext, files: TlsFiles): Promise<void> {
  const [serverSide, clientSide] = duplexPair();
  const server = new TLSSocket(serverSide, { isServer: true, secureContext });
  // Host names are the client's choice, so they cannot be checked here.
  const client = connect({
    socket: clientSide,
    secureContext,
    rejectUnauthorized: true,
    checkServerIdentity: () => undefined,
  });
  try {
    await new Promise((resolve, reject) => {
      server.on('error', reject);
      client.on('error', reject).once('secureConnect', resolve);
    });
  } catch (error) {
    throw new TlsMaterialError(chainError(error, files));
  } finally {
    client.destroy();
    server.destroy();
  }
}

function chainError(error: unknown, { certFile, caFile }: TlsFiles): string {
  if (errorCode(error) === 'UNABLE_TO_GET_ISSUER_CERT') {
    return (
      `${caFile} contains the intermediate CA that signed ${certFile}, but not its root CA; ` +
      'add the root certificate to that file, or every client and peer would be rejected'
    );
  }
  return `the chain from ${certFile} to the CA in ${caFile} is not valid: ${errorText(error)}`;
}
