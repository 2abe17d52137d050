// Checks that TypeScript programs of releases compile against another build.
//
//   node test/compatibility/check-types.mjs FILE CURRENT_DIRECTORY
//
// FILE has a JSON array of outputs of list-uses.mjs. For each of them, this script prints as JSON
// the lines that compile with that release, but no longer do.
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { inferredUses } from './inferred-uses.mjs';
import { compile, withScratch } from './type-project.mjs';

const [file, current] = process.argv.slice(2).map((path) => resolve(path));
// A new line of inferred-uses.mjs is checked at once, although no record has it yet.
const uses = JSON.parse(readFileSync(file, 'utf8')).map(({ valid, invalidInferred }) => [
  ...valid,
  ...inferredUses.filter((line) => !invalidInferred.includes(line)),
]);
// Releases share most lines, and each is compiled only once.
const errors = withScratch((scratch) => compile(scratch, current, [...new Set(uses.flat())]));
const brokenOf = (lines) =>
  lines.filter((line) => errors.has(line)).map((line) => `${line} // ${errors.get(line)}`);
console.log(JSON.stringify(uses.map(brokenOf)));
