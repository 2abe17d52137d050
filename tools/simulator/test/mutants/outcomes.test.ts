// A mutant counts as killed only if a check fails. These cases run the real Jest on a tiny project.
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { runTests } from '../../src/mutants/named-test.js';
import { summaryOf } from '../../src/mutants/report.js';

const copy = mkdtempSync(join(tmpdir(), 'cashe-outcomes-'));
symlinkSync(join(__dirname, '../../../../node_modules'), join(copy, 'node_modules'));
writeFileSync(join(copy, 'package.json'), JSON.stringify({ jest: { transform: {} } }));
afterAll(() => rmSync(copy, { recursive: true }));

it.each([
  { body: '() => {}', fate: '1 survived (m)' },
  { body: '() => expect(1).toBe(2)', fate: '1 killed' },
  { body: '() => new Promise(() => {}), 1', fate: '1 hung (m)' },
  { body: '() => { for (;;); }', fate: '1 hung (m)', timeoutMs: 1000 },
  { body: '() => process.exit(1)', fate: '1 crashed (m)' },
])(
  'reports the test $body as $fate',
  async ({ body, fate, timeoutMs }) => {
    writeFileSync(join(copy, 'a.test.js'), `test('named', ${body});`);
    const test = await runTests(copy, [{ path: 'a.test.js', name: 'named' }], timeoutMs);
    expect(summaryOf([{ mutant: { name: 'm' }, seeds: undefined, test }])).toContain(fate);
  },
  200_000,
);
