import { binaryOfText, errorTextOf, textOfBinary } from '@cashe/codec';
import fc from 'fast-check';
import { serversSharingAnEngine } from './support/script-server.js';

const server = serversSharingAnEngine()();
const runs = { numRuns: 150 };

const scalar = fc.oneof(
  fc.integer(),
  fc.boolean(),
  fc.string({ unit: 'binary' }),
  fc.constant(0.5),
);
/** Without empty tables, which Lua cannot tell apart. */
const { json } = fc.letrec((tie) => ({
  json: fc.oneof(
    { maxDepth: 3 },
    scalar,
    fc.array(tie('json'), { minLength: 1, maxLength: 4 }),
    fc.dictionary(fc.string(), tie('json'), { minKeys: 1, maxKeys: 4 }),
  ),
}));
const bytes = fc.uint8Array({ maxLength: 40 }).map((array) => String.fromCharCode(...array));
const piecesOf = (...chunks) => fc.array(fc.constantFrom(...chunks)).map((all) => all.join(''));

it.each([
  ['cjson.encode({1, "a/\\0", {}, {k = cjson.null}})', '[1,"a\\/\\u0000",{},{"k":null}]'],
  ['cjson.decode([["\\ud83d\\ude00"]])', binaryOfText('😀')],
  [
    'cmsgpack.pack({1, -1, 300, "a"}, {k = 1.5})',
    '\x94\x01\xff\xcd\x01\x2c\xa1a\x81\xa1k\xca?\xc0\0\0',
  ],
  ['cmsgpack.unpack("\\207\\0\\0\\1\\0\\0\\0\\0\\1")', 2 ** 40 + 1],
  ['cmsgpack.unpack("\\207" .. ("\\255"):rep(8))', -1],
  ['cjson.encode({[1800000000000] = 1})', '{"1800000000000":1}'],
  ['{cmsgpack.unpack_one("\\1\\2")}', [1, 1]],
  ['struct.pack(">hs<I3", -2, "a", 1)', '\xff\xfea\0\x01\0\0'],
  ['{struct.unpack("Bc0b", "\\2ab\\255")}', ['ab', -1, 5]],
  ['struct.size("!bd")', 16],
  ['{bit.band(-1, 2^32 + 6, 3), bit.rol(2^31, 1), bit.tohex(255, -4)}', [2, 1, '00FF']],
  ['bit.tohex(1, -2^31)', '00000001'],
  ['redis.sha1hex("")', 'da39a3ee5e6b4b0d3255bfef95601890afd80709'],
])('computes %s', (expression, reply) => {
  expect(server.eval(`return ${expression}`)).toEqual(reply);
});

it('keeps a JSON value through cjson and cmsgpack', () => {
  const source = 'return cjson.encode(cmsgpack.unpack(cmsgpack.pack(cjson.decode(ARGV[1]))))';
  fc.assert(
    fc.property(json, (value) => {
      const text = JSON.stringify(value);
      expect(JSON.parse(textOfBinary(server.eval(source, binaryOfText(text))))).toEqual(
        JSON.parse(text),
      );
    }),
    runs,
  );
});

it.each([
  ['cjson.decode(string.rep("[", 2000))', 'too many nested data structures'],
  ['cmsgpack.unpack(string.rep("\\145", 2000))', 'nested more than 1000'],
  ['cmsgpack.unpack("\\221\\255\\255\\255\\255")', 'Missing bytes'],
  ['cmsgpack.unpack("\\129\\192\\1")', 'table index is nil'],
  ['cmsgpack.unpack(string.rep("\\1", 9000))', 'stack overflow'],
  ['struct.unpack(string.rep("b", 9000), string.rep("a", 9000))', 'stack overflow'],
  ['struct.unpack("bc0", "\\255a")', 'data string too short'],
  ['struct.size("c99999999999")', 'integral size overflow'],
  ['local t = {} t[1] = t cjson.encode(t)', 'excessive nesting'],
])('rejects %s', (source, error) => {
  expect(server.errorOf(source)).toContain(error);
});

it.each([
  ['cjson.decode(ARGV[1])', piecesOf(...'{}[]:,"\\u-.e01dax \0\xff', 'null', '"a"', '\\ud83d')],
  ['cmsgpack.unpack(ARGV[1])', bytes],
  ['struct.unpack(ARGV[1], ARGV[2])', piecesOf(...'bBhlLiIcsfdx<>! 01289')],
])('%s accepts any input or raises an error that the script can catch', (call, input) => {
  const source = `local ok, e = pcall(function() ${call} end) return ok or type(e) == "string"`;
  fc.assert(
    fc.property(input, bytes, (first, second) => {
      const reply = server.eval(source, first, second);
      expect(errorTextOf(reply) ?? reply).toBe(1);
    }),
    runs,
  );
});
