import { isArrayReply, type Reply } from '@cashe/codec';
import type { Draw } from '../harness/draw.js';
import type { Family, Generated, Generator } from '../harness/family.js';
import { sorted, withItems } from '../harness/normalizers.js';

const BODIES = [
  'return {keys, args}',
  "return redis.call('incrby', keys[1], 2)",
  "return redis.pcall('get', keys[1])",
  "redis.call('select', 1) return redis.call('incr', 'a')",
  "redis.setresp(3) return redis.call('hgetall', 'none')",
  "error('failed')",
  'return missing',
] as const;
const MISTAKES = [
  ...["'f'", "'f', 1", '{}, function() end', "'a b', function() end", '1, 2, 3'],
  ...["{function_name='f'}", '{callback=function() end}', '{other=1}', '{flags=1}'],
  ...["{flags={'fast'}}", '{description={}}', '{callback=1}'],
] as const;

const libraryName: Generator = (draw) => draw.pick('one', 'two', 'x_3');
const functionName: Generator = (draw) => draw.pick('f', 'g', 'h', 'i');

function registration(draw: Draw, name: Generated): string {
  const callback = `function(keys, args) ${draw.pick(...BODIES)} end`;
  if (draw.chance(0.06)) return draw.pick(...MISTAKES);
  if (draw.chance(0.5)) return `'${name}', ${callback}`;
  const flags = draw.pick('', "'no-writes'", "'allow-stale', 'no-writes'", "'allow-oom'");
  const description = draw.pick('', "description='text', ");
  return `{function_name='${name}', ${description}flags={${flags}}, callback=${callback}}`;
}

/** Each library has at most one name that another may have, so a conflict has one message. */
function code(draw: Draw): string {
  const name = libraryName(draw);
  const shebang = draw.chance(0.9)
    ? `#!lua name=${name}`
    : draw.pick(
        '#!lua',
        '#!js name=a',
        '#!LUA name=a-b',
        '#!lua name=a x=1',
        '#!lua name=a name=b',
      );
  const names = draw.chance(0.05) ? [] : [functionName(draw), ...draw.maybe(`${name}_own`)];
  const lines = names.map((one) => `redis.register_function(${registration(draw, one)})`);
  return [shebang, ...lines, draw.chance(0.03) ? 'end' : ''].join('\n');
}

/** Redis lists libraries and their functions in no particular order. */
function sortedLists(reply: Reply): Reply {
  const inner = (library: Reply) => withItems(library, (fields) => fields.map(sorted));
  return isArrayReply(reply) ? sorted(reply.map(inner)) : reply;
}

export const functions: Family = {
  name: 'functions',
  generators: [
    (draw) => ['FUNCTION', 'LOAD', draw.maybe('REPLACE'), code(draw)],
    (draw) =>
      draw.pick<Generated>(
        ['FUNCTION', 'DELETE', libraryName(draw)],
        ['FUNCTION', 'STATS'],
        ['FUNCTION', draw.chance(0.3) ? ['FLUSH', draw.maybe('SYNC')] : 'KILL'],
        ['FUNCTION', 'RESTORE', 'not a payload', draw.maybe(draw.pick('FLUSH', 'KEEP'))],
        ['FLUSHALL'],
      ),
    (draw) => ['FUNCTION', 'list', draw.maybe('WITHCODE'), draw.maybe('LIBRARYNAME', '*O*')],
    (draw) => [
      [draw.pick('FCALL', 'FCALL', 'FCALL_RO'), draw.pick(functionName(draw), 'F', 'one_own')],
      [draw.pick(1, 1, 1, 2, 3), draw.key(), draw.key()],
    ],
  ],
  normalizers: {
    function: (reply, args) => (/^list$/i.test(args[1]!) ? sortedLists(reply) : reply),
  },
  setup: [['FUNCTION', 'FLUSH']],
};
