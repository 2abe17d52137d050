// Tests that the reference page and the example file match the option table. Regenerate them with
// `REWRITE=1 npx jest config/reference`.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { examineConfig } from '../../src/config/file.js';
import type { OptionSpec } from '../../src/config/option.js';
import { exampleYaml, referenceMarkdown } from '../../src/config/reference.js';
import { configErrors, resolveOptions } from '../../src/config/resolve.js';
import { optionKeys, optionSpecs, sectionOf, sectionTitles } from '../../src/config/schema.js';

const root = join(__dirname, '../../../..');
const page = join(root, 'docs/reference/configuration.md');
const example = join(root, 'configs/every-option.yaml');
const block = /(<!-- options: [^\n]*\n)[\s\S]*?(<!-- end of options -->)/;

/** The page leaves these sections to the example file. */
const tuning = ['raft', 'limits'].map((section) => `### ${sectionTitles.get(section)}\n`);

describe('the reference page', () => {
  it('matches the option table', () => {
    const written = readFileSync(page, 'utf8');
    const tables = referenceMarkdown()
      .split(/^(?=### )/m)
      .filter((table) => !tuning.some((heading) => table.startsWith(heading)));
    const current = written.replace(block, (_, begin, end) => {
      return `${begin}\n${tables.join('')}\n${end}`;
    });
    if (process.env['REWRITE'] === '1') writeFileSync(page, current);
    expect(block.test(written)).toBe(true);
    expect(readFileSync(page, 'utf8')).toBe(current);
  });
});

describe('the example file', () => {
  it('matches the option table', () => {
    if (process.env['REWRITE'] === '1') writeFileSync(example, exampleYaml());
    expect(readFileSync(example, 'utf8')).toBe(exampleYaml());
  });

  it('is valid and equivalent to the defaults', () => {
    const { source, errors } = examineConfig(exampleYaml(), 'x.yaml');
    expect([...errors, ...configErrors([source])]).toEqual([]);
    const plain = resolveOptions([], { terminal: false }).options;
    const { settings, ...specified } = resolveOptions([source], { terminal: false }).options;
    expect({ ...specified, settings: {}, layers: {} }).toEqual(plain);
    expect(settings).toMatchObject({ reads: 'quorum', replicationFactor: 3 });
  });

  it.each(optionKeys)('includes %s with a valid value', (key) => {
    const name = key.slice(sectionOf(key).length + 1);
    const lines = exampleYaml().split('\n');
    const section = lines.indexOf(`${sectionOf(key)}:`);
    const at = lines.findIndex(
      (line, index) => index > section && line.replace('# ', '').startsWith(`  ${name}:`),
    );
    const following = lines.slice(at + 1);
    const end = following.findIndex((line) => !line.startsWith('  #   '));
    const block = [lines[at], ...following.slice(0, end)].map((line) => line?.replace('# ', ''));
    const text = `${sectionOf(key)}:\n${block.join('\n')}\n`.replace(
      '<64 hex digits>',
      'a'.repeat(64),
    );
    const { source, errors } = examineConfig(text, 'x.yaml');
    expect(errors).toEqual([]);
    const spec: OptionSpec<unknown> = optionSpecs[key];
    expect(spec.schema.safeParse(source.get(key)?.value)).toMatchObject({ success: true });
  });
});

describe('the table', () => {
  it('explains that more nodes add capacity', () => {
    for (const key of ['cache.capacity', 'cache.max_bytes'] as const) {
      expect(optionSpecs[key].help).toMatch(
        /one node.*nodes beyond the replication factor add capacity/,
      );
    }
    expect(optionSpecs['cluster.groups'].help).toContain('splits its shards automatically');
  });

  it('has a title for every section and a default or example for every option', () => {
    expect(new Set(optionKeys.map(sectionOf))).toEqual(new Set(sectionTitles.keys()));
    for (const key of optionKeys) {
      const { fallback, example: shown, schema, format }: OptionSpec<unknown> = optionSpecs[key];
      expect([key, fallback !== undefined || shown !== undefined]).toEqual([key, true]);
      if (fallback === undefined) continue;
      const specified = format === undefined ? fallback : format(fallback);
      expect([key, schema.parse(specified)]).toEqual([key, fallback]);
    }
  });
});
