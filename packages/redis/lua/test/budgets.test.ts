import { decodeReply, errorTextOf, slotOfKey } from '@cashe/codec';
import { CROSS_SLOT } from '@cashe/commands';
import { CpuClock } from '../src/wasm/cpu-clock.js';
import { serversSharingAnEngine, shortBudget } from './support/script-server.js';

const newServer = serversSharingAnEngine(shortBudget);
const WRITE = 'redis.call("set", "a", 1)';
/** Uses up most of the work budget in little time, which keeps these tests quick. */
const SPEND = 'local s = ("x"):rep(1e3):rep(100) for _ = 1, 220 do redis.pcall(s, {}) end';
const LOOP = 'function() while true do end end';
const DOUBLING = 'local t = {} for _ = 1, 60 do t = {t, t} end';

function expectOverBudget(source, budget) {
  const server = newServer();
  expect(server.errorOf(`${WRITE} ${source}`)).toMatch(
    new RegExp(`^ERR the (script|command) exceeds its ${budget}.* and has changed nothing`),
  );
  expect(server.run('EXISTS', 'a')).toBe(0);
  expect(server.eval('return cjson.encode({pcall(error, ARGV[1])})', 'e')).toBe('[false,"e"]');
}

it('lets a script use most of its work budget', () => {
  expect(newServer().eval(`${SPEND} return 1`)).toBe(1);
});

it.each([
  'while true do end',
  `while true do pcall(${LOOP}) end`,
  `while true do xpcall(${LOOP}, ${LOOP}) end`,
  `xpcall(error, ${LOOP})`,
  `while true do coroutine.resume(coroutine.create(${LOOP})) end`,
  'while true do pcall(error) end',
  'local function f() return f() end f()',
  'string.rep("", 2^31 - 1)',
  'string.rep("a", 2^30)',
  'string.find(("a"):rep(40), ("a*"):rep(40) .. "b")',
  'string.match(("a"):rep(40), ("a?"):rep(40) .. "b")',
  'for _ in s:gmatch(".-y") do end',
  's:gsub(".-y", "")',
  's:find(s:sub(5e4) .. "y", 1, true)',
  'local t = {s:byte(1, 7000)} while true do table.sort(t) end',
  'local t = {} for i = 1, 1e4 do t[i] = s end table.concat(t)',
  'table.insert({}, -2^31 + 1, 1)',
  'load(function() return " " end)',
  'local t = {} for i = 1, 1e4 do t[i] = s end return t',
  `${DOUBLING} return t`,
  `${DOUBLING} cjson.encode(t)`,
  'local t = {} for i = 1, 9 do t[i] = t end cmsgpack.pack(t)',
  'cjson.encode_sparse_array(false, 0) cjson.encode({[2^31 - 1] = 1})',
])('stops %s at the work budget', (source) => {
  expectOverBudget(`${SPEND} ${source}`, 'work budget');
});

it('creates many long strings that differ in a few bytes within the budget', () => {
  const source = 'local p, t = ("x"):rep(300), {} for i = 1, 2000 do t[i] = p .. 1e5 + i .. p end';
  expect(newServer().eval(`${source} return #t`)).toBe(2000);
});

it('charges more for printing a number with a large exponent', () => {
  const printing = (number) => `for _ = 1, 300 do cjson.encode(${number}) end`;
  expect(newServer().eval(`${SPEND} ${printing('1.5')} return 1`)).toBe(1);
  expectOverBudget(`${SPEND} ${printing('1e300')} ${printing('1e-300')}`, 'work budget');
});

it('stops a memory bomb, also inside pcall', () => {
  const bomb = `pcall(function() return s${' .. s'.repeat(80)} end)`;
  expectOverBudget(`local s = ("x"):rep(1e3):rep(1e3) ${bomb}`, 'memory');
});

it.each([
  'local function f() return 1 + f() end f()',
  'local function f() string.gsub("a", "a", f) end f()',
  'pcall(string.find, ("a"):rep(1e5), ("a?"):rep(1e5))',
])('stops the recursion of %s', (source) => {
  expectOverBudget(source, 'stack budget');
});

it('stops a cyclic reply', () => {
  expectOverBudget('local t = {} t[1] = t return t', 'budget of 100 nested tables');
  expectOverBudget('local t = {} t.map = {k = t} return t', 'budget of 100 nested tables');
});

it('treats a script\'s own "stack overflow" as an ordinary error', () => {
  expect(newServer().errorOf('error("stack overflow")')).toMatch(/^ERR user_script:1: stack/);
});

it('shares one budget between the scripts of a transaction', () => {
  const server = newServer();
  const script = ['EVAL', `${WRITE} ${SPEND}`, '0'];
  const { replies } = server.send([
    { commands: [script, script], isTransaction: true, watches: [] },
  ]);
  expect(errorTextOf(decodeReply(replies[0]))).toContain('work budget');
  expect(server.run('EXISTS', 'a')).toBe(0);
});

it.each(['redis.pcall("get", "b")', 'pcall(redis.call, "get", "b")'])(
  'does not let %s catch a limit of the command layer',
  (call) => {
    const server = newServer();
    server.environment.ownsSlot = (slot) => slot !== slotOfKey('b');
    const source = `${WRITE} coroutine.resume(coroutine.create(function() ${call} end)) return 1`;
    expect(server.errorOf(source)).toBe(
      `${CROSS_SLOT}: add the key group 'a b' to cluster.key_groups`,
    );
    expect(server.eval('return redis.call("exists", "a")')).toBe(0);
  },
);

it('measures the CPU time that is used, however much wall time passes', () => {
  let cpuMs = 0;
  const clock = new CpuClock(() => cpuMs, 0.01);
  newServer().eval('return 1');
  expect(clock.excessMs()).toBe(0);
  cpuMs = 1000;
  while (clock.excessMs() === 0) newServer().eval('return 1');
});
