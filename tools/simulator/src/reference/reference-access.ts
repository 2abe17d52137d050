/**
 * A simple, independent model of access control. Keeps every policy of the run with its log index
 * and evaluates requests by scanning all grants.
 */
import { type AccessPolicy, Code, type ControlOp } from '@cashe/codec';

type SetAccess = Extract<ControlOp, { kind: 'setAccess' }>;

interface InForce {
  readonly index: number;
  /** The policy revision that the meta group assigned, starting at 1. */
  readonly revision: number;
  readonly policy: AccessPolicy;
}

export class ReferenceAccess {
  readonly #policies: InForce[];
  /**
   * True for every group but the meta group. Those groups get policies from the meta group and may
   * receive them late, twice or not at all.
   */
  readonly #isShard: boolean;

  constructor(policy: AccessPolicy, group: number) {
    this.#policies = [{ index: 0, revision: 1, policy }];
    this.#isShard = group !== 0;
  }

  get revision(): number {
    return this.#policies.at(-1)?.revision ?? 0;
  }

  set({ policy, expectedRevision }: SetAccess, index: number): Code {
    const isLate = expectedRevision < this.revision;
    if (this.#isShard ? isLate : expectedRevision !== this.revision) {
      const isRepeated = expectedRevision + 1 === this.revision && this.#isLatest(policy);
      return this.#isShard || isRepeated ? Code.OK : Code.ABORTED;
    }
    this.#policies.push({ index, revision: expectedRevision + 1, policy });
    return Code.OK;
  }

  /** Whether any policy active at or after log index `from` allows the access. */
  allowed(from: number, principal: string, verb: 'read' | 'write', key: string): boolean {
    return this.#since(from).some((policy) => grants(policy, principal, verb, key));
  }

  /** Whether any policy active at or after log index `from` denies the access. */
  denied(from: number, principal: string, verb: 'read' | 'write', key: string): boolean {
    return this.#since(from).some((policy) => !grants(policy, principal, verb, key));
  }

  #since(from: number): AccessPolicy[] {
    return this.#policies
      .filter((_, at) => (this.#policies[at + 1]?.index ?? Number.POSITIVE_INFINITY) > from)
      .map(({ policy }) => policy);
  }

  #isLatest(policy: AccessPolicy): boolean {
    const latest = this.#policies.at(-1)?.policy;
    return JSON.stringify(latest) === JSON.stringify(policy);
  }
}

function grants(policy: AccessPolicy, principal: string, verb: string, key: string): boolean {
  const { roles, bindings, tokens } = policy;
  if (roles.length + bindings.length + tokens.length === 0) return true;
  return bindings.some((binding) => {
    const { principal: pattern } = binding;
    const isForIt = pattern.endsWith('*')
      ? principal.startsWith(pattern.slice(0, -1))
      : principal === pattern;
    const role = roles.find(({ name }) => name === binding.role);
    return isForIt && role?.grants.some((one) => one.verb === verb && key.startsWith(one.prefix));
  });
}
