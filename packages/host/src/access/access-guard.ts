/**
 * Who may do what, at the node that serves it (R40). Decided with the policy this node has applied,
 * anew for every batch and call, so that a change is in force on streams that are open already.
 * Forwarded calls carry who asked: they are taken from members alone.
 */
import {
  AccessChecks,
  type AccessPermission,
  type AccessPolicy,
  Code,
  type DecodedOp,
  decodeTransaction,
  isOpenPolicy,
  isWrite,
  missingPermission,
  type Origin,
  openPolicy,
  opRule,
  type Permissions,
  type RejectedOp,
} from '@cashe/codec';
import type { AdminCall } from '../ports.js';
import type { Changes } from './audited-changes.js';

/** What a line of the audit log tells. */
export interface AuditEvent {
  readonly origin: Origin;
  /** `read`, `write`, `session`, `forward`, or the name of a call. */
  readonly action: string;
  /** The (first) key, or what else the call is about; the log shortens it. */
  readonly target: string;
  /** How many ops of one batch this tells of. */
  readonly ops: number;
  readonly outcome: 'allowed' | 'denied' | 'done' | 'failed' | 'unauthenticated';
  readonly changes?: Changes | undefined;
}

/** Where enforcement is told of; must not throw. */
export interface AccessAudit {
  /** Whether reads and writes that are allowed are told too. */
  readonly withDataOps: boolean;
  record(event: AuditEvent): void;
}

export const noAudit: AccessAudit = { withDataOps: false, record: () => undefined };

/** What a node knows about access before it belongs to a cluster. */
export interface AccessPorts {
  /** Whether clients and peers can prove who they are by certificate. */
  readonly tlsOn: boolean;
  readonly audit: AccessAudit;
}

/** Ops of a batch that passed the decoder, and those that were refused (R13). */
interface CheckedOps {
  /** undefined where there is a verdict. */
  readonly ops: readonly (DecodedOp | undefined)[];
  /** Ascending by index. */
  readonly verdicts: readonly RejectedOp[];
}

export interface AccessRejection {
  readonly code: Code;
  readonly message: string;
}

export class AccessGuard {
  /** The policy applied here. */
  readonly policy: () => AccessPolicy;
  readonly #audit: AccessAudit;
  readonly #tlsOn: boolean;
  readonly #checks: AccessChecks;
  #seen: AccessPolicy = openPolicy;
  #isOpen = true;

  /** `policy` answers with the same object until the policy changes. */
  constructor(policy: () => AccessPolicy, { tlsOn, audit }: AccessPorts) {
    this.policy = policy;
    this.#audit = audit;
    this.#tlsOn = tlsOn;
    this.#checks = new AccessChecks(tlsOn);
  }

  /** The batch itself, or with a verdict for each op that the principal may not do. */
  checkOps(origin: Origin, right: 'read' | 'write', batch: CheckedOps): CheckedOps {
    const { principal } = origin;
    const rights = this.#dataRightsOf(principal);
    if (rights === undefined && !this.#audit.withDataOps) return batch;
    const checked = rights === undefined ? batch : withDenials(batch, principal, right, rights);
    if (checked !== batch || this.#audit.withDataOps) {
      this.#tell(origin, right, batch.ops, checked.ops);
    }
    return checked;
  }

  /** Checks a batch of writes that is about to be proposed. */
  permit<Write extends CheckedOps & { readonly origin: Origin }>(write: Write): Write {
    const checked = this.checkOps(write.origin, 'write', write);
    return checked === write ? write : { ...write, ...checked };
  }

  /** How many of the ops the principal may not write, as far as is known now; nobody is told. */
  countDenied({ principal }: Origin, ops: CheckedOps['ops']): number {
    const rights = this.#dataRightsOf(principal);
    if (rights === undefined) return 0;
    let count = 0;
    for (const op of ops)
      if (op !== undefined && missingFor(op, 'write', rights) !== undefined) count += 1;
    return count;
  }

  /** Why the principal may not open a session, which is for writing; undefined: it may. */
  checkOpen(origin: Origin): string | undefined {
    const { principal } = origin;
    const rights = this.#dataRightsOf(principal);
    if (rights === undefined || rights.allowsSome('write')) return undefined;
    this.#audit.record({ origin, action: 'session', target: '', ops: 0, outcome: 'denied' });
    return denial(principal, 'write on some prefix');
  }

  /** Whether the caller may read or write any key. */
  mayUseKeys({ principal }: Origin): boolean {
    const rights = this.#dataRightsOf(principal);
    return rights === undefined || rights.allowsSome('read') || rights.allowsSome('write');
  }

  /** Why the caller may not see the members and the state of the cluster. */
  checkView(origin: Origin, action: string): AccessRejection | undefined {
    if (this.mayView(origin)) return undefined;
    this.#audit.record({ origin, action, target: '', ops: 0, outcome: 'denied' });
    const message = 'anonymous callers may not see this cluster: use a certificate or a token';
    return { code: Code.PERMISSION_DENIED, message };
  }

  /** As `checkView`, for what nobody asked to see: the audit log hears nothing of it. */
  mayView({ principal }: Origin): boolean {
    if (principal !== 'anonymous') return true;
    const rights = this.#permissionsOf(principal);
    return VIEWING.some((right) => rights.allowsSome(right));
  }

  /** Why the caller may not ask for a change of members, leadership, settings or access. */
  checkAdmin(origin: Origin, call: AdminCall): AccessRejection | undefined {
    const { principal } = origin;
    if (call.kind === 'listMembers') return this.checkView(origin, call.kind);
    const rights = this.#permissionsOf(principal);
    if (rights.allows('admin', '')) return undefined;
    if (rights.allows('node', '') && isNodesOwn(principal, call, this.#tlsOn)) return undefined;
    this.adminEnded(origin, call, 'denied');
    return adminDenial(principal);
  }

  /** Why the caller may not change what counts for this node alone; `changes`: what it would. */
  checkNodeAdmin(origin: Origin, action: string, changes?: Changes): AccessRejection | undefined {
    const { principal } = origin;
    const isAllowed = this.#permissionsOf(principal).allows('admin', '');
    const outcome = isAllowed ? 'allowed' : 'denied';
    this.#audit.record({ origin, action, target: '', ops: 0, outcome, changes });
    return isAllowed ? undefined : adminDenial(principal);
  }

  /** Tells of a call that was not looked at: a node that is no member forwarded it. */
  unknownPeerRejected(origin: Origin, kind: string): void {
    this.#audit.record({ origin, action: 'forward', target: kind, ops: 0, outcome: 'denied' });
  }

  /** Tells of a change that was asked for, and what it made of what was there. */
  adminEnded(
    origin: Origin,
    call: AdminCall,
    outcome: AuditEvent['outcome'],
    changes?: Changes,
  ): void {
    const isChange = !UNAUDITED.has(call.kind);
    if (!isChange && outcome !== 'denied') return;
    const target = targetOf(call);
    this.#audit.record({ origin, action: call.kind, target, ops: 0, outcome, changes });
  }

  /** undefined: every key may be read and written. */
  #dataRightsOf(principal: string): Permissions | undefined {
    const policy = this.policy();
    if (policy !== this.#seen) {
      this.#seen = policy;
      this.#isOpen = isOpenPolicy(policy);
    }
    return this.#isOpen ? undefined : this.#checks.permissionsOf(policy, principal);
  }

  #permissionsOf(principal: string): Permissions {
    return this.#checks.permissionsOf(this.policy(), principal);
  }

  /** One line for what was denied of a batch, and one for what was not. */
  #tell(
    origin: Origin,
    action: 'read' | 'write',
    before: CheckedOps['ops'],
    after: CheckedOps['ops'],
  ): void {
    const [denied, allowed] = [emptyTally(), emptyTally()];
    for (const [index, op] of before.entries()) {
      if (op === undefined) continue;
      const tally = after[index] === undefined ? denied : allowed;
      if (tally.ops === 0) tally.target = firstKeyOf(op);
      tally.ops += 1;
    }
    if (denied.ops > 0) this.#audit.record({ origin, action, ...denied, outcome: 'denied' });
    if (allowed.ops === 0 || !this.#audit.withDataOps) return;
    this.#audit.record({ origin, action, ...allowed, outcome: 'allowed' });
  }
}

/** Reads, and reports that nodes repeat periodically; they are audited only when denied. */
const UNAUDITED: ReadonlySet<AdminCall['kind']> = new Set([
  'listMembers',
  'getSettings',
  'holdSplits',
]);

const VIEWING: readonly AccessPermission[] = ['node', 'read', 'write', 'admin'];

/** The client chooses a transaction's routing key, which need not be a key that it touches. */
function firstKeyOf(op: DecodedOp): string {
  if (op.kind !== 'transaction') return op.key;
  const { conditions, ops, elseOps } = decodeTransaction(op);
  return (conditions[0] ?? ops[0] ?? elseOps[0] ?? op).key;
}

function emptyTally(): { target: string; ops: number } {
  return { target: '', ops: 0 };
}

function withDenials(
  batch: CheckedOps,
  principal: string,
  right: 'read' | 'write',
  rights: Permissions,
): CheckedOps {
  const verdicts: RejectedOp[] = [];
  const ops = batch.ops.map((op, index) => {
    const missing = op && missingFor(op, right, rights);
    if (missing === undefined) return op;
    const message = denial(principal, missing);
    verdicts.push({ index, code: Code.PERMISSION_DENIED, message });
    return undefined;
  });
  if (verdicts.length === 0) return batch;
  verdicts.push(...batch.verdicts);
  return { ops, verdicts: verdicts.sort((a, b) => a.index - b.index) };
}

/** The right that an op lacks, in words; undefined: none. */
function missingFor(
  op: DecodedOp,
  right: 'read' | 'write',
  rights: Permissions,
): string | undefined {
  if (op.kind === 'transaction') return missingInside(op, rights);
  const { key, returnPrevious } = op;
  const { isRange, isRemoval } = opRule(op.kind);
  const kind = isRange ? 'prefix' : 'key';
  if (!rights.allows(right, key)) return missingPermission(right, kind, key);
  // Before the first key goes: who may not remove all of them removes none.
  if (isRemoval && !rights.allows('write', key)) return missingPermission('write', kind, key);
  // Who is told what was there has to have the right to read it.
  if (returnPrevious && !rights.allows('read', key)) return missingPermission('read', kind, key);
  return undefined;
}

/** Whoever may write a key learns nothing of it by that: a condition reads its key. */
function missingInside(op: DecodedOp, rights: Permissions): string | undefined {
  const { conditions, ops, elseOps } = decodeTransaction(op);
  const read = conditions.find(({ key }) => !rights.allows('read', key));
  if (read !== undefined) return missingPermission('read', 'key', read.key);
  for (const step of [...ops, ...elseOps]) {
    const missing = missingFor(step, isWrite(step.kind) ? 'write' : 'read', rights);
    if (missing !== undefined) return missing;
  }
  return undefined;
}

function denial(principal: string, missing: string): string {
  return `${principal} needs ${missing}: ask for a role that grants it`;
}

function adminDenial(principal: string): AccessRejection {
  return { code: Code.PERMISSION_DENIED, message: denial(principal, 'admin') };
}

/** What a node may ask for without admin: the settings, to hold splits, to join, and to leave. */
function isNodesOwn(principal: string, call: AdminCall, tlsOn: boolean): boolean {
  if (call.kind === 'getSettings' || call.kind === 'holdSplits') return true;
  if (call.kind !== 'addMember' && call.kind !== 'removeMember') return false;
  if (principal === `node/${call.nodeId}`) return true;
  // Without TLS no joiner can show who it is, and the peer port takes any.
  return !tlsOn && call.kind === 'addMember';
}

function targetOf(call: AdminCall): string {
  return 'nodeId' in call ? call.nodeId : '';
}
