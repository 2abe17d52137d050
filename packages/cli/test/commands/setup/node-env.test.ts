import { expect, it } from '@jest/globals';
import { parseEnvironment } from '../../../src/commands/setup/node-env.js';

const NAME = 'CASHE_NODE_DATA_DIR';

it.each([
  [`  \n\t\n${NAME}=/a`, '/a'],
  [`  # the disk's name\n${NAME}=/a`, '/a'],
  [`${NAME}=/a\n; ${NAME}=/b\n#${NAME}=/c`, '/a'],
  [`EMPTY=\n\t${NAME} = /a  `, '/a'],
  [`${NAME}=/a\n${NAME}=/b`, '/b'],
  [`${NAME}="/a" '/b'/c"d"`, '/a/b/c"d"'],
  [`${NAME}=/a\\\n/\\b`, '/a/b'],
  [`${NAME}="/a\\\n\\"\\n"`, '/a"\\n'],
  [`NOTE=it's\nNODE_OPTIONS=\`\n${NAME}=/a`, '/a'],
])('reads %j as systemd does', (text, value) => {
  const { source, warnings } = parseEnvironment(`${text}\n`);
  expect([source.get('node.data_dir')?.value, warnings]).toEqual([value, []]);
});

it('rejects a variable that would stop the node', () => {
  expect(() => parseEnvironment('CASHE_NODE_DATADIR=/a\n')).toThrow(NAME);
});

it.each([
  ['CACHE_NODE_DATA_DIR=/a', NAME],
  ['cashe_node_data_dir=/a', NAME],
  ['NODE_DATA_DIR=/a', NAME],
  [`${NAME}: /a`, 'systemd ignores'],
  ['node.data_dir=/a', 'systemd ignores'],
  [`NOTE="open\n${NAME}=/a`, 'NOTE includes the next setting'],
  [`# disk \\\n${NAME}=/a`, 'may hide the next line'],
])('warns of %j', (text, warning) => {
  expect(parseEnvironment(`${text}\n`).warnings).toEqual([expect.stringContaining(warning)]);
});
