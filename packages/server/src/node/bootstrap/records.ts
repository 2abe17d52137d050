/** The genesis record, which holds a cluster's initial state, and a node's identity record. */

import { Buffer } from 'node:buffer';
import { randomBytes } from 'node:crypto';
import {
  type AccessPolicy,
  bootstrapSettings,
  FeatureFormat,
  FORMAT_VERSION,
  formatOfGroups,
  noDeclaration,
  openPolicy,
  type Settings,
  validateAccessPolicy,
} from '@cashe/codec';
import type { Room } from '@cashe/host';
import { GenesisRecord, type LogEnd, NodeIdentity } from '@cashe/proto';
import type { NodeRecord, StoreGenesis } from '@cashe/store';
import { valueBytesFor } from '../../config/memory.js';
import type { NodeOptions } from '../../config/options.js';
import { policyMessage, policyOf } from '../../wire/access-policy.js';
import { settingsMessage, settingsOf } from '../../wire/cluster-settings.js';
import type { Configured } from './configured-changes.js';

/** The initial configuration of a cluster that is bootstrapped with these options. */
export function genesisTerms(
  options: Pick<NodeOptions, 'settings' | 'access' | 'keyGroups'>,
  defaultBytesMax: number,
): GenesisTerms {
  const settings = bootstrapSettings(options.settings);
  const isConfigured = options.settings.bytesMax !== undefined;
  const { access, keyGroups } = options;
  const groupCount = keyGroups === 1 ? 1 : keyGroups + 1;
  const hasDefaultValueLimit = options.settings.valueBytesMax === undefined;
  const terms = { settings, access, groupCount, hasDefaultValueLimit };
  return isConfigured ? terms : { ...terms, defaultBytesMax };
}

/** Fits `bytesMax` and `valueBytesMax` to every initial member's memory, unless configured. */
export function fittingTerms(terms: GenesisTerms, budgets: readonly Room[]): GenesisTerms {
  const { defaultBytesMax, hasDefaultValueLimit, settings } = terms;
  const reported = budgets.flatMap(({ roomBytes }) => (roomBytes > 0 ? [roomBytes] : []));
  const bytesMax =
    defaultBytesMax === undefined ? settings.bytesMax : Math.min(defaultBytesMax, ...reported);
  const fitting = hasDefaultValueLimit ? reported.map(valueBytesFor) : [];
  const valueBytesMax = fitting.length > 0 ? Math.min(...fitting) : settings.valueBytesMax;
  return { ...terms, settings: { ...settings, bytesMax, valueBytesMax } };
}

/** An initial member, as discovered during bootstrap. Replica ids are assigned in list order. */
export interface DiscoveredMember {
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly clientAddress: string;
  readonly raftAddress: string;
  readonly zone: string;
  /** Default: that of this release. */
  readonly formatVersionMax?: number;
}

/** A new cluster's initial configuration, on which all initial members must agree. */
export interface GenesisTerms {
  readonly settings: Settings;
  readonly access: AccessPolicy;
  /** The number of groups, including the meta group. */
  readonly groupCount: number;
  /** The default for `bytesMax`. It depends on local memory, so members need not agree on it. */
  readonly defaultBytesMax?: number;
  /** The value limit is not configured, so it follows the memory of the members. */
  readonly hasDefaultValueLimit?: boolean;
}

/** Encodes a new cluster's genesis record, with a random cluster id and hash seed. */
export function newGenesisRecord(
  founders: readonly DiscoveredMember[],
  { settings, access, groupCount }: GenesisTerms,
  random: (bytes: number) => Uint8Array = randomBytes,
): Uint8Array {
  const members = founders.map((member, i) => ({
    ...member,
    replicaId: i + 1,
    formatVersionMax: member.formatVersionMax ?? FORMAT_VERSION,
    leaving: false,
    cordoned: false,
  }));
  const record: GenesisRecord = {
    clusterId: Buffer.from(random(16)).toString('hex'),
    founders: members,
    groupCount,
    settings: settingsMessage(settings),
    hashSeed: Buffer.from(random(4)).readUInt32LE(0),
    // A member rejects a record whose format it does not know.
    formatVersion: Math.min(FORMAT_VERSION, ...members.map((one) => one.formatVersionMax)),
    access: policyMessage(access),
  };
  return GenesisRecord.encode(record).finish();
}

export interface Genesis {
  readonly clusterId: string;
  readonly founders: readonly NodeRecord[];
  readonly groupCount: number;
  readonly settings: Settings;
  readonly access: AccessPolicy;
  /** The newest log format that all initial members knew. */
  readonly formatVersion: number;
  readonly bytes: Uint8Array;
  /** The initial state of every replica of `group`. */
  group(group: number): StoreGenesis;
}

/** Decodes a genesis record. Throws if it is invalid or has an unsupported format version. */
export function readGenesis(bytes: Uint8Array): Genesis {
  const record = GenesisRecord.decode(bytes);
  if (record.groupCount < 1) throw new Error('the genesis record is incomplete');
  if (record.formatVersion > FORMAT_VERSION) {
    throw new Error(
      `the cluster's log format is ${record.formatVersion}, this release knows ` +
        `${FORMAT_VERSION}: upgrade this node`,
    );
  }
  if (record.formatVersion < formatOfGroups(record.groupCount)) {
    throw new Error(
      'the cluster was created with several shards by an early release that kept all of them on ' +
        'every node: back it up with that release and restore it into a new cluster',
    );
  }
  const settings = settingsOf(record.settings);
  const policy = record.access === undefined ? openPolicy : policyOf(record.access);
  const error = validateAccessPolicy(policy);
  if (error !== undefined) throw new Error(`the genesis record's access policy: ${error}`);
  const { clusterId, founders, groupCount, hashSeed } = record;
  const isDeclared = record.formatVersion >= FeatureFormat.declaredConfiguration;
  return {
    clusterId,
    founders,
    groupCount,
    settings,
    access: policy,
    formatVersion: record.formatVersion,
    bytes,
    group: (groupId) => {
      const nodes = groupId === 0 ? founders : [];
      const declaration = groupId === 0 && isDeclared ? noDeclaration : undefined;
      return { groupId, groupCount, hashSeed, settings, nodes, access: policy, declaration };
    },
  };
}

export interface Identity {
  readonly nodeId: string;
  readonly replicaId: number;
  /** The members when this node was admitted. The meta group's log has the current list. */
  readonly members: readonly NodeRecord[];
  /** The logs from which `cashe recover` continued when it removed those members. */
  readonly recoveredLogs?: LogEnd[] | undefined;
  /** The logs from which `cashe recover --group` continued, on any node. */
  readonly recoveredShards?: LogEnd[] | undefined;
  readonly configured?: Configured | undefined;
  /** The safeguards that a start has used, and no later one has given up. */
  readonly safeguards?: readonly string[] | undefined;
}

export function encodeIdentity(identity: Identity): Uint8Array {
  const { members, recoveredLogs = [], recoveredShards = [], safeguards = [] } = identity;
  const lists = {
    members: [...members],
    recoveredLogs,
    recoveredShards,
    safeguards: [...safeguards],
  };
  const configured = identity.configured ? JSON.stringify(identity.configured) : '';
  return NodeIdentity.encode({ ...identity, ...lists, configured }).finish();
}

export function decodeIdentity(bytes: Uint8Array): Identity {
  const { configured, ...identity } = NodeIdentity.decode(bytes);
  return configured === '' ? identity : { ...identity, configured: JSON.parse(configured) };
}

/** Converts the members in an AddMember response to node records. */
export function recordsOf(members: readonly Omit<NodeRecord, 'formatVersionMax'>[]): NodeRecord[] {
  return members.map((member) => ({
    nodeId: member.nodeId,
    nodeUid: member.nodeUid,
    clientAddress: member.clientAddress,
    raftAddress: member.raftAddress,
    replicaId: member.replicaId,
    formatVersionMax: FORMAT_VERSION,
    leaving: member.leaving,
    cordoned: member.cordoned,
    zone: member.zone,
  }));
}
