/**
 * The RPCs that add a node by its Raft address. `Introduce` asks the node at the address for its
 * identity, and `Admit` notifies it that it has been added. Every node serves them, even before it
 * belongs to a cluster.
 */
import { CodecError } from '@cashe/codec';
import { AdmitRequest, AdmitResponse, IntroduceRequest, IntroduceResponse } from '@cashe/proto';
import { status } from '@grpc/grpc-js';
import { errorText } from '../system/errors.js';
import { type AddressResponse, callAddress, responderIdentityError } from './address-call.js';
import { tryDecode } from './errors.js';
import type { TransportOptions } from './options.js';
import { asBuffer } from './raft-codec.js';
import { serveUnary, stillStarting, type UnaryHandler, type UnaryMethod } from './service.js';

export type Introducing = Readonly<IntroduceRequest>;
export type Introduced = Readonly<IntroduceResponse>;
export type Admitting = Readonly<AdmitRequest>;

export interface IntroductionHandler {
  onIntroduce(request: Introducing): Introduced;
  /** Resolves once the admission is durable on this node. Rejects if the node declines it. */
  onAdmit(request: Admitting): Promise<void>;
}

/** The node was unreachable or rejected the call. The message gives the reason. */
export class IntroductionError extends Error {
  override readonly name = 'IntroductionError';
}

export async function introduce(
  options: TransportOptions,
  address: string,
  request: Introducing,
  timeoutMs: number,
): Promise<Introduced> {
  const bytes = asBuffer(IntroduceRequest.encode({ ...request }).finish());
  const response = await callOrThrow(options, address, 'introduce', bytes, timeoutMs);
  const introduced = tryDecode(() => IntroduceResponse.decode(response.bytes));
  if (introduced instanceof CodecError) throw new IntroductionError(introduced.message);
  const error = responderIdentityError(response, introduced.nodeId);
  if (error !== undefined) throw new IntroductionError(error);
  return introduced;
}

export async function admitAt(
  options: TransportOptions,
  address: string,
  request: Admitting,
  timeoutMs: number,
): Promise<void> {
  const bytes = asBuffer(AdmitRequest.encode({ ...request }).finish());
  await callOrThrow(options, address, 'admit', bytes, timeoutMs);
}

async function callOrThrow(
  options: TransportOptions,
  address: string,
  method: UnaryMethod,
  request: Buffer,
  timeoutMs: number,
): Promise<AddressResponse> {
  const response = await callAddress(options, { address, method, request, timeoutMs });
  if (typeof response === 'string') throw new IntroductionError(response);
  return response;
}

export function serveIntroduce(
  handler: () => IntroductionHandler | undefined,
  processId: string,
): UnaryHandler {
  return serveUnary(IntroduceRequest.decode, (request, callback) => {
    const present = handler();
    if (present === undefined) {
      callback(stillStarting);
      return;
    }
    const response = { ...present.onIntroduce(request), processId };
    callback(null, asBuffer(IntroduceResponse.encode(response).finish()));
  });
}

export function serveAdmit(handler: () => IntroductionHandler | undefined): UnaryHandler {
  return serveUnary(AdmitRequest.decode, (request, callback) => {
    const present = handler();
    if (present === undefined) {
      callback(stillStarting);
      return;
    }
    present.onAdmit(request).then(
      () => callback(null, asBuffer(AdmitResponse.encode({}).finish())),
      (error: unknown) => callback({ code: status.FAILED_PRECONDITION, details: errorText(error) }),
    );
  });
}
