import { compileLua, readLua } from '../src/wasm/instantiate.js';
import { newEngine, serversSharingAnEngine } from './support/script-server.js';

const newServer = serversSharingAnEngine();

it('rejects an interpreter with one changed byte', () => {
  const binary = readLua();
  // This change leaves the file valid and every patch applicable.
  binary.write('N', binary.indexOf('nesting of'));
  expect(() => compileLua(binary)).toThrow(
    /liblua5\.1\.wasm has the SHA-256 \w{64}, expected \w{64}: reinstall Cashe/,
  );
});

it("returns a large string that may have got an argument's address as it is", () => {
  const argument = 'a'.repeat(20_000);
  const source = `
    local rest, all = ARGV[1]:sub(2), {}
    collectgarbage()
    ARGV[1] = nil
    collectgarbage()
    for i = 1, 9 do all[i] = i .. rest end
    return all`;
  const server = newServer();
  const all = Array.from({ length: 9 }, (_, at) => `${at + 1}${argument.slice(1)}`);
  expect(server.run('eval', source, '0', argument)).toEqual(all);
  expect(server.run('eval', 'return ARGV', '0', argument, all[0])).toEqual([argument, all[0]]);
});

describe('the patch of', () => {
  // Unpatched, the hash covers every ninth of 256 bytes, and none of the digits. In the long
  // strings, the digits are in the first or the second word of a step.
  it.each([
    [251, 1],
    [1_500, 0],
    [1_500, 4],
  ])(
    'the hash keeps strings from colliding that differ after %i bytes, before %i',
    (from, rest) => {
      const engine = newEngine();
      const stepsFor = (count) => {
        let steps = 0;
        const context = { nowMs: 0, random: () => 0, charge: (more) => (steps += more) };
        const digest = engine.load(`
        local padding, all = ("x"):rep(${from}), {}
        for i = 1, ${count} do all[i] = padding .. (1000 + i) .. ("x"):rep(${rest}) end`);
        engine.run({ digest, keys: [], args: [], isReadOnly: true }, context);
        return steps;
      };
      stepsFor(1); // Starts Lua.
      const [few, many] = [stepsFor(250), stepsFor(1000)];
      expect(many / few).toBeLessThan(6);
    },
  );

  it('luaD_precall gives a vararg function enough stack for its missing parameters', () => {
    const parameters = Array.from({ length: 190 }, (_, at) => `p${at}`);
    const source = `
      local function f(${parameters}, ...)
        p189 = "last"
        local t = {...}
        for i = 1, 40 do t[i] = ("x"):rep(100) .. i end
        return {p189, type(p150), #t}
      end
      return coroutine.wrap(function() local result = f() return result end)()`;
    expect(newServer().eval(source)).toEqual(['last', 'nil', 40]);
  });

  it('lua_tointeger turns a large number into the largest integer', () => {
    const source = 'return {("hello"):sub(2, 1e10), ("hello"):sub(-1e10), ("hello"):sub(2, 1/0)}';
    expect(newServer().eval(source)).toEqual(['ello', 'hello', '']);
  });

  it('read_long_string accepts [[ in a long string or comment', () => {
    expect(newServer().eval('return --[[ [[ ]] [[a[[b]]')).toBe('a[[b');
  });
});
