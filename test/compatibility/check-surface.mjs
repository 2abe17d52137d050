// Compares the current build with public-surface.txt, the record of the public names.
//
//   node test/compatibility/check-surface.mjs [RECORD]   fails if a recorded name is missing
//   npm run surface                                      also adds new names to the record
import { readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { currentSurface } from './surface.mjs';

const HEADER = `# The public names of Cashe, as "owner: name name ...".
# Add new names with \`npm run surface\`.
# Delete a name by hand. If the previous release's manual shows it, the changelog needs a step.
`;

function parse(text) {
  const lines = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
  return new Map(
    lines.map((line) => {
      const [owner, names] = line.split(': ');
      return [owner, new Set(names.split(' '))];
    }),
  );
}

/** Returns the names in `surface` that `other` lacks, each with its owner. */
function difference(surface, other) {
  return [...surface].flatMap(([owner, names]) =>
    [...names].filter((name) => !other.get(owner)?.has(name)).map((name) => `${owner}: ${name}`),
  );
}

function union(record, current) {
  const owners = [...new Set([...record.keys(), ...current.keys()])].sort();
  const lines = owners.map((owner) => {
    const names = new Set([...(record.get(owner) ?? []), ...(current.get(owner) ?? [])]);
    return `${owner}: ${[...names].sort().join(' ')}\n`;
  });
  return HEADER + lines.join('');
}

const { values, positionals } = parseArgs({
  options: { add: { type: 'boolean' } },
  allowPositionals: true,
});
const file = positionals[0] ?? new URL('public-surface.txt', import.meta.url);
const record = parse(readFileSync(file, 'utf8'));
const current = await currentSurface();
if (values.add) {
  writeFileSync(file, union(record, current));
  for (const name of difference(current, record)) console.log(`added ${name}`);
}
const removed = difference(record, current);
for (const name of removed) console.log(`removed ${name}`);
process.exitCode = removed.length === 0 ? 0 : 1;
