import type { Origin } from '@cashe/codec';
import { ANONYMOUS } from '@cashe/host';
import type { ServerUnaryCall } from '@grpc/grpc-js';
import type { OriginOfConnection } from '../../net/connection-origins.js';
import { connectionOf } from '../../net/grpc-js/call-stream.js';
import type { Authentication, Authenticator } from '../shared/authenticate.js';

/** The members common to all server call objects. grpc-js does not export this type. */
type AnyServerCall = Pick<
  ServerUnaryCall<unknown, unknown>,
  'getPeer' | 'getPath' | 'getAuthContext' | 'metadata'
>;

/** Authenticates a call: returns the caller or the failure. Runs once per call or stream. */
export type PrincipalOf = (call: AnyServerCall) => Authentication;

/** Returns the certificate principal and address of a call's connection, ignoring any token. */
export type OriginOf = (call: object) => Origin;

const hidden: Origin = { principal: ANONYMOUS, address: '' };

export function callOrigins(ofConnection: OriginOfConnection): OriginOf {
  return (call) => {
    const session = connectionOf(call);
    return session === undefined ? hidden : ofConnection(session);
  };
}

/** Takes the token from the call's metadata and the certificate from its connection. */
export function callPrincipals(authenticator: Authenticator, originOf: OriginOf): PrincipalOf {
  return (call) => {
    const values = call.metadata.get('authorization');
    // Joining repeated headers yields an invalid bearer value, so authentication rejects them.
    const authorization = values.length === 0 ? undefined : values.join(', ');
    return authenticator.authenticate(originOf(call), authorization);
  };
}
