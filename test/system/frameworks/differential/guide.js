// Runs the lines of docs/guides/http.md, which frameworks.test.ts copies into the project.
import { ok } from 'node:assert';
import { readFileSync } from 'node:fs';
import * as http from '@cashe/client/http';

const guide = readFileSync('guides/http.md', 'utf8');

function run(code, given) {
  const scope = { ...http, ...given };
  return new Function(...Object.keys(scope), code)(...Object.values(scope));
}

/** The value of each `const options` in the guide. */
export const recipes = guide
  .match(/^const options = .*?};$/gms)
  .map((code) => run(`${code} return options;`));

/** Runs the lines whose comment begins with the framework's name. Does nothing without `cashe`. */
export function addCache(framework, scope) {
  const lines = guide.split('\n').filter((line) => line.match(`; +// ${framework}\\b`));
  ok(lines.length > 0, `the guide has no line for ${framework}`);
  if (scope.cashe) run(lines.join('\n'), scope);
}
