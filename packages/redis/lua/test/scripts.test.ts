import { decodeReply, errorReply, errorTextOf, OK_REPLY, unitOf } from '@cashe/codec';
import { sha1 } from '../src/libraries/redis.js';
import { CACHED_BYTES_MAX, CACHED_SCRIPTS_MAX } from '../src/limits.js';
import { ScriptLog } from '../src/script-log.js';
import { newEngine, serversSharingAnEngine } from './support/script-server.js';

const newServer = serversSharingAnEngine();

describe('EVAL', () => {
  it('passes binary keys and arguments, and runs commands', () => {
    const server = newServer();
    const source = 'redis.call("set", KEYS[1], ARGV[1]) return {redis.call("get", KEYS[1]), #ARGV}';
    expect(server.run('EVAL', source, 1, '\xff\0', '\0\xfe', '')).toEqual(['\0\xfe', 2]);
    expect(server.run('GET', '\xff\0')).toBe('\0\xfe');
  });

  it.each([
    ['{1, 2.9, -2.9, "a", true, false, nil, 7}', [1, 2, -2, 'a', 1, null]],
    ['2^60', 2n ** 60n],
    ['redis.status_reply("a\\r\\n+b")', { kind: 'status', text: 'a  +b' }],
    ['redis.error_reply("oops")', errorReply('ERR oops')],
    ['{map = {a = {double = 1.5}}}', ['a', '1.5']],
    ['redis.call("get", "missing") == false', 1],
    ['redis.call("set", "a", 1).ok', 'OK'],
    ['redis.call("echo", 0.1)', '0.1'],
    ['redis.call("echo", 1800000000000000)', '1800000000000000'],
    ['redis.call("echo", 2^-25)', '2.9802322387695312e-8'],
    ['string.format("%d %5x %%d %s", 1800000000000, 255, 1)', '1800000000000    ff %d 1'],
    ['tonumber("1ffffffff", 16)', 2 ** 33 - 1],
    ['redis.error_reply("MY text\\r\\n")', errorReply('MY text')],
    ['redis.error_reply("a\\0b c")', errorReply('ERR a')],
    ['select(2, pcall(error, {err = 1}))', 1],
    ['select(2, load(function() error("failed", 0) end))', 'failed'],
    ['select(2, load(function() return {} end))', 'reader function must return a string'],
    ['math.randomseed(1) or math.random(1e10)', 58_701_509],
  ])('converts %s', (expression, reply) => {
    expect(newServer().eval(`return ${expression}`)).toEqual(reply);
  });

  it('shows RESP3 types after redis.setresp(3), for that script only', () => {
    const server = newServer();
    server.run('HSET', 'h', 'f', 'v');
    expect(server.eval('redis.setresp(3) return redis.call("hgetall", "h").map.f')).toBe('v');
    expect(server.eval('return redis.call("hgetall", "h")[2]')).toBe('v');
  });

  it('keeps the writes before an ordinary error, and says where it happened', () => {
    const server = newServer();
    const source = 'redis.call("set", "a", "x")\nredis.call("incr", "a")';
    expect(server.errorOf(source)).toBe(
      `ERR value is not an integer or out of range script: ${sha1(source)}, on @user_script:2.`,
    );
    expect(server.run('GET', 'a')).toBe('x');
    expect(server.errorOf('error("a\\0b", 0)')).toMatch(/^ERR a script/);
    expect(server.errorOf('error({})')).toMatch(/^ERR unknown error script/);
  });

  it('ends a SELECT with the script, also in a transaction', () => {
    const server = newServer();
    const script = ['EVAL', 'redis.call("select", 1) redis.call("set", "a", 1) error()', '0'];
    const unit = { commands: [script, ['GET', 'a']], isTransaction: true, watches: [] };
    expect(decodeReply(server.send([unit]).replies[0])[1]).toBeNull();
    server.database = 1;
    expect(server.run('GET', 'a')).toBe('1');
  });

  it('rejects writes in read-only scripts', () => {
    const server = newServer();
    const write = 'return redis.pcall("set", "a", 1)';
    const rejection = errorReply('ERR Write commands are not allowed from read-only scripts.');
    expect(server.run('EVAL_RO', write, 0)).toEqual(rejection);
    expect(server.eval(`#!lua flags=no-writes\n${write}`)).toEqual(rejection);
    expect(errorTextOf(server.run('EVAL_RO', '#!lua\nreturn 1', 0))).toMatch(/write flag/);
  });

  it('checks the permissions of each command, whatever keys the script declares', () => {
    const server = newServer();
    const allows = (_permission, key) => key === 'mine';
    server.authorizer = { allows, check: (...args) => (allows(...args) ? undefined : 'denied') };
    const source = 'return redis.pcall("set", ARGV[1], 1)';
    expect(server.run('EVAL', source, 1, 'mine', 'mine')).toEqual(OK_REPLY);
    expect(server.run('EVAL', source, 1, 'mine', 'theirs')).toEqual(errorReply('NOPERM denied'));
  });

  it('unpacks 7,000 arguments into a command', () => {
    const items = Array.from({ length: 7000 }, (_, at) => `key${at}`);
    expect(newServer().eval('return redis.call("exists", unpack(ARGV))', ...items)).toBe(0);
  });
});

describe('the script cache', () => {
  it('runs a loaded script by its digest until it is flushed', () => {
    const server = newServer();
    const digest = server.run('SCRIPT', 'LOAD', 'return 7');
    expect(server.run('EVALSHA', digest.toUpperCase(), 0)).toBe(7);
    expect(server.run('SCRIPT', 'EXISTS', digest, 'other')).toEqual([1, 0]);
    server.run('SCRIPT', 'FLUSH');
    expect(errorTextOf(server.run('EVALSHA', digest, 0))).toMatch(/^NOSCRIPT/);
  });

  it('requests the source from a caller that supplies it, and reports its syntax error', () => {
    const server = newServer();
    const digest = sha1('return +');
    const units = [unitOf(['EVALSHA', digest, '0'])];
    expect(server.send(units, { suppliesScripts: true }).missingScripts).toEqual([digest]);
    const { replies } = server.send(units, { suppliesScripts: true, scripts: ['return +'] });
    expect(replies[0]).toMatch(/^-ERR Error compiling script/);
  });

  it.each([
    ['count', CACHED_SCRIPTS_MAX, 0],
    ['size', 16, CACHED_BYTES_MAX / 16],
  ])('evicts the least recently used script beyond its %s', (_limit, count, bytes) => {
    const engine = newEngine();
    const load = (at) => engine.load(`return ${at}`.padEnd(bytes));
    const digests = Array.from({ length: count }, (_, at) => load(at));
    load(0);
    load(count);
    expect(digests.filter((digest) => !engine.has(digest))).toEqual([digests[1]]);
  });
});

describe('the sandbox', () => {
  const server = newServer();

  it.each(['io', 'debug', 'package', 'require', 'dofile', 'loadfile', 'print', 'setfenv'])(
    'has no %s',
    (name) => {
      expect(server.errorOf(`return ${name}`)).toContain(`nonexistent global variable '${name}'`);
    },
  );

  it.each([
    'x = 1',
    'redis = nil',
    '_G.x = 1',
    'redis.call = nil',
    'string.rep = nil',
    'cjson.null = 1',
    'rawset(_G, "x", 1)',
    'rawset(math, "x", 1)',
    'table.insert(bit, 1)',
    'setmetatable(table, {})',
    'getmetatable("").__index = {}',
    'getmetatable("").__index.rep = nil',
    'loadstring("x = 1")()',
    'coroutine.wrap(function() x = 1 end)()',
  ])('rejects %s', (source) => {
    expect(server.errorOf(source)).toContain('Attempt to modify a readonly table');
  });

  it('reveals no metatable and no finalizers', () => {
    expect(server.eval('return {getmetatable(_G), getmetatable(redis)}')).toEqual([null, null]);
    expect(server.errorOf('return newproxy')).toContain('nonexistent');
  });

  it('loads source code, but no bytecode', () => {
    const reader = 'local t = {ARGV[1] or string.dump(function() end)} return';
    const rejection = [null, 'loading bytecode is not allowed'];
    for (const load of ['loadstring(t[1])', 'load(function() return table.remove(t) end)']) {
      expect(server.eval(`${reader} ${load}()`, 'return 5')).toBe(5);
      const failure = `${reader} (function(f, e) return {f or false, e} end)(${load})`;
      expect(server.eval(failure)).toEqual(rejection);
    }
    expect(server.errorOf('\x1bLuaQ')).toContain('bytecode');
  });

  it.each(['0, 2^31 - 1', '-2^31, 0', '-2^31'])('rejects unpack({}, %s)', (range) => {
    expect(server.errorOf(`return unpack({}, ${range})`)).toContain('too many results');
  });

  it('carries no setting over to the next script', () => {
    const seeded = 'math.randomseed(5) return math.random(1e6)';
    expect([server.eval(seeded), server.eval(seeded)]).toEqual([524_840, 524_840]);
    const afterSeeding = () => server.eval(seeded) && server.eval('return math.random(1e9)');
    expect(afterSeeding()).not.toBe(afterSeeding());

    expect(server.eval('cjson.encode_number_precision(2) return cjson.encode(1/3)')).toBe('0.33');
    expect(server.eval('return cjson.encode(1/3)')).toBe('0.33333333333333');

    server.eval('collectgarbage("stop") KEYS[1] = "left"');
    expect(server.eval('return #KEYS')).toBe(0);
    const garbage = 'local s = string.rep("x", 1e4) for i = 1, 500 do local _ = s .. i end';
    expect(server.eval(`${garbage} return collectgarbage("count")`)).toBeLessThan(4000);
  });
});

describe('redis.log', () => {
  it('escapes and shortens lines, and counts those beyond its rate', () => {
    const lines = [];
    const log = new ScriptLog((line) => lines.push(line));
    for (let count = 0; count < 25; count++) log.write(3, 'a\n\x1b\\', 1000);
    log.write(2, 'x'.repeat(5000), 2000);
    expect(lines).toEqual([
      ...Array(10).fill({ level: 'warn', text: 'a\\x0a\\x1b\\x5c', dropped: 0 }),
      { level: 'info', text: 'x'.repeat(1024), dropped: 15 },
    ]);
  });
});
