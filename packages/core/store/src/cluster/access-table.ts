/**
 * A group's copy of the access policy, an immutable object that is replaced by compare-and-set.
 * Group 0 assigns the revisions. Other groups receive each revision through their own log and
 * ignore outdated ones.
 */
import { type AccessPolicy, Code, type ControlOp, validateAccessPolicy } from '@cashe/codec';
import { type ControlResponse, controlDone } from '../control-response.js';
import { Hash64 } from '../digest/hash.js';

type SetAccess = Extract<ControlOp, { kind: 'setAccess' }>;

export class AccessTable {
  policy: AccessPolicy;
  /** Starts at 1; every change adds 1. */
  revision = 1;
  hash: Hash64;

  constructor(policy: AccessPolicy) {
    this.policy = policy;
    this.hash = hashPolicy(policy);
  }

  apply({ policy, expectedRevision }: SetAccess, groupId: number): ControlResponse {
    if (groupId !== 0 && expectedRevision < this.revision) return controlDone;
    const error = validateAccessPolicy(policy);
    if (error !== undefined) return { code: Code.INVALID_ARGUMENT, message: error };
    const hash = hashPolicy(policy);
    if (groupId === 0 && expectedRevision !== this.revision) {
      // The leader may have proposed the same change twice; the duplicate succeeds too.
      const isRepeated = expectedRevision + 1 === this.revision && isSame(hash, this.hash);
      return isRepeated ? controlDone : replacedBefore(this.revision, expectedRevision);
    }
    this.replace(policy, expectedRevision + 1);
    return controlDone;
  }

  /** Replaces the policy without any checks. Used by `apply` and when restoring a snapshot. */
  replace(policy: AccessPolicy, revision: number): void {
    this.policy = policy;
    this.revision = revision;
    this.hash = hashPolicy(policy);
  }
}

function replacedBefore(revision: number, expected: number): ControlResponse {
  const message =
    `the policy is at revision ${revision}, not ${expected}: ` +
    'read it again and reapply your change';
  return { code: Code.ABORTED, message };
}

function hashPolicy({ roles, bindings, tokens }: AccessPolicy): Hash64 {
  const hash = new Hash64();
  hash.start(4);
  hash.word(roles.length);
  for (const { name, grants } of roles) {
    hash.text(name);
    hash.word(grants.length);
    for (const { verb, prefix } of grants) {
      hash.text(verb);
      hash.text(prefix);
    }
  }
  hash.word(bindings.length);
  for (const { principal, role } of bindings) {
    hash.text(principal);
    hash.text(role);
  }
  for (const { name, sha256 } of tokens) {
    hash.text(name);
    hash.text(sha256);
  }
  hash.finish();
  return hash;
}

function isSame(one: Hash64, other: Hash64): boolean {
  return one.high === other.high && one.low === other.low;
}
