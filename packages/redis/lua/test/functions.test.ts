// What the comparison with Redis cannot see: engines that lose their state, permissions and limits.
import { errorWith, granting, transaction } from '../../commands/test/support/expectations.js';
import { ModelServer } from '../../commands/test/support/model-server.js';
import { newEngine } from './support/script-server.js';

const engine = newEngine();
const library = (body: string, name = 'f') =>
  `#!lua name=lib\nredis.register_function('${name}', function(keys, args) ${body} end)`;

function serverWith(body: string): ModelServer {
  const server = new ModelServer();
  server.environment = { scripts: engine };
  expect(server.run('function', 'load', library(body))).toBe('lib');
  return server;
}

it('a node that has never loaded a library runs its functions', () => {
  const server = serverWith("return redis.call('incrby', keys[1], args[1])");
  server.environment = { scripts: newEngine() };
  expect(server.run('fcall', 'f', 1, 'n', 5)).toBe(5);
});

it('a replacement that is rolled back does not change what runs', () => {
  const server = serverWith("return 'old'");
  const replace = ['function', 'load', 'replace', library("return 'new'")];
  const commands = [replace, ['fcall', 'f', '0'], ['eval', 'while true do end', '0']];
  expect(server.send([{ commands, isTransaction: true, watches: [] }]).changes).toEqual([]);
  expect(server.run('fcall', 'f', 0)).toBe('old');
  expect(server.send([{ ...transaction(), commands: commands.slice(0, 2) }]).replies).toEqual([
    '*2\r\n$3\r\nlib\r\n$3\r\nnew\r\n',
  ]);
});

it('a function cannot see the arguments of an earlier script', () => {
  const server = serverWith('return ARGV[1]');
  server.run('eval', 'return 1', 0, 'secret');
  expect(server.run('fcall', 'f', 0)).toEqual(errorWith("nonexistent global variable 'ARGV'"));
});

it.each([
  ["redis.call('set', 'k', 'v')", 'cannot run commands'],
  ['while true do end', /^ERR/],
  [`--${'x'.repeat(3_200_000)}`, 'would exceed'],
])('a library is not loaded if its code is invalid (%#)', (code, error) => {
  const server = serverWith('return 1');
  const reply = server.run('function', 'load', 'replace', `${library('return 2')}\n${code}`);
  expect(reply).toEqual(errorWith(error));
  expect([server.run('fcall', 'f', 0), server.keys.size]).toEqual([1, 0]);
});

it('changing libraries needs write on all keys, and a function has its caller’s rights', () => {
  const server = serverWith("return redis.call('incr', args[1])");
  const table = server.run('cashe.libraries');
  server.authorizer = granting({ read: '', write: 'mine' });
  for (const command of [
    ['function', 'load', 'replace', library('return 1')],
    ['function', 'delete', 'lib'],
    ['function', 'flush'],
    ['cashe.libraries', table],
    ['fcall', 'f', 0, 'theirs'],
  ]) {
    expect(server.run(...command)).toEqual(errorWith('NOPERM'));
  }
  expect(server.run('fcall', 'f', 0, 'mine')).toBe(1);
});

it('a shard takes only a newer and well-formed table, and makes no change of its own', () => {
  const home = serverWith('return 1');
  const older = home.run('cashe.libraries');
  home.run('function', 'load', 'replace', library('return 2'));
  const newer = home.run('cashe.libraries');
  const other = new ModelServer();
  other.environment = { scripts: engine, ownsSlot: (slot) => slot > 0 };
  for (const table of [newer, older]) other.run('cashe.libraries', table);
  expect(other.run('function', 'flush')).toEqual(errorWith('slot 0'));
  for (let end = 3; end < newer.length; end++) {
    expect(other.run('cashe.libraries', newer.slice(0, end))).toEqual(
      errorWith(/^ERR (?!internal)/),
    );
  }
  expect(other.run('fcall', 'f', 0)).toBe(2);
});
