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

describe('the patch of', () => {
  it('luaS_newlstr keeps similar long strings from colliding', () => {
    const engine = newEngine();
    const stepsFor = (count) => {
      let steps = 0;
      const context = { nowMs: 0, random: () => 0, charge: (more) => (steps += more) };
      // Unpatched, the hash covers every ninth of these 256 bytes, and none of the digits.
      const digest = engine.load(`
        local padding, all = ("x"):rep(251), {}
        for i = 1, ${count} do all[i] = padding .. (1000 + i) .. "x" end`);
      engine.run({ digest, keys: [], args: [], isReadOnly: true }, context);
      return steps;
    };
    stepsFor(1); // Starts Lua.
    const [few, many] = [stepsFor(250), stepsFor(1000)];
    expect(many / few).toBeLessThan(6);
  });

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
