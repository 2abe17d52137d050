// Checks that the settings table stays compatible with data written by earlier releases. The golden
// bytes come from a release that predates the table.
import { Buffer } from 'node:buffer';
import { decodeEntry, encodeEntry } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import {
  BASE_FORMAT,
  changeableSettings,
  FORMAT_VERSION,
  formatVersionOf,
  initialSettings,
  requestedSettingsError,
  type SettingRule,
  type SettingsChanges,
  settingNames,
  settingRules,
  settingsFrom,
  validateSettings,
} from '../../src/index.js';

const written = '0a2108016a1d0a190805108380808080201802200528073009380b4081808080201003';
const changes: SettingsChanges = {
  entriesMax: 5,
  bytesMax: 2 ** 40 + 3,
  eviction: 'noeviction',
  replicationFactor: 5,
  sessionsMax: 7,
  sessionWindow: 9,
  sessionBytesMax: 11,
  sessionIdleMs: 2 ** 33 + 1,
};

describe('a settings change', () => {
  it('encodes to the same bytes as in earlier releases', () => {
    const payload = decodeEntry(Buffer.from(written, 'hex'));
    expect(payload.header.control).toEqual({ kind: 'changeSettings', changes, revision: 3 });
    expect(Buffer.from(encodeEntry(payload)).toString('hex')).toBe(written);
  });

  it('to an unknown choice is rejected, naming the setting', () => {
    const unknown = Buffer.from(written.replace('1802', '1804'), 'hex');
    expect(() => decodeEntry(unknown)).toThrow('SettingsChanges: eviction is 4');
  });
});

describe('the settings table', () => {
  it('has unique fields and keys, and defaults that are valid requests', () => {
    const snapshotFields = settingNames.map((name) => {
      return settingRules[name].snapshotField ?? settingRules[name].field;
    });
    expect(new Set(snapshotFields).size).toBe(settingNames.length);
    const fields = changeableSettings.map((name) => settingRules[name].field);
    expect(new Set(fields).size).toBe(changeableSettings.length);
    expect(validateSettings(initialSettings)).toBeUndefined();
  });

  it('reads a later addition as 0 when it is absent', () => {
    for (const name of settingNames) {
      const rule: SettingRule = settingRules[name];
      const { format = 1 } = rule;
      expect(format).toBeLessThanOrEqual(FORMAT_VERSION);
      if (format > 1 && 'min' in rule) expect(rule.min).toBe(0);
    }
  });

  it('gives a change of old settings the base format', () => {
    expect(formatVersionOf({ kind: 'changeSettings', changes, revision: 0 })).toBe(BASE_FORMAT);
  });

  it('rejects an unknown choice', () => {
    const choices = { reads: 1, autoSplit: 1, ttlAfterRestart: 1, pipelineOrder: 1, slotHash: 1 };
    const numbers = { ...initialSettings, ...choices, eviction: 4 };
    expect(() => settingsFrom(numbers)).toThrow('eviction is 4, a choice that this release does');
    expect(settingsFrom({ ...numbers, eviction: 0 }).eviction).toBe('lru');
  });
});

describe('a requested setting', () => {
  it.each([
    ['sessionsMax', 64, 65_536],
    ['sessionBytesMax', 1024 * 1024, 1024 * 1024 * 1024],
    ['sessionIdleMs', 60_000, 86_400_000],
  ] as const)('%s is rejected if it would block writes', (name, min, max) => {
    for (const value of [min, max]) {
      expect(requestedSettingsError({ [name]: value })).toBeUndefined();
    }
    for (const value of [1, min - 1, max + 1]) {
      expect(requestedSettingsError({ [name]: value })).toBe(
        `${name} is ${value}; it must be an integer from ${min} to ${max}`,
      );
    }
    const own = { groupsPerNode: undefined, slotsPerNode: undefined, splitHolds: undefined };
    expect(requestedSettingsError({ ...initialSettings, ...own })).toBeUndefined();
  });

  it('is rejected if the cluster manages it', () => {
    const message = 'cluster.groups_per_node is derived from replica placement and cannot be set';
    expect(requestedSettingsError({ groupsPerNode: 3 })).toBe(message);
  });
});
