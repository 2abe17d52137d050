// Tests that docs/reference/redis-commands.md lists a node's commands. `npm run docs` rewrites it.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { startRedisNodes } from '../../support/redis-nodes.js';

const page = join(__dirname, '../../../../../docs/reference/redis-commands.md');
const block = /(<!-- commands: [^\n]*\n)[\s\S]*?(<!-- end of commands -->)/;
const titles = {
  string: 'String',
  bitmap: 'Bit',
  generic: 'Key',
  hash: 'Hash',
  list: 'List',
  set: 'Set',
  'sorted-set': 'Sorted set',
  stream: 'Stream',
  hyperloglog: 'HyperLogLog',
  geo: 'Geospatial',
  transactions: 'Transaction',
  scripting: 'Script',
  pubsub: 'Pub/sub',
  connection: 'Connection',
  server: 'Server',
};

function entriesOf(flat) {
  return flat.flatMap((name, at) => (at % 2 === 0 ? [[name, flat[at + 1]]] : []));
}

// Data commands do what they do in Redis, so their names are enough. These groups often differ.
const described = ['Connection', 'Server'];

const usageOf = ({ name, syntax }) => `${name.toUpperCase()} ${syntax}`.trim();
const rowOf = (command) =>
  `| \`${usageOf(command).replaceAll('|', '\\|')}\` | ${command.summary} |`;

function section(title, commands) {
  if (!described.includes(title)) {
    return `- **${title}:** ${commands.map(({ name }) => `\`${name.toUpperCase()}\``).join(', ')}`;
  }
  const lines = ['| Command | Summary |', '|---|---|', ...commands.map(rowOf)];
  return `\n### ${title} commands\n\n${lines.join('\n')}`;
}

it('lists every command', async () => {
  const cluster = await startRedisNodes(1);
  const docs = await cluster.connect().call('COMMAND', 'DOCS').finally(cluster.stop);
  const commands = entriesOf(docs)
    .map(([name, fields]) => ({ name, ...Object.fromEntries(entriesOf(fields)) }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  expect(commands.filter(({ group }) => !(group in titles))).toEqual([]);
  const sections = Object.entries(titles).map(([name, title]) =>
    section(
      title,
      commands.filter(({ group }) => group === name),
    ),
  );
  const written = readFileSync(page, 'utf8');
  const current = written.replace(
    block,
    (_, begin, end) => `${begin}\n${sections.join('\n')}\n\n${end}`,
  );
  if (process.env['REWRITE'] === '1') writeFileSync(page, current);
  expect(block.test(written)).toBe(true);
  expect(readFileSync(page, 'utf8')).toBe(current);
});
