/**
 * Describes what an admin call changed, as old and new values for the audit log. Secrets are never
 * included, and large policy changes are truncated.
 */
import type { AccessPolicy, AccessRole, Settings } from '@cashe/codec';
import type { NodeRecord } from '@cashe/store';
import type { AdminCall } from '../ports.js';

/** Changes by name. `from` is absent for an addition, and `to` for a removal. */
export type Changes = Readonly<Record<string, Change>>;

interface Change {
  readonly from?: unknown;
  readonly to?: unknown;
}

/** The meta group's state before the call takes effect. */
interface StateBefore {
  settings(): Settings;
  access(): AccessPolicy;
  nodes(): readonly NodeRecord[];
}

const CHANGES_MAX = 32;
const VALUE_CHARACTERS_MAX = 256;

/**
 * Describes what an admin call will change. Call it before the change is applied, to capture the
 * old values.
 */
export function changesOf(call: AdminCall, state: StateBefore): Changes | undefined {
  switch (call.kind) {
    case 'changeSettings':
      return differences({ ...state.settings() }, { ...call.changes });
    case 'setAccess':
      return policyChanges(state.access(), call.policy);
    case 'addMember': {
      const { nodeUid, clientAddress, raftAddress, zone } = call;
      const node = state.nodes().find((one) => one.nodeId === call.nodeId);
      const before = { zone: '', ...node };
      return differences(before, { nodeUid, clientAddress, raftAddress, zone });
    }
    case 'cordonMember':
    case 'uncordonMember': {
      const { cordoned } = state.nodes().find((one) => one.nodeId === call.nodeId) ?? {};
      return differences({ cordoned }, { cordoned: call.kind === 'cordonMember' });
    }
    case 'moveReplica':
      return { [`replica of group ${call.group}`]: { from: call.from, to: call.to } };
    case 'splitGroup':
      return { [`group ${call.group}`]: { from: 'one group', to: call.into || 'several' } };
    case 'mergeGroup':
      return { merge: { from: call.group || 'any shard', to: call.into || 'a neighbour' } };
    case 'cancelReshard':
      return { 'split or merge': { from: 'running', to: 'cancelled' } };
    case 'removeMember':
      return { id: { from: 'member', to: call.replace ? 'free' : 'kept out' } };
    case 'readmitMember':
      return { id: { from: 'kept out', to: 'free' } };
    default:
      return undefined;
  }
}

type Values = Readonly<Record<string, unknown>>;

/**
 * The values that differ between `before` and `after`. A name missing from `after` is reported as
 * removed if `whole` is set, and is ignored otherwise.
 */
export function differences(before: Values, after: Values, whole = false): Changes {
  const names = new Set([...(whole ? Object.keys(before) : []), ...Object.keys(after)]);
  const changes: Record<string, Change> = {};
  for (const name of names) {
    const [from, to] = [before[name], after[name]];
    if (from === to || (to === undefined && !whole)) continue;
    changes[name] = { ...(from !== undefined && { from }), ...(to !== undefined && { to }) };
  }
  return changes;
}

function policyChanges(before: AccessPolicy, after: AccessPolicy): Changes {
  const names = new Set(before.tokens.map(({ name }) => name));
  const hashes = new Set(before.tokens.map(({ name, sha256 }) => `${name} ${sha256}`));
  const renewed = after.tokens.filter(({ name, sha256 }) => {
    return names.has(name) && sha256 !== '' && !hashes.has(`${name} ${sha256}`);
  });
  const secrets = renewed.map(({ name }) => [`token ${name}`, { to: 'another secret' }]);
  const parts = differences(policyParts(before), policyParts(after), true);
  return bounded({ ...Object.fromEntries(secrets), ...parts });
}

/** Flattens a policy into strings for comparison, leaving out token hashes. */
function policyParts({ roles, bindings, tokens }: AccessPolicy): Values {
  const names = tokens.map(({ name }) => name);
  return Object.fromEntries([
    ...roles.map((role) => [`role ${role.name}`, grantsText(role)]),
    ...bindings.map(({ principal, role }) => [`binding ${principal} ${role}`, 'bound']),
    ...names.map((name, at) => [
      `token ${name}`,
      names.indexOf(name) < at ? 'two secrets' : 'known',
    ]),
  ]);
}

function grantsText({ grants }: AccessRole): string {
  const text = grants.map(({ verb, prefix }) => `${verb} ${JSON.stringify(prefix)}`).join(', ');
  return text.length > VALUE_CHARACTERS_MAX ? `${text.slice(0, VALUE_CHARACTERS_MAX)}…` : text;
}

function bounded(changes: Changes): Changes {
  const entries = Object.entries(changes);
  if (entries.length <= CHANGES_MAX) return changes;
  const more = { to: `${entries.length - CHANGES_MAX} more` };
  return Object.fromEntries([...entries.slice(0, CHANGES_MAX), ['…', more]]);
}
