/**
 * Applies the replicated options that have changed since the node's previous start to the cluster.
 * See docs/reference/configuration.md#changing-a-running-cluster.
 */
import { Code, type Origin, type Settings, settingRules } from '@cashe/codec';
import type { AdminCall, AdminResponse, Logger } from '@cashe/host';
import { AdmissionError, type Pausing } from './admission.js';
import {
  type Configured,
  differingFrom,
  hasNewPolicy,
  policyAction,
  type ReplicatedOptions,
} from './configured-changes.js';
import { type LeaderCalls, queryLeader } from './leader-query.js';

interface Ports {
  readonly calls: LeaderCalls;
  readonly pausing: Pausing;
  readonly log: Pick<Logger, 'warn' | 'info'>;
  readonly shardCount: () => number;
  /** Called once the cluster has the node's policy, or the node has none to apply. */
  readonly onPolicySettled: () => void;
}

/** The rejections that a retry would repeat, and that of a change that was overtaken. */
const FINAL: readonly Code[] = [Code.INVALID_ARGUMENT, Code.RESOURCE_EXHAUSTED, Code.ABORTED];

/**
 * Resolves once every change is in effect, and never if the node stops first. Rejects with an
 * AdmissionError if the cluster cannot take a change. Each such error offers a way out that needs
 * no running node, because all nodes may have been given the same change.
 */
export async function applyConfiguration(
  options: ReplicatedOptions & { readonly id: string },
  previous: Configured,
  ports: Ports,
): Promise<void> {
  // The leader trusts a member to name the principal. The audit log shows this one.
  const origin: Origin = { principal: `admin/config.${options.id}`, address: '' };
  const send = (call: AdminCall, final: readonly Code[] = []): Promise<AdminResponse> =>
    queryLeader(ports.calls, origin, call, ports.pausing, final);
  if (hasNewPolicy(options.access, previous.access)) {
    await applyPolicy(options, previous, send, ports.log);
  }
  ports.onPolicySettled();
  if (previous.inheritsLeases && options.settings.reads !== 'lease') {
    await endInheritedLeases(send, ports.log);
  }
  const isUnset = Object.keys(options.settings).length === 0;
  if (isUnset && options.keyGroups === previous.groups) return;
  let settings = settingsIn(await send({ kind: 'getSettings' }));
  checkGroups(options.keyGroups, previous.groups, ports.shardCount());
  const changed = differingFrom(options.settings, previous.settings);
  const names = differingFrom(options.settings, settings).filter((one) => changed.includes(one));
  if (names.length > 0) {
    const changes = Object.fromEntries(names.map((name) => [name, options.settings[name]]));
    const keys = names.map((name) => settingRules[name].key).join(', ');
    const response = await send({ kind: 'changeSettings', changes }, FINAL);
    if (response.result === 'rejected') {
      throw new AdmissionError(
        `the cluster rejects the changed ${keys}: ${response.message}. To start this node, undo ` +
          'the change in its configuration or remove the option',
      );
    }
    settings = settingsIn(response);
    ports.log.info('changed settings applied to the cluster', { settings: keys });
  }
  for (const name of differingFrom(options.settings, settings)) {
    const [{ key }, value] = [settingRules[name], options.settings[name]];
    ports.log.warn(OVERRIDDEN, {
      difference:
        `${key} is ${value}, but the cluster has ${settings[name]}: omit it or set the same ` +
        `value here, or change the cluster's with 'cashe config set ${key} ${value}'`,
    });
  }
}

const OVERRIDDEN = 'configured setting overridden by the cluster';

function settingsIn(response: AdminResponse): Settings {
  if (response.result !== 'settings') throw new Error(`expected settings, got ${response.result}`);
  return response.settings;
}

/** Before 0.14.0, a new cluster got lease reads although nobody had asked for them. */
async function endInheritedLeases(
  send: (call: AdminCall) => Promise<AdminResponse>,
  log: Ports['log'],
): Promise<void> {
  if (settingsIn(await send({ kind: 'getSettings' })).reads !== 'lease') return;
  await send({ kind: 'changeSettings', changes: { reads: 'quorum' } });
  log.info('cache.reads changed from lease to quorum, the default of this release');
}

async function applyPolicy(
  { access: policy }: ReplicatedOptions,
  previous: Configured,
  send: (call: AdminCall, final?: readonly Code[]) => Promise<AdminResponse>,
  log: Ports['log'],
): Promise<void> {
  // A round is repeated only if somebody else has changed the policy in between.
  for (;;) {
    const current = await send({ kind: 'getAccess', withHashes: true });
    if (current.result !== 'access') throw new Error(`expected a policy, got ${current.result}`);
    const action = policyAction(policy, previous.access, current);
    if (action === 'conflict') throw policyError("the cluster's policy was changed separately");
    if (action === 'warn') {
      const difference = "access is not the cluster's policy, which 'cashe access get' shows";
      log.warn(OVERRIDDEN, { difference });
    }
    if (action !== 'replace') return;
    const call = { kind: 'setAccess', policy, expectedRevision: current.revision } as const;
    const response = await send(call, FINAL);
    if (response.result !== 'rejected') {
      log.info('changed settings applied to the cluster', { settings: 'access' });
      return;
    }
    if (response.code !== Code.ABORTED) throw policyError(response.message);
  }
}

function policyError(cause: string): AdmissionError {
  return new AdmissionError(
    `cannot apply the changed access policy: ${cause}. To start this node, undo the change in ` +
      'its configuration, or remove access.roles, access.bindings and access.tokens; the cluster ' +
      "keeps its policy. Then make the change with 'cashe access'",
  );
}

/** 1 is the default, which asks for nothing. */
function checkGroups(given: number, previous: number, shardCount: number): void {
  if (given === 1 || given === previous || given === shardCount) return;
  throw new AdmissionError(
    `cluster.groups has changed to ${given}, but only a new cluster reads it, and this one has ` +
      `${shardCount}. To start this node, undo the change in its configuration or remove the ` +
      "option. Then add shards with 'cashe split'",
  );
}
