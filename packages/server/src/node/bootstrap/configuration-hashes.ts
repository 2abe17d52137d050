/** Hashes of the configuration on which all initial members must agree. */
import { createHash } from 'node:crypto';
import { type Settings, settingNames, settingRules, settingsInUse } from '@cashe/codec';
import type { Founder } from '../../config/options.js';
import type { GenesisTerms } from './records.js';

/** Settings of later formats are hashed only while they are in use. */
const ALWAYS_HASHED_FORMAT = 18;

/** Depends on the order of all lists. Members of different releases must compute the same hash. */
export function foundersHash(founders: readonly Founder[], terms: GenesisTerms): string {
  const list = founders.map(({ id, client, raft }) => [id, client, raft]);
  const { roles, bindings, tokens } = terms.access;
  const groups = terms.groupCount === 1 ? [] : [terms.groupCount];
  return hashOf([list, hashedSettings(terms.settings), roles, bindings, tokens, ...groups]);
}

/** Returns `KEY=HASH` for each key of the configuration file. No hash depends on an order. */
export function settingHashes(founders: readonly Founder[], terms: GenesisTerms): string[] {
  const { roles, bindings, tokens } = terms.access;
  const settings = hashedSettings(terms.settings);
  const values = {
    'cluster.genesis': unordered(founders, ({ id, client, raft }) => [id, client, raft]),
    'cluster.groups': terms.groupCount,
    'access.roles': unordered(roles, ({ name, grants }) => [
      name,
      unordered(grants, ({ verb, prefix }) => [verb, prefix]),
    ]),
    'access.bindings': unordered(bindings, ({ principal, role }) => [principal, role]),
    'access.tokens': unordered(tokens, ({ name, sha256 }) => [name, sha256]),
    ...Object.fromEntries(settingNames.map((name) => [settingRules[name].key, settings[name]])),
  };
  return Object.entries(values).flatMap(([key, value]) =>
    value === undefined ? [] : `${key}=${hashOf(value)}`,
  );
}

/** Compares two results of `settingHashes`. A peer's text is returned only if it is a known key. */
export function differingSettings(own: readonly string[], other: readonly string[]): string[] {
  const keyOf = (entry: string): string => entry.split('=', 1)[0] ?? '';
  const known = [...own.map(keyOf), ...settingNames.map((name) => settingRules[name].key)];
  const keys = [...own, ...other]
    .filter((entry) => !own.includes(entry) || !other.includes(entry))
    .map((entry) => known.find((key) => key === keyOf(entry)) ?? 'settings of a newer release');
  return [...new Set(keys)];
}

function unordered<T>(items: readonly T[], fieldsOf: (item: T) => unknown[]): string[] {
  return items.map((item) => JSON.stringify(fieldsOf(item))).sort();
}

function hashOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 16);
}

function hashedSettings(settings: Settings): Partial<Settings> {
  const inUse = settingsInUse(settings);
  const names = settingNames.filter(
    (name) => (settingRules[name].format ?? 1) <= ALWAYS_HASHED_FORMAT || inUse.includes(name),
  );
  return Object.fromEntries(names.map((name) => [name, settings[name]]));
}
