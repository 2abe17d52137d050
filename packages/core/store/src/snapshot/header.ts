import {
  CodecError,
  createReader,
  DATABASE_COUNT,
  FORMAT_VERSION,
  openPolicy,
  type SettingName,
  type Settings,
  settingNames,
  settingOnWire,
  settingRules,
  settingsFrom,
} from '@cashe/codec';
import type { PendingFlushes } from '../engine/databases.js';
import type { StoreGenesis } from '../types.js';
import { SnapshotField, unknownField, type Writer } from './format.js';

/** The scalar values and settings of a snapshot. */
export interface SnapshotHeader {
  readonly formatVersion: number;
  readonly groupId: number;
  readonly hashSeed: number;
  readonly appliedIndex: number;
  readonly nowMs: number;
  readonly revision: number;
  readonly evictions: number;
  readonly expiries: number;
  /** The most recently assigned sequence numbers in the LRU lists of records and of sessions. */
  readonly moves: number;
  readonly sessionMoves: number;
  readonly restartAtMs: number;
  readonly restartWalked: number;
  readonly restartBoundary: number;
  readonly nodes: number;
  readonly sessions: number;
  readonly entries: number;
  readonly digestHigh: number;
  readonly digestLow: number;
  readonly settingsRevision: number;
  readonly accessRevision: number;
  /** 0 means one group, as in snapshots from releases that supported only one. */
  readonly groupCount: number;
  /** See `StringEdits.firstRevision`. */
  readonly summedRevision: number;
  /** 1 if `Capacity.hasTtlShare`. */
  readonly ttlShare: number;
  /** 1 if `StateMachine.hasLeaseMark`. */
  readonly leaseMark: number;
  readonly settings: Settings;
  readonly flushes: PendingFlushes | undefined;
}

type Scalar = Exclude<keyof SnapshotHeader, 'settings' | 'flushes'>;

/** The header's numeric fields, in the order of their protobuf field numbers, starting at 1. */
const scalars: readonly Scalar[] = [
  'formatVersion',
  'groupId',
  'hashSeed',
  'appliedIndex',
  'nowMs',
  'revision',
  'evictions',
  'expiries',
  'moves',
  'sessionMoves',
  'restartAtMs',
  'restartWalked',
  'restartBoundary',
  'nodes',
  'sessions',
  'entries',
  'digestHigh',
  'digestLow',
  'settingsRevision',
  'accessRevision',
  'groupCount',
  'summedRevision',
  'ttlShare',
  'leaseMark',
];
const SETTINGS_FIELD = 30;
/**
 * The header field for unfinished database flushes. It holds packed integers:
 * `PendingFlushes.walked`, then `PendingFlushes.boundaries`.
 */
const FLUSHES_FIELD = 31;
const settingFields: ReadonlyMap<number, SettingName> = new Map(
  settingNames
    .map((name) => [settingRules[name].snapshotField ?? settingRules[name].field, name] as const)
    .toSorted(([a], [b]) => a - b),
);

export function writeHeader(writer: Writer, header: SnapshotHeader): void {
  writer.begin(SnapshotField.header, 256);
  scalars.forEach((name, offset) => {
    writer.uint(offset + 1, header[name]);
  });
  writer.begin(SETTINGS_FIELD, 64);
  for (const [field, name] of settingFields) {
    const value = settingOnWire(name, header.settings[name]);
    if (typeof value === 'string') writer.string(field, value);
    else writer.uint(field, value - firstNumber(name));
  }
  writer.end();
  const { flushes } = header;
  if (flushes !== undefined) writer.packed(FLUSHES_FIELD, [flushes.walked, ...flushes.boundaries]);
  writer.end();
}

export function readHeader(body: Uint8Array): SnapshotHeader {
  const values: Record<Scalar, number> = zeros(scalars);
  const numbers: Record<SettingName, number | string> = zeros(settingNames);
  const reader = createReader(body);
  const flushed: number[] = [];
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === FLUSHES_FIELD * 8 + 2) {
      reader.packed(flushed);
      continue;
    }
    if (tag !== SETTINGS_FIELD * 8 + 2) {
      const name = scalars[tag / 8 - 1];
      if (name === undefined) throw unknownField('header', tag);
      values[name] = reader.uint();
      checkFormat(values.formatVersion);
      continue;
    }
    const outer = reader.enter();
    for (let inner = reader.next(); inner !== 0; inner = reader.next()) {
      const name = settingFields.get(inner >>> 3);
      const isText = name !== undefined && settingRules[name].kind === 'text';
      if (name === undefined || inner % 8 !== (isText ? 2 : 0)) throw unknownField('header', inner);
      numbers[name] = isText ? reader.string() : reader.uint() + firstNumber(name);
    }
    reader.leave(outer);
  }
  checkFormat(values.formatVersion);
  return { ...values, settings: settingsFrom(numbers), flushes: flushesOf(flushed) };
}

function flushesOf([walked, ...boundaries]: readonly number[]): PendingFlushes | undefined {
  if (walked === undefined) return undefined;
  if (boundaries.length === DATABASE_COUNT) return { boundaries, walked };
  throw new CodecError('snapshot header: the pending flushes are malformed');
}

/**
 * Returns the offset between a setting's wire value and its snapshot value: the choices of an enum
 * setting are numbered from 1 in wire messages but from 0 in snapshots.
 */
function firstNumber(name: SettingName): number {
  return settingRules[name].kind === 'choice' ? 1 : 0;
}

/** Builds the initial state for a restore. Nodes and the access policy are read later. */
export function genesisOf(header: SnapshotHeader): StoreGenesis {
  const { groupId, hashSeed, settings } = header;
  const groupCount = Math.max(1, header.groupCount);
  return { groupId, groupCount, hashSeed, settings, nodes: [], access: openPolicy };
}

/** The version is the first field, so an unknown format is rejected before anything is misread. */
function checkFormat(version: number): void {
  if (version < 1 || version > FORMAT_VERSION) {
    throw new CodecError(`snapshot format ${version} is not supported by this release`);
  }
}

function zeros<Name extends string>(names: readonly Name[]): Record<Name, number> {
  const record: Partial<Record<Name, number>> = {};
  for (const name of names) record[name] = 0;
  return record as Record<Name, number>;
}
