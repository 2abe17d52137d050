/** Converts the access policy to and from `cashe.v1.AccessPolicy`, for entries and snapshots. */
import { type AccessPolicy, policyMessage, policyOf } from '@cashe/codec';
import { AccessPolicy as PolicyMessage } from '@cashe/proto/log';
import { decodeCanonical } from './canonical.js';

export function encodeAccessPolicy(policy: AccessPolicy): Uint8Array {
  return PolicyMessage.encode(policyMessage(policy)).finish();
}

/** Throws a CodecError on anything that `encodeAccessPolicy` would not write. */
export function decodeAccessPolicy(bytes: Uint8Array): AccessPolicy {
  const decode = (data: Uint8Array): AccessPolicy => policyOf(PolicyMessage.decode(data));
  return decodeCanonical('AccessPolicy', bytes, decode, encodeAccessPolicy);
}
