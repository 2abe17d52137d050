/**
 * Every stream and call between members starts with a `PeerHello`, which identifies the sender.
 * This module builds hellos and checks their protocol version, cluster id and node id.
 */
import { BASE_FORMAT, NODE_ID_BYTES_MAX } from '@cashe/codec';
import type { PeerIntroduction } from '@cashe/host';
import type { PeerHello } from '@cashe/proto';
import { status } from '@grpc/grpc-js';
import type { CallRejection } from './errors.js';

const VERSIONS_SHOWN_MAX = 8;

/** The peer protocol versions that this release supports. */
const protocolVersions: readonly number[] = [2];

/** The identity that this node presents to its peers. */
export interface LocalIdentity extends PeerIntroduction {
  readonly formatVersionMax: number;
  /** The node's availability zone (`node.zone`). */
  readonly zone: string;
}

export function buildHello(
  identity: LocalIdentity,
  clusterId: string,
  settingsHash: number,
  toNodeId: string,
): PeerHello {
  return {
    protocolVersions: [...protocolVersions],
    clusterId,
    nodeId: identity.nodeId,
    nodeUid: identity.nodeUid,
    settingsHash,
    clientAddress: identity.clientAddress,
    raftAddress: identity.raftAddress,
    toNodeId,
    formatVersionMax: identity.formatVersionMax,
    roomBytes: identity.roomBytes,
  };
}

export function introduction(hello: PeerHello): PeerIntroduction {
  return {
    nodeId: hello.nodeId,
    nodeUid: hello.nodeUid,
    clientAddress: hello.clientAddress,
    raftAddress: hello.raftAddress,
    roomBytes: hello.roomBytes,
  };
}

/** The local values that a peer's hello is checked against. */
interface HelloExpectation {
  readonly clusterId: string;
  /** This node's own id. */
  readonly nodeId: string;
  readonly nodeUid: string;
}

/** Returns the rejection for an invalid hello, or undefined if the hello is accepted. */
export function checkHello(
  hello: PeerHello | undefined,
  expected: HelloExpectation,
): CallRejection | undefined {
  if (hello === undefined) {
    return { code: status.INVALID_ARGUMENT, details: 'the first message carries no hello' };
  }
  if (hello.clusterId !== expected.clusterId) {
    return rejection(
      `CLUSTER_MISMATCH: node ${shownName(hello.nodeId)} belongs to cluster ` +
        `${shownName(hello.clusterId)}, ` +
        `node ${expected.nodeId} to cluster ${expected.clusterId}`,
    );
  }
  const tooOld = releaseError(hello);
  if (tooOld !== undefined) return rejection(tooOld);
  if (!hello.protocolVersions.some((version) => protocolVersions.includes(version))) {
    const theirs = hello.protocolVersions.slice(0, VERSIONS_SHOWN_MAX).join(', ') || 'none';
    return rejection(`VERSION_MISMATCH: peer protocol ${theirs}, here ${protocolVersions}`);
  }
  if (hello.toNodeId !== '' && hello.toNodeId !== expected.nodeId) {
    const request = `asked for node ${shownName(hello.toNodeId)}`;
    return rejection(
      `NODE_MISMATCH: node ${shownName(hello.nodeId)} ${request}, this is node ${expected.nodeId}`,
    );
  }
  if (hello.nodeUid === expected.nodeUid) {
    return rejection(`NODE_MISMATCH: node ${expected.nodeId} reached itself`);
  }
  return undefined;
}

/** Returns an error if the responding node is not the peer that was dialed. */
export function checkResponse(
  hello: PeerHello | undefined,
  clusterId: string,
  peer: { readonly nodeId: string; readonly nodeUid: string },
): string | undefined {
  if (hello === undefined) return 'the first response carries no hello';
  if (hello.clusterId !== clusterId) {
    return `CLUSTER_MISMATCH: reached node ${hello.nodeId} of cluster ${hello.clusterId}`;
  }
  if (hello.nodeId !== peer.nodeId) return `NODE_MISMATCH: reached node ${hello.nodeId}`;
  if (hello.nodeUid !== peer.nodeUid) {
    return `NODE_MISMATCH: node ${hello.nodeId} now has a different data directory`;
  }
  return releaseError(hello);
}

/** Rejects older releases, and the previous one while `cluster.max_log_format` holds it back. */
function releaseError({ formatVersionMax, nodeId }: PeerHello): string | undefined {
  if (formatVersionMax >= BASE_FORMAT) return undefined;
  return (
    `VERSION_MISMATCH: node ${shownName(nodeId)} has log format ${formatVersionMax}, and this ` +
    `release needs ${BASE_FORMAT}: first run 0.15.0 on all nodes, without ` +
    'cluster.max_log_format, or stop them all and upgrade them together'
  );
}

/**
 * Truncates a peer-supplied name for use in logs and errors. Truncation can split a surrogate pair,
 * and grpc-js throws on lone surrogates, so those are replaced.
 */
export function shownName(name: string): string {
  if (name.length <= NODE_ID_BYTES_MAX) return name;
  return `${name.slice(0, NODE_ID_BYTES_MAX)}...`.replace(/\p{Surrogate}/gu, '\ufffd');
}

function rejection(details: string): CallRejection {
  return { code: status.FAILED_PRECONDITION, details };
}
