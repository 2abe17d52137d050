/**
 * The bootstrap RPC (`Found`), with which the initial members discover each other before the
 * cluster exists. The genesis record, which holds the cluster's initial state, is sent and stored
 * exactly as the first initial member encoded it, so all nodes hold identical bytes even if they
 * run different releases.
 */

import { CodecError } from '@cashe/codec';
import { status } from '@grpc/grpc-js';
import { callAddress, responderIdentityError } from './address-call.js';
import { tryDecode } from './errors.js';
import {
  decodeFoundRequest,
  decodeFoundResponse,
  encodeFoundRequest,
  encodeFoundResponse,
} from './gen/peer-messages.js';
import type { TransportOptions } from './options.js';
import { callerError, type PeerMaterial } from './peer-tls.js';
import { asBuffer } from './raft-codec.js';
import { serveUnary, stillStarting, type UnaryHandler } from './service.js';

export interface FoundRequest {
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly foundersHash: string;
  /** The encoded GenesisRecord, distributed by the first initial member. */
  readonly genesis: Uint8Array | undefined;
  readonly recovery?: RecoveryNotice | undefined;
}

/** Tells a former member the address at which its cluster runs. */
export interface RecoveryNotice {
  readonly clusterId: string;
  readonly clientAddress: string;
  readonly toNodeId: string;
}

export interface BootstrapResponse {
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly blank: boolean;
  readonly foundersHash: string;
  /** The encoded GenesisRecord, if the node has one. */
  readonly genesis: Uint8Array | undefined;
  readonly joining: boolean;
  /** The node's memory budget for cached data, in bytes. */
  readonly roomBytes: number;
  readonly zone: string;
  readonly formatVersionMax?: number | undefined;
  /** Reported only during the bootstrap. */
  readonly settingHashes?: readonly string[] | undefined;
}

/** Handles bootstrap requests, both before and after the node belongs to a cluster. */
export interface BootstrapHandler {
  onFound(request: FoundRequest): BootstrapResponse;
}

/** An initial member did not return a valid response. The caller should retry later. */
export class InitialMemberUnreachableError extends Error {
  override readonly name = 'InitialMemberUnreachableError';
}

export async function queryInitialMember(
  options: TransportOptions,
  address: string,
  request: FoundRequest,
  timeoutMs: number,
): Promise<BootstrapResponse> {
  const bytes = encodeBootstrapRequest(request);
  const call = { address, method: 'found', request: bytes, timeoutMs } as const;
  const response = await callAddress(options, call);
  if (typeof response === 'string') throw new InitialMemberUnreachableError(response);
  const reply = tryDecode(() => decodeFoundResponse(response.bytes));
  if (reply instanceof CodecError) throw new InitialMemberUnreachableError(reply.message);
  const error = responderIdentityError(response, reply.nodeId);
  if (error !== undefined) throw new InitialMemberUnreachableError(error);
  return reply;
}

/**
 * Serves the `Found` bootstrap RPC. `handler` is called for each request, because the handler is
 * installed only after the port is bound.
 */
export function serveBootstrap(
  handler: () => BootstrapHandler | undefined,
  material: PeerMaterial,
): UnaryHandler {
  return serveUnary(decodeBootstrapRequest, (request, callback, call) => {
    const error = callerError(material, call, request.nodeId);
    if (error !== undefined) {
      callback({ code: status.PERMISSION_DENIED, details: error });
      return;
    }
    const present = handler();
    if (present === undefined) {
      callback(stillStarting);
      return;
    }
    callback(null, encodeBootstrapResponse(present.onFound(request)));
  });
}

export function encodeBootstrapRequest(request: FoundRequest): Buffer {
  return asBuffer(encodeFoundRequest(request));
}

/** Validates the cluster id and address of a recovery notice, which end up in log lines. */
export function decodeBootstrapRequest(bytes: Uint8Array): FoundRequest {
  const request = decodeFoundRequest(bytes);
  if (request.recovery === undefined) return request;
  const { clusterId, clientAddress } = request.recovery;
  if (/^[0-9a-f]{32}$/.test(clusterId) && /^[!-~]{1,300}$/.test(clientAddress)) return request;
  throw new CodecError('malformed recovery notice');
}

export function encodeBootstrapResponse(reply: BootstrapResponse): Buffer {
  return asBuffer(encodeFoundResponse(reply));
}
