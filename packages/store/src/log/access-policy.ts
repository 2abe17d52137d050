/** Converts the access policy to and from `cashe.v1.AccessPolicy`, for entries and snapshots. */
import { type AccessPolicy, type AccessVerb, CodecError } from '@cashe/codec';
import { AccessPolicy as PolicyMessage, Verb } from '@cashe/proto/log';
import { decodeCanonical } from './canonical.js';

const verbNumbers = { read: Verb.READ, write: Verb.WRITE, admin: Verb.ADMIN } as const;
const verbs = Object.keys(verbNumbers) as readonly AccessVerb[];

export function encodeAccessPolicy(policy: AccessPolicy): Uint8Array {
  return PolicyMessage.encode(policyMessage(policy)).finish();
}

/** Throws a CodecError on anything that `encodeAccessPolicy` would not write. */
export function decodeAccessPolicy(bytes: Uint8Array): AccessPolicy {
  const decode = (data: Uint8Array): AccessPolicy => policyOf(PolicyMessage.decode(data));
  return decodeCanonical('AccessPolicy', bytes, decode, encodeAccessPolicy);
}

export function policyMessage({ roles, bindings, tokens }: AccessPolicy): PolicyMessage {
  return {
    roles: roles.map(({ name, grants }) => ({
      name,
      grants: grants.map(({ verb, prefix }) => ({ verb: verbNumbers[verb], prefix })),
    })),
    bindings: [...bindings],
    tokens: [...tokens],
  };
}

export function policyOf({ roles, bindings, tokens }: PolicyMessage): AccessPolicy {
  return {
    roles: roles.map(({ name, grants }) => ({
      name,
      grants: grants.map(({ verb, prefix }) => ({ verb: verbOf(verb), prefix })),
    })),
    bindings,
    tokens,
  };
}

function verbOf(number: Verb): AccessVerb {
  const verb = verbs.find((one) => verbNumbers[one] === number);
  if (verb === undefined) throw new CodecError(`AccessGrant: verb ${number} is unknown`);
  return verb;
}
