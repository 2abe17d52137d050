// A key that is being loaded is missing, so a script may skip the write that would invalidate it.
import { granting } from '../../commands/test/support/expectations.js';
import { ModelServer } from '../../commands/test/support/model-server.js';
import { newEngine } from './support/script-server.js';

const scripts = newEngine();
const deleteIfFound = (key: string) =>
  `if redis.call('EXISTS', ${key}) == 1 then return redis.call('DEL', ${key}) end`;

function voidedBy(run: (server: ModelServer) => unknown): string[] {
  const [server, voided] = [new ModelServer(), new Set<string>()];
  server.environment = { scripts };
  server.run('set', 'present', '1');
  server.environment = { scripts, loads: { hasLoads: true, written: (key) => voided.add(key) } };
  run(server);
  return [...voided];
}

function callFunction(server: ModelServer, body: string, flags = ''): unknown {
  const callback = `function(KEYS, ARGV) ${body} end`;
  const code = `redis.register_function{function_name='f', callback=${callback}, flags={${flags}}}`;
  expect(server.run('function', 'load', `#!lua name=lib\n${code}`)).toBe('lib');
  return server.run('fcall', 'f', 1, 'k', 'unlisted');
}

describe.each<[string, (server: ModelServer, source: string) => unknown]>([
  ['EVAL', (server, source) => server.run('eval', source, 1, 'k', 'unlisted')],
  ['EVALSHA', (server, source) => server.run('evalsha', scripts.load(source), 1, 'k', 'unlisted')],
  ['FCALL', callFunction],
])('%s', (_name, run) => {
  it.each([
    deleteIfFound('KEYS[1]'),
    "if redis.call('SISMEMBER', 'present-keys', KEYS[1]) == 1 then redis.call('DEL', KEYS[1]) end",
    "if false then server.pcall('DEL', KEYS[1]) end",
    "if false then redis.call('GET' .. 'DEL', KEYS[1]) end",
    'if false then redis.call(ARGV[1], KEYS[1]) end',
    "local call = redis.call if false then call('DEL', KEYS[1]) end",
    "local api = redis if false then api.call('DEL', KEYS[1]) end",
    "if false then _G['re' .. 'dis'].call('DEL', KEYS[1]) end",
    'if false then loadstring(ARGV[1])() end',
  ])('voids the load of a listed key: %s', (source) => {
    expect(voidedBy((server) => run(server, source))).toContain('k');
  });

  it('voids the load of an unlisted key that it finds missing', () => {
    const source = `redis.call('GET', 'present') ${deleteIfFound('ARGV[1]')}`;
    expect(voidedBy((server) => run(server, source))).toEqual(['k', 'unlisted']);
  });

  it('voids no load if its code only reads', () => {
    const source = `return { redis.call('GET', KEYS[1]), redis.pcall("pttl", redis.sha1hex('')) }`;
    expect(voidedBy((server) => run(server, source))).toEqual([]);
  });

  it('voids no load in another database', () => {
    const voided = voidedBy((server) => {
      server.database = 1;
      run(server, deleteIfFound('ARGV[1]'));
    });
    expect(voided).toEqual([]);
  });
});

describe('a script that sets the TTL of a key that it has found', () => {
  const voided = (time: string, argument: string, before = '') => {
    const renew = `if redis.call('GET', KEYS[1]) then redis.call('PEXPIRE', KEYS[1], ${time}) end`;
    return voidedBy((server) => server.run('eval', `${before} ${renew}`, 1, 'k', '0', argument));
  };

  it.each(['500', 'ARGV[2]', 'tonumber(ARGV[2])', "ARGV[2], 'GT'"])(
    'only renews with %s',
    (time) => {
      expect(voided(time, '500')).toEqual([]);
    },
  );

  it.each([
    ['0', '500', ''],
    ['-1', '500', ''],
    ['ARGV[1]', '500', ''],
    ['ARGV[2]', '-1', ''],
    ['ARGV[2] - 500', '500', ''],
    ['tonumber(ARGV[2]) - 500', '500', ''],
    ['ARGV[2]', '500', 'ARGV[2] = 0'],
    ['ARGV[2]', '500', 'ARGV[2], ARGV[3] = 0, 0'],
    ['ARGV[1]', '500', 'table.remove(ARGV)'],
    ['ms', '500', 'local ms = 0'],
  ])('may delete with %s, given %s %s', (time, argument, before) => {
    expect(voided(time, argument, before)).toEqual(['k']);
  });
});

it('voids no load if the script declares that it does not write', () => {
  const source = deleteIfFound('KEYS[1]');
  const voided = voidedBy((server) => {
    server.run('eval_ro', source, 1, 'k');
    server.run('eval', `#!lua flags=allow-oom,no-writes\n${source}`, 1, 'k');
    callFunction(server, source, "'no-writes'");
  });
  expect(voided).toEqual([]);
});

it('voids no load of a key that the caller may not write', () => {
  const voided = voidedBy((server) => {
    server.authorizer = granting({ read: '', write: 'own:' });
    server.run('eval', deleteIfFound('ARGV[1]'), 2, 'k', 'own:k', 'unlisted');
  });
  expect(voided).toEqual(['own:k']);
});

it('voids no load for the reads that follow a script', () => {
  const voided = voidedBy((server) => {
    const commands = [
      ['eval', deleteIfFound('KEYS[1]'), '1', 'k'],
      ['get', 'later'],
    ];
    server.send([{ commands, isTransaction: true, watches: [] }]);
  });
  expect(voided).toEqual(['k']);
});
