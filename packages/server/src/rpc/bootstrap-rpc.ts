/**
 * The bootstrap RPC (`Found`), with which the initial members discover each other before the
 * cluster exists. The genesis record, which holds the cluster's initial state, is sent and stored
 * exactly as the first initial member encoded it, so all nodes hold identical bytes even if they
 * run different releases.
 *
 * The messages are hand-written for that reason: generated code would decode and re-encode the
 * nested record, dropping any fields that this release does not know.
 */
import { CodecError, createReader, createWriter } from '@cashe/codec';
import { RecoveryNotice as NoticeMessage } from '@cashe/proto';
import { type handleUnaryCall, status } from '@grpc/grpc-js';
import { callAddress, responderIdentityError } from './address-call.js';
import { tryDecode } from './errors.js';
import type { TransportOptions } from './options.js';
import { callerError, type PeerMaterial } from './peer-tls.js';
import { asBuffer } from './raft-codec.js';
import { malformed } from './service.js';

export interface FoundRequest {
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly foundersHash: string;
  /** The encoded GenesisRecord, distributed by the first initial member. */
  readonly genesis: Uint8Array | undefined;
  readonly recovery?: RecoveryNotice | undefined;
}

/** Tells a former member the address at which its cluster runs after `cashe recover`. */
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
  const reply = tryDecode(() => decodeBootstrapResponse(response.bytes));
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
): handleUnaryCall<Buffer, Buffer> {
  return (call, callback) => {
    const request = tryDecode(() => decodeBootstrapRequest(call.request));
    if (request instanceof CodecError) {
      callback(malformed(request));
      return;
    }
    const error = callerError(material, call, request.nodeId);
    if (error !== undefined) {
      callback({ code: status.PERMISSION_DENIED, details: error });
      return;
    }
    const present = handler();
    if (present === undefined) {
      callback({ code: status.UNAVAILABLE, details: 'the node is still starting' });
      return;
    }
    callback(null, encodeBootstrapResponse(present.onFound(request)));
  };
}

export function encodeBootstrapRequest(request: FoundRequest): Buffer {
  const writer = createWriter();
  writer.string(1, request.nodeId);
  writer.string(2, request.nodeUid);
  writer.string(3, request.foundersHash);
  if (request.genesis !== undefined) writer.bytesAlways(4, request.genesis);
  if (request.recovery !== undefined)
    writer.bytesAlways(5, NoticeMessage.encode(request.recovery).finish());
  return asBuffer(writer.finish());
}

export function decodeBootstrapRequest(bytes: Uint8Array): FoundRequest {
  const reader = createReader(bytes);
  let nodeId = '';
  let nodeUid = '';
  let foundersHash = '';
  let genesis: Uint8Array | undefined;
  let recovery: RecoveryNotice | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) nodeId = reader.string();
    else if (tag === 0x12) nodeUid = reader.string();
    else if (tag === 0x1a) foundersHash = reader.string();
    else if (tag === 0x22) genesis = new Uint8Array(reader.view());
    else if (tag === 0x2a) recovery = decodeNotice(reader.view());
    else reader.skip(tag);
  }
  return { nodeId, nodeUid, foundersHash, genesis, recovery };
}

/** Decodes a recovery notice. Validates the cluster id and address, which end up in log lines. */
function decodeNotice(bytes: Uint8Array): RecoveryNotice {
  const notice = tryDecode(() => NoticeMessage.decode(bytes));
  if (notice instanceof CodecError) throw notice;
  if (/^[0-9a-f]{32}$/.test(notice.clusterId) && /^[!-~]{1,300}$/.test(notice.clientAddress))
    return notice;
  throw new CodecError('malformed recovery notice');
}

export function encodeBootstrapResponse(reply: BootstrapResponse): Buffer {
  const writer = createWriter();
  writer.string(1, reply.nodeId);
  writer.string(2, reply.nodeUid);
  writer.bool(3, reply.blank);
  writer.string(4, reply.foundersHash);
  if (reply.genesis !== undefined) writer.bytesAlways(5, reply.genesis);
  writer.bool(6, reply.joining);
  writer.uint(7, reply.roomBytes);
  writer.string(8, reply.zone);
  return asBuffer(writer.finish());
}

export function decodeBootstrapResponse(bytes: Uint8Array): BootstrapResponse {
  const reader = createReader(bytes);
  let nodeId = '';
  let nodeUid = '';
  let blank = false;
  let foundersHash = '';
  let genesis: Uint8Array | undefined;
  let joining = false;
  let roomBytes = 0;
  let zone = '';
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) nodeId = reader.string();
    else if (tag === 0x12) nodeUid = reader.string();
    else if (tag === 0x18) blank = reader.bool();
    else if (tag === 0x22) foundersHash = reader.string();
    else if (tag === 0x2a) genesis = new Uint8Array(reader.view());
    else if (tag === 0x30) joining = reader.bool();
    else if (tag === 0x38) roomBytes = reader.uint();
    else if (tag === 0x42) zone = reader.string();
    else reader.skip(tag);
  }
  return { nodeId, nodeUid, blank, foundersHash, genesis, joining, roomBytes, zone };
}
