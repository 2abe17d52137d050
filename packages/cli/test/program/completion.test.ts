import { execFileSync } from 'node:child_process';
import { expect, it } from '@jest/globals';
import { cashe } from '../support/command.js';

it.each([
  ['acc', 'access'],
  ['access token ', 'add rotate retire remove'],
  ['access token add ci --ro', '--role'],
  ['get k --sta', '--stale'],
  ['--max-v', '--max-value-bytes'],
  ['completion ', 'bash zsh fish'],
  ['--config ', ''],
])('bash completes "cashe %s" to "%s"', async (line, expected) => {
  const { text } = await cashe(['completion', 'bash']);
  const input = `${text}
    COMP_WORDS=(cashe "$@"); COMP_CWORD=$#; _cashe; printf %s "\${COMPREPLY[*]}"`;
  const args = ['-s', '--', ...line.split(' ')];
  expect(execFileSync('bash', args, { input, encoding: 'utf8' })).toBe(expected);
});

it.each([
  ['zsh', /'cashe access token'\)\s+cashe_words='add rotate retire remove'/],
  ['fish', /__cashe_at "cashe access token add"' -l role -r\n/],
])('the %s script has nested commands', async (shell, pattern) => {
  expect(await cashe(['completion', shell])).toEqual({
    code: 0,
    text: expect.stringMatching(pattern),
  });
});

it('rejects another shell', async () => {
  const text = expect.stringContaining('bash, zsh, fish');
  expect(await cashe(['completion', 'csh'])).toEqual({ code: 2, text });
});
