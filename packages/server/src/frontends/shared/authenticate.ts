/**
 * Authentication. The node that a client connects to identifies it once per unary call, REST
 * request or stream, and forwarded calls carry the resulting principal. A bearer token takes
 * precedence over the client certificate. An unknown token is rejected, never treated as anonymous.
 * See docs/internals/requests.md#access-control.
 */

import { type AccessPolicy, isOpenPolicy, type Origin, permissionsOf } from '@cashe/codec';
import type { CallFailure } from '@cashe/engine/handlers';
import type { Authenticated, Authentication, ClientAuthenticator } from '@cashe/frontend';
import { type AccessAudit, ANONYMOUS } from '@cashe/host';
import { bearerToken, TokenTable } from './tokens.js';

interface AuthenticatorOptions {
  /** The access policy that this node has applied; undefined until it has cluster state. */
  readonly policy: () => AccessPolicy | undefined;
  readonly tlsOn: boolean;
  readonly audit: AccessAudit;
}

export class Authenticator implements ClientAuthenticator {
  readonly #options: AuthenticatorOptions;
  #table: TokenTable | undefined;

  constructor(options: AuthenticatorOptions) {
    this.#options = options;
  }

  /** `connection` has the certificate's principal; `authorization` is the Authorization header. */
  authenticate(connection: Origin, authorization: string | undefined): Authentication {
    if (authorization === undefined || this.#isForProxy(authorization)) {
      return { ok: true, origin: connection, tokenSha256: undefined };
    }
    const token = bearerToken(authorization);
    if (token === undefined) return this.#reject(connection.address, MALFORMED);
    return this.authenticateToken(connection, token);
  }

  authenticateToken({ address }: Origin, token: string | Uint8Array): Authentication {
    const table = this.#tokens();
    if (table === undefined) return notYet;
    const known = table.find(token);
    if (known === undefined) return this.#reject(address, 'the token is not known');
    const { principal, sha256 } = known;
    return { ok: true, origin: { principal, address }, tokenSha256: sha256 };
  }

  /** Like `authenticate`, but also rejects an anonymous caller without any permission. */
  authenticateKnown(connection: Origin, authorization: string | undefined): Authentication {
    const caller = this.authenticate(connection, authorization);
    if (!caller.ok || caller.origin.principal !== ANONYMOUS) return caller;
    const policy = this.#options.policy();
    if (policy === undefined) return notYet;
    const permissions = permissionsOf(policy, ANONYMOUS, this.#options.tlsOn);
    if (GRANTED.some((verb) => permissions.allowsSome(verb))) return caller;
    return this.#reject(connection.address, 'this cluster needs a certificate or a token');
  }

  /**
   * Returns a failure if an open stream's token has since been revoked, and otherwise undefined.
   */
  revocation({ origin, tokenSha256 }: Authenticated): CallFailure | undefined {
    if (tokenSha256 === undefined || this.#tokens()?.has(tokenSha256) !== false) return undefined;
    return unauthenticated(`the token of ${origin.principal} was removed`);
  }

  /**
   * A proxy passes on the login that it has checked itself. Under a policy such a header is still
   * rejected, because its sender may expect it to select a principal.
   */
  #isForProxy(authorization: string): boolean {
    if (!/^(basic|digest|negotiate|ntlm) /i.test(authorization)) return false;
    const policy = this.#options.policy();
    return policy === undefined || isOpenPolicy(policy);
  }

  #tokens(): TokenTable | undefined {
    const policy = this.#options.policy();
    if (policy === undefined) return undefined;
    if (policy !== this.#table?.policy) this.#table = new TokenTable(policy);
    return this.#table;
  }

  #reject(from: string, message: string): Authentication {
    const origin = { principal: 'unknown', address: from };
    const event = { origin, action: 'authenticate', target: '', ops: 0 } as const;
    this.#options.audit.record({ ...event, outcome: 'unauthenticated' });
    return { ok: false, failure: unauthenticated(message) };
  }
}

function unauthenticated(message: string): CallFailure {
  return { code: 'UNAUTHENTICATED', outcome: 'notCommitted', message };
}

const MALFORMED =
  'the authorization is not of the form "Bearer TOKEN", which allows letters, digits and -._~+/=';
const GRANTED = ['read', 'write', 'admin'] as const;
const RETRY_AFTER_MS = 1_000;

/** Tokens cannot be checked until the node has the cluster's access policy. */
const notYet: Authentication = {
  ok: false,
  failure: {
    code: 'UNAVAILABLE',
    outcome: 'notCommitted',
    message: 'this node is not serving yet and cannot check tokens: retry, or use another node',
    retryAfterMs: RETRY_AFTER_MS,
  },
};
