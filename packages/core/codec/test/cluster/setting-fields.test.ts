// Tests that each declared setting has its fields in cluster.proto, and each field its setting.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { type SettingRule, settingNames, settingRules, UINT32_MAX } from '../../src/index.js';

const proto = readFileSync(join(__dirname, '../../../../../proto/cashe/v1/cluster.proto'), 'utf8');

/** The declarations in a message or enum, without comments. */
function linesOf(name: string): string[] {
  const body = new RegExp(`^(?:message|enum) ${name} \\{([^]*?)^\\}`, 'm').exec(proto)?.[1] ?? '';
  return [...body.matchAll(/^ +(\w.* = \d+);/gm)].map(([, line]) => line!);
}

const snake = (name: string): string => name.replace(/[A-Z]/g, '_$&').toLowerCase();
const enumOf = (name: string): string => name.charAt(0).toUpperCase() + name.slice(1);
const rules = settingNames.map((name): [string, SettingRule] => [name, settingRules[name]]);

function fieldOf([name, rule]: [string, SettingRule]): string {
  if (rule.kind === 'choice') return `${enumOf(name)} ${snake(name)}`;
  if (rule.kind === 'text') return `string ${snake(name)}`;
  return `${rule.max > UINT32_MAX ? 'uint64' : 'uint32'} ${snake(name)}`;
}

describe('cluster.proto', () => {
  it('has a field in SettingsChanges for each setting, with the declared number', () => {
    // An absent field means "unchanged". Two older enums use 0 for that instead.
    const label = (name: string) => (name === 'eviction' || name === 'reads' ? '' : 'optional ');
    const declared = rules.map(
      (entry) => `${label(entry[0])}${fieldOf(entry)} = ${entry[1].field}`,
    );
    expect(linesOf('SettingsChanges').sort()).toEqual(declared.sort());
  });

  it('has a field in CacheSettings, or else ClusterSettings, for each setting', () => {
    const fields = [...linesOf('CacheSettings'), ...linesOf('ClusterSettings')]
      .map((line) => line.replace(/^optional | = .*/g, ''))
      .filter((field) => field !== 'CacheSettings cache');
    expect(fields.sort()).toEqual(rules.map(fieldOf).sort());
  });

  it("has an enum for each setting with choices, in the choices' order", () => {
    for (const [name, rule] of rules) {
      if (rule.kind !== 'choice') continue;
      const values = ['unspecified', ...rule.choices].map((choice, number) =>
        `${snake(name)}_${choice.replaceAll('-', '_')} = ${number}`.toUpperCase(),
      );
      expect(linesOf(enumOf(name))).toEqual(values);
    }
  });
});
