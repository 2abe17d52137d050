/**
 * Makes a single unary call to a Raft address over a temporary connection. Used for nodes that this
 * node has no peer connection to, as during bootstrap.
 */
import { createPeerClient, resolveAddress } from './dial.js';
import type { TransportOptions } from './options.js';
import { peerFailureText } from './peer-tls.js';
import { callUnary, type UnaryMethod } from './service.js';

interface AddressCall {
  readonly address: string;
  readonly method: UnaryMethod;
  readonly request: Buffer;
  readonly timeoutMs: number;
}

export interface AddressResponse {
  readonly bytes: Buffer;
  /** The node id in the responder's certificate. Undefined without TLS. */
  readonly certifiedId: string | undefined;
}

/** Resolves with the response, or with a readable error message if the call fails. */
export function callAddress(
  options: TransportOptions,
  { address, method, request, timeoutMs }: AddressCall,
): Promise<AddressResponse | string> {
  return new Promise((resolve) => {
    // Pick one of the host's IP addresses at random, so that a retry can reach a different one.
    const choice = Math.floor(options.random() * 64);
    resolveAddress(address, choice, (reason, target) => {
      if (target === undefined) {
        resolve(reason ?? 'unknown host name');
        return;
      }
      let certifiedId: string | undefined;
      const onNode = (nodeId: string): void => {
        certifiedId = nodeId;
      };
      const client = createPeerClient(target, options, { nodeId: undefined, onNode });
      callUnary(client, method, request, timeoutMs, (error, response) => {
        client.close();
        if (error === null && response !== undefined) resolve({ bytes: response, certifiedId });
        else resolve(error === null ? 'no response' : peerFailureText(options.tls, error));
      });
    });
  });
}

/** Returns an error if the responder's certificate does not match the node id that it claims. */
export function responderIdentityError(reply: AddressResponse, nodeId: string): string | undefined {
  const { certifiedId } = reply;
  if (certifiedId === undefined || certifiedId === nodeId) return undefined;
  return `IDENTITY_MISMATCH: node ${nodeId} responded with the certificate of ${certifiedId}`;
}
