/**
 * Mutual TLS between nodes. Each side accepts only node certificates signed by the configured CA,
 * and checks the certificate's node id against the peer's hello. Host names are not verified,
 * because an address does not identify a node.
 */
import { ANY_NODE, mayActAsNode } from '@cashe/codec';
import {
  type ChannelCredentials,
  type ChannelOptions,
  credentials,
  type StatusObject,
  status,
} from '@grpc/grpc-js';
import { CertificateGuard } from '../net/certificate-guard.js';
import { DirectCall } from '../net/direct-call.js';
import { connectionOf, socketOf } from '../net/grpc-js/call-stream.js';
import { endingWithChannel } from '../net/grpc-js/ending-credentials.js';
import { mismatchText, NO_RULE_TEXT, principalOf, ruleAdvice } from '../net/identity-rules.js';
import { principalOfSocket } from '../net/peer-identity.js';
import { plainReason } from '../net/plain-reason.js';
import type { PortTls } from '../net/tls-acceptor.js';
import type { TlsMaterial } from '../net/tls-material.js';
import { shownName } from './hello.js';

/** This node's current TLS material, or undefined if peers use plaintext. */
export type PeerMaterial = Pick<TlsMaterial, 'current' | 'onChange'> | undefined;

/** Credentials for one connection to a peer. `onNode` gets the id in its certificate, if any. */
export function dialCredentials(
  material: PeerMaterial,
  nodeId: string | undefined,
  onNode?: (nodeId: string) => void,
): ChannelCredentials {
  if (material === undefined) return endingWithChannel(credentials.createInsecure());
  const secure = credentials.createFromSecureContext(material.current.context, {
    // Runs after the certificate chain has been verified. Checks the node id, not the host.
    checkServerIdentity: (_host, certificate) => {
      const { identities } = material.current;
      const principal = principalOf(certificate, identities);
      if (principal === undefined) {
        const mismatch = mismatchText(certificate, identities, `node/${nodeId ?? 'ID'}`);
        return new Error(`this node rejects its peer: ${mismatch}`);
      }
      const certifiedId = principal.slice('node/'.length);
      if (!mayActAsNode(principal, nodeId ?? certifiedId)) {
        const expected = nodeId === undefined ? 'a node' : `node/${nodeId}`;
        return new Error(`the peer's certificate identifies ${principal}, expected ${expected}`);
      }
      if (principal !== ANY_NODE) onNode?.(certifiedId);
      return undefined;
    },
  });
  return endingWithChannel(secure, () => new CertificateGuard(material));
}

/** How nodes deny a call when they take the caller's certificate for a client's or for nobody's. */
const takenForAnother = /^anonymous |^client\/|but the certificate identifies /;

/**
 * Returns the reason for a failed call to another node. If that node's rules are the cause, it
 * cannot know which principal the certificate should have, so this node supplies the rule.
 */
export function peerFailureText(
  material: PeerMaterial,
  { code, details }: Pick<StatusObject, 'code' | 'details'>,
): string {
  const rule = material?.current.ownRule;
  if (rule === undefined) return plainReason(details);
  const remedy = 'give every node the same tls.identities, and restart them one at a time';
  if (code === status.UNAUTHENTICATED && details.startsWith(NO_RULE_TEXT)) {
    const cause = "the peer's tls.identities have no rule for this node's certificate";
    return `${cause}; ${ruleAdvice(rule)}; ${remedy}`;
  }
  if (code === status.PERMISSION_DENIED && takenForAnother.test(details)) {
    const [denial] = details.split(/[:;]/);
    return (
      `the peer does not take this node's certificate for a node's (${denial}); ` +
      `${ruleAdvice(rule)}, in place of any other rule that matches it; ${remedy}. ` +
      "The peer's tls.client_auth must not be none"
    );
  }
  return plainReason(details);
}

/** Sets a fixed SNI name. grpc-js would send the IP address, which RFC 6066 section 3 forbids. */
export function dialOptions(material: PeerMaterial): ChannelOptions {
  return material === undefined ? {} : { 'grpc.ssl_target_name_override': 'cashe' };
}

/** The TLS settings of the peer port, which requires a node certificate from every client. */
export function peerPortTls(material: PeerMaterial): PortTls | undefined {
  if (material === undefined) return undefined;
  return { material, clientAuth: 'require', isForNodes: true };
}

/** Returns an error if the caller's certificate does not match the node id that it claims. */
export function callerError(
  material: PeerMaterial,
  call: object,
  nodeId: string,
): string | undefined {
  if (material === undefined) return undefined;
  const session = call instanceof DirectCall ? call.stream.session : connectionOf(call);
  const principal = principalOfSocket(session && socketOf(session)) ?? 'nobody';
  if (mayActAsNode(principal, nodeId)) return undefined;
  return `IDENTITY_MISMATCH: node ${shownName(nodeId)} has the certificate of ${principal}`;
}
