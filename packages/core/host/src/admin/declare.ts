/** Checks a starting node's configuration on the meta group's leader, and logs it as one entry. */
import {
  ACCESS_KEY,
  Code,
  type ControlOp,
  type Declaration,
  declarableSettings,
  type SettingsChanges,
  settingRules,
} from '@cashe/codec';
import { hasOneShard } from '@cashe/store';
import { changesOf } from '../access/audited-changes.js';
import type { AdminContext } from '../control/admin-context.js';
import {
  type ConfigurationPlan,
  configurationOf,
  type InitialConfiguration,
  planConfiguration,
} from '../control/configuration-plan.js';
import { rejection } from '../control/rejection.js';
import { runControl } from '../control/run-control.js';
import { beginRegrouping, settingsChange } from '../placement/regrouping.js';
import type { AdminCall, AdminResponse, ConfigurationRequest, Revisions } from '../ports.js';
import type { BarrierDone } from '../reads/reads.js';
import type { Replica } from '../replica/replica.js';
import { checkedChanges, keyGroupsError, type SettingsCheckParts } from './settings-checks.js';

interface Parts extends SettingsCheckParts {
  readonly genesis: InitialConfiguration;
  readonly meta: Replica;
  readonly caller: AdminContext;
}

type Done = (response: AdminResponse) => void;
type ChangeSettings = Extract<ControlOp, { kind: 'changeSettings' }>;

/** ABORTED: a split or a change of the key groups is running, perhaps for hours. */
const FINAL: readonly Code[] = [Code.INVALID_ARGUMENT, Code.ABORTED];

/** Responds once the meta group has the edit. Only a rejection with INVALID_ARGUMENT is final. */
export function declare(request: ConfigurationRequest, parts: Parts, done: Done): void {
  const { caller, meta } = parts;
  const confirmed: BarrierDone = (code, message) => {
    if (code === Code.OK) decide(request, parts, done);
    else done(rejection(code, message));
  };
  if (meta.barrier(caller.deadlineMs, confirmed, caller.origin)) return;
  done(rejection(Code.BUSY, meta.readQuotaMessage));
}

function decide(request: ConfigurationRequest, parts: Parts, done: Done): void {
  const { genesis, meta } = parts;
  const plan = planConfiguration(request, configurationOf(meta.store, genesis));
  if (typeof plan === 'string') done(rejection(Code.INVALID_ARGUMENT, plan));
  else if (plan.declaration === undefined) done(accepted(plan, meta));
  else logEdit(plan, plan.declaration, parts, done);
}

function logEdit(
  plan: ConfigurationPlan,
  declaration: Declaration,
  parts: Parts,
  done: Done,
): void {
  const { caller, meta } = parts;
  const { changes, replacesPolicy } = plan;
  const hasChanges = Object.keys(changes).length > 0;
  const change = hasChanges ? controlOf(changes, parts) : settingsChange(meta.store, {});
  if (typeof change === 'string') {
    done(rejected(plan, change));
    return;
  }
  const effects: AdminCall[] = hasChanges ? [{ kind: 'changeSettings', changes }] : [];
  if (replacesPolicy) {
    effects.push({ kind: 'setAccess', policy: declaration.policy, expectedRevision: 0 });
  }
  const audited = effects.map((call) => ({ call, changes: changesOf(call, meta.store) }));
  const failed: Done = (response) => {
    const isFinal = response.result === 'rejected' && FINAL.includes(response.code);
    done(isFinal ? rejected(plan, response.message) : response);
  };
  const control = { ...change, declares: { declaration, replacesPolicy, ...revisionsOf(meta) } };
  runControl(meta, control, caller.deadlineMs, failed, () => {
    for (const one of audited) meta.access.adminEnded(caller.origin, one.call, 'done', one.changes);
    done(accepted(plan, meta));
  });
}

function accepted(plan: ConfigurationPlan, meta: Replica): AdminResponse {
  const keys = { changed: changedKeys(plan), warnings: plan.warnings, seen: plan.seen };
  return { kind: 'admin', result: 'declared', ...revisionsOf(meta), ...keys };
}

function rejected(plan: ConfigurationPlan, cause: string): AdminResponse {
  const message =
    `the cluster rejects the changed ${changedKeys(plan).join(', ')}, and has applied nothing: ` +
    `${cause}. To start this node, undo the change in its configuration`;
  return rejection(Code.INVALID_ARGUMENT, message);
}

function changedKeys({ changes, replacesPolicy }: ConfigurationPlan): string[] {
  const names = declarableSettings.filter((name) => changes[name] !== undefined);
  return [...names.map((name) => settingRules[name].key), ...(replacesPolicy ? [ACCESS_KEY] : [])];
}

function revisionsOf({ store }: Replica): Revisions {
  return { settingsRevision: store.settingsRevision(), accessRevision: store.accessRevision() };
}

/** Returns an error message if the cluster cannot take the changes. */
function controlOf(given: SettingsChanges, parts: Parts): ChangeSettings | string {
  const { store } = parts.meta;
  const changes = checkedChanges(given, store, parts);
  if (typeof changes === 'string') return changes;
  const { keyGroups, ...others } = changes;
  if (keyGroups === undefined || hasOneShard(store.groups())) return settingsChange(store, changes);
  const moving = beginRegrouping(store, keyGroups);
  const control = { ...moving, changes: { ...others, ...moving.changes } };
  return keyGroupsError(keyGroups, store, parts) ?? control;
}
