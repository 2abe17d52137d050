/** The genesis record and a node's identity, as bytes on disk and as what the host needs (R25). */

import { Buffer } from 'node:buffer';
import { randomBytes } from 'node:crypto';
import {
  type AccessPolicy,
  changeableSettings,
  FORMAT_VERSION,
  formatOfGroups,
  initialSettings,
  openPolicy,
  type Settings,
  settingRules,
  validateAccessPolicy,
} from '@cashe/codec';
import type { Room } from '@cashe/host';
import { GenesisRecord, NodeIdentity } from '@cashe/proto';
import type { NodeRecord, StoreGenesis } from '@cashe/store';
import type { GivenSettings, NodeOptions } from '../../config/options.js';
import { optionNames, optionSpecs } from '../../config/schema.js';
import { policyMessage, policyOf } from '../../wire/access-policy.js';
import { settingsMessage, settingsOf } from '../../wire/cluster-settings.js';

/** What a cluster founded by a node that was started so starts with. */
export function genesisTerms(
  options: Pick<NodeOptions, 'settings' | 'access' | 'keyGroups'>,
  defaultBytesMax: number,
): GenesisTerms {
  const settings: Settings = { ...initialSettings, ...options.settings };
  const isStated = options.settings.bytesMax !== undefined;
  const { access, keyGroups } = options;
  const groupCount = keyGroups === 1 ? 1 : keyGroups + 1;
  return { settings, access, groupCount, ...(isStated ? {} : { defaultBytesMax }) };
}

/** Where nobody stated `bytesMax`, it is what every founder has room for. */
export function fittingTerms(terms: GenesisTerms, rooms: readonly Room[]): GenesisTerms {
  const { defaultBytesMax, settings } = terms;
  if (defaultBytesMax === undefined) return terms;
  const told = rooms.flatMap(({ roomBytes }) => (roomBytes > 0 ? [roomBytes] : []));
  return { ...terms, settings: { ...settings, bytesMax: Math.min(defaultBytesMax, ...told) } };
}

/** A founder as it was found: replica ids follow from the order. */
export interface FoundNode {
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly clientAddress: string;
  readonly raftAddress: string;
  readonly zone: string;
}

/** What a cluster starts with, beside its founders; they must agree on it. */
export interface GenesisTerms {
  readonly settings: Settings;
  readonly access: AccessPolicy;
  /** Group 0 included. */
  readonly groupCount: number;
  /** Where none was stated: from the memory of the founding node, so nothing to agree on. */
  readonly defaultBytesMax?: number;
}

/** The record a new cluster starts from; random where it must be, seeded only in the simulator. */
export function newGenesisRecord(
  founders: readonly FoundNode[],
  { settings, access, groupCount }: GenesisTerms,
  random: (bytes: number) => Uint8Array = randomBytes,
): Uint8Array {
  const record: GenesisRecord = {
    clusterId: Buffer.from(random(16)).toString('hex'),
    founders: founders.map((founder, i) => ({
      ...founder,
      replicaId: i + 1,
      formatVersionMax: FORMAT_VERSION,
      leaving: false,
      cordoned: false,
    })),
    groupCount,
    settings: settingsMessage(settings),
    hashSeed: Buffer.from(random(4)).readUInt32LE(0),
    formatVersion: FORMAT_VERSION,
    access: policyMessage(access),
  };
  return GenesisRecord.encode(record).finish();
}

export interface Genesis {
  readonly clusterId: string;
  readonly founders: readonly NodeRecord[];
  readonly groupCount: number;
  readonly settings: Settings;
  readonly bytes: Uint8Array;
  /** What every replica of a group starts from. */
  group(group: number): StoreGenesis;
}

/** Throws when the bytes are no genesis record or one of a newer format. */
export function readGenesis(bytes: Uint8Array): Genesis {
  const record = GenesisRecord.decode(bytes);
  if (record.groupCount < 1) throw new Error('the genesis record is incomplete');
  if (record.formatVersion > FORMAT_VERSION) {
    throw new Error(
      `the cluster's log format is ${record.formatVersion}, this release knows ` +
        `${FORMAT_VERSION}: use a newer one`,
    );
  }
  if (record.formatVersion < formatOfGroups(record.groupCount)) {
    throw new Error(
      'the cluster was founded with several groups by an early release that kept all of them on ' +
        'every node: back it up with that one, and restore it into a new cluster',
    );
  }
  const settings = settingsOf(record.settings);
  const policy = record.access === undefined ? openPolicy : policyOf(record.access);
  const problem = validateAccessPolicy(policy);
  if (problem !== undefined) throw new Error(`the genesis record's access policy: ${problem}`);
  const { clusterId, founders, groupCount, hashSeed } = record;
  return {
    clusterId,
    founders,
    groupCount,
    settings,
    bytes,
    group: (groupId) => {
      const nodes = groupId === 0 ? founders : [];
      return { groupId, groupCount, hashSeed, settings, nodes, access: policy };
    },
  };
}

export interface Identity {
  readonly nodeId: string;
  readonly replicaId: number;
  /** Members when the node was admitted; the log says who they are later. */
  readonly members: readonly NodeRecord[];
}

export function encodeIdentity(identity: Identity): Uint8Array {
  const { nodeId, replicaId, members } = identity;
  return NodeIdentity.encode({ nodeId, replicaId, members: [...members] }).finish();
}

export function decodeIdentity(bytes: Uint8Array): Identity {
  return NodeIdentity.decode(bytes);
}

/** Members as AddMember answers them. */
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

/** One sentence for each stated setting that differs from what the cluster has (R25). */
export function settingDifferences(given: GivenSettings, stored: Settings): readonly string[] {
  const differences = changeableSettings.flatMap((name) => {
    const stated = given[name];
    if (stated === undefined || stated === stored[name]) return [];
    const { key } = settingRules[name];
    const change = `change the cluster's with 'cashe config set ${key} ${stated}'`;
    const found = `${flagOf(key)} is ${stated}, but the cluster has ${stored[name]}`;
    return [`${found}, which counts: leave it out or state the same value here, or ${change}`];
  });
  const { valueBytesMax = stored.valueBytesMax } = given;
  if (valueBytesMax === stored.valueBytesMax) return differences;
  return [
    ...differences,
    `${flagOf('cache.max_value_bytes')} is ${valueBytesMax}, but the cluster was bootstrapped ` +
      `with ${stored.valueBytesMax}; to change the limit, restore a backup into a new cluster`,
  ];
}

function flagOf(key: string): string {
  const option = optionNames.get(key)?.key;
  const flag = option && optionSpecs[option].flag;
  return flag === undefined ? key : `${flag.name} (${key})`;
}
