import type { Origin } from '@cashe/codec';
import { ANONYMOUS } from '@cashe/host';
import type { OriginOfConnection } from '../../net/connection-origins.js';
import { connectionOf } from '../../net/grpc-js/call-stream.js';
import type { Authentication, Authenticator } from '../shared/authenticate.js';
import type { ServerSurfaceCall } from './grpc-types.js';

/** Who calls (R14, R40), or why that cannot be told: asked once per call or stream. */
export type PrincipalOf = (call: ServerSurfaceCall) => Authentication;

/** Who is at the other end of a call's connection, whatever token the call shows. */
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
    // More than one is no valid header, and as a list does not pass for one.
    const authorization = values.length === 0 ? undefined : values.join(', ');
    return authenticator.authenticate(originOf(call), authorization);
  };
}
