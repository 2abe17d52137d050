/** The admin calls that applications make, for the in-memory cluster. */
import { CasheError } from '@cashe/client';
import {
  changedSettings,
  changesFrom,
  FORMAT_VERSION,
  requestedSettingsError,
  type SettingName,
  type Settings,
  type SettingsChanges,
  settingNames,
  settingOnWire,
  validateSettings,
} from '@cashe/codec';
import type { StateMachine } from '@cashe/store';

interface AdminNode {
  readonly nodeId: string;
  readonly clientAddress: string;
  readonly store: StateMachine;
  changeSettings(changes: SettingsChanges): void;
}

type SettingNumbers = Partial<Record<SettingName, number>>;

/** Clients learn the limits that follow from these settings only when they connect. */
const fixedSettings: readonly SettingName[] = [
  'valueBytesMax',
  'requestBytesMax',
  'replyBytesMax',
  'sessionWindow',
];

/** Serves a method of the Cluster service as a cluster of one node does. */
export function serveAdmin(node: AdminNode, method: string, request: unknown): object {
  const { nodeId, clientAddress, store } = node;
  const place = { nodeId, replicaId: 1, role: 'voter', leader: true };
  const members = [{ ...place, nodeUid: nodeId, clientAddress }];
  const topology = { members, replicas: [{ ...place, group: 0 }] };
  const leader = { group: 0, term: 1, nodeId, clientAddress };
  const { appliedIndex } = store;
  switch (method) {
    case 'Status': {
      const { bytes, clusterTimeMs, entries, evictions, expiries, revision, sessions } =
        store.stats();
      const stats = { bytes, clusterTimeMs, entries, evictions, expiries, revision, sessions };
      const log = { appliedIndex, commitIndex: appliedIndex, lastIndex: appliedIndex };
      const groups = [{ replicaId: 1, role: 'leader', term: 1, leader, ...log, ...stats }];
      const ids = { clusterId: nodeId, nodeId, nodeUid: nodeId, clientAddress };
      const { cache } = settingsMessage(store.settings());
      return { ...ids, formatVersionMax: FORMAT_VERSION, groups, members, cache };
    }
    case 'ListMembers':
      return topology;
    case 'WatchTopology':
      return { ...topology, clusterId: nodeId, appliedIndex, groupCount: 1, leaders: [leader] };
    case 'ChangeSettings':
      node.changeSettings(changesOf(request, store.settings()));
      return serveAdmin(node, 'GetSettings', {});
    case 'GetSettings':
      return { revision: store.settingsRevision(), settings: settingsMessage(store.settings()) };
    default:
      throw invalid(`the admin call ${method} needs a real cluster`);
  }
}

function settingsMessage(settings: Settings) {
  const numbers: SettingNumbers = Object.fromEntries(
    settingNames.map((name) => [name, settingOnWire(name, settings[name])]),
  );
  const { valueBytesMax, sessionsMax, sessionWindow, sessionBytesMax, sessionIdleMs, ...cache } =
    numbers;
  return { cache, valueBytesMax, sessionsMax, sessionWindow, sessionBytesMax, sessionIdleMs };
}

function changesOf(request: unknown, settings: Settings): SettingsChanges {
  const { changes: numbers = {} } = request as { readonly changes?: SettingNumbers };
  const changes = changesFrom(numbers, (name, number) => invalid(`${name} cannot be ${number}`));
  if (Object.keys(changes).length === 0) throw invalid('no settings were provided to change');
  const changed = changedSettings(settings, changes);
  const fixed = fixedSettings.find((name) => changed[name] !== settings[name]);
  if (fixed !== undefined) throw invalid(`changing ${fixed} needs a real cluster`);
  const error = requestedSettingsError(changes) ?? validateSettings(changed);
  if (error !== undefined) throw invalid(error);
  return changes;
}

function invalid(message: string): CasheError {
  return new CasheError('INVALID_ARGUMENT', message, { outcome: 'notCommitted' });
}
