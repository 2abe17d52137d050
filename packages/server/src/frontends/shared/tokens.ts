/**
 * Bearer tokens (RFC 6750). The cluster stores only their SHA-256 hashes. Tokens have 256 random
 * bits and cannot be guessed, so a slow password hash is not needed.
 */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import type { AccessPolicy } from '@cashe/codec';

const TOKEN_BYTES = 32;
/** A longer Authorization header is rejected without being parsed. */
const TOKEN_CHARACTERS_MAX = 512;
/** RFC 6750, section 2.1: b64token. */
const BEARER = /^bearer +([A-Za-z0-9\-._~+/]+=*)$/i;

/** Generates a token: 43 characters of base64url. */
export function newToken(): string {
  return randomBytes(TOKEN_BYTES).toString('base64url');
}

/** The hash under which the access policy stores a token. */
export function tokenSha256(token: string): string {
  return digestOf(token).toString('hex');
}

/** Extracts the token from an Authorization header; undefined if it is not a bearer token. */
export function bearerToken(authorization: string): string | undefined {
  if (authorization.length > TOKEN_CHARACTERS_MAX) return undefined;
  return BEARER.exec(authorization)?.[1];
}

/** The tokens of one access policy, prepared for lookup. */
export class TokenTable {
  readonly policy: AccessPolicy;
  readonly #tokens: readonly KnownToken[];
  readonly #hashes: ReadonlySet<string>;

  constructor(policy: AccessPolicy) {
    this.policy = policy;
    this.#tokens = policy.tokens.map(({ name, sha256 }) => ({
      principal: `token/${name}`,
      sha256,
      digest: Buffer.from(sha256, 'hex'),
    }));
    this.#hashes = new Set(policy.tokens.map(({ sha256 }) => sha256));
  }

  /** Looks up a token in constant time: every entry is compared, to prevent timing attacks. */
  find(token: string | Uint8Array): KnownToken | undefined {
    const digest = digestOf(token);
    let found: KnownToken | undefined;
    for (const known of this.#tokens) {
      const isSame = known.digest.length === digest.length && timingSafeEqual(known.digest, digest);
      if (isSame) found = known;
    }
    return found;
  }

  /** Whether a token is still valid. Checks the hash, because a name can be given a new secret. */
  has(sha256: string): boolean {
    return this.#hashes.has(sha256);
  }
}

interface KnownToken {
  readonly principal: string;
  readonly sha256: string;
  readonly digest: Buffer;
}

function digestOf(token: string | Uint8Array): Buffer {
  return createHash('sha256').update(token).digest();
}
