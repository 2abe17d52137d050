import { createHash } from 'node:crypto';
import type { CommandArgs } from '@cashe/codec';
import type { Draw } from '../harness/draw.js';
import type { Family, Generator } from '../harness/family.js';
import { nearestDigits } from '../harness/normalizers.js';

/** Lua source for a string. */
function quoted(bytes: string): string {
  return `"${[...bytes].map((byte) => `\\${`${byte.charCodeAt(0)}`.padStart(3, '0')}`).join('')}"`;
}

function number(draw: Draw): string {
  const power = `2^${draw.pick(5, 7, 8, 15, 16, 31, 32, 40, 53, 62)}`;
  return draw.pick(
    `${draw.integer(-40, 300)}`,
    `${draw.pick('', '-')}${power}${draw.pick('', '-1', '+1')}`,
    `${draw.integer(-999, 999)}/${draw.pick(2, 3, 10, 64, '2^20', '2^30')}`,
    `${draw.integer(-99, 99)}.${draw.integer(0, 99_999)}e${draw.integer(-25, 16)}`,
  );
}

function scalar(draw: Draw): string {
  return draw.pick(
    number(draw),
    number(draw),
    quoted(draw.bytes(6)),
    `string.rep("x",${draw.pick(31, 32, 255, 256)})`,
    draw.pick('true', 'false', 'nil', '1/0', '-1e300', '2^63', 'cjson.null', 'type'),
  );
}

function value(draw: Draw, depth = 0): string {
  const inner = () => value(draw, depth + 1);
  if (depth > 2 || draw.chance(0.45)) return scalar(draw);
  if (draw.chance(0.6)) return `{${draw.many(0, draw.chance(0.1) ? 17 : 3, inner)}}`;
  const key = () => draw.pick(quoted(draw.bytes(2)), '1', '2', '5', '30', '1.5', '-1', 'true');
  return `{${draw.many(1, 3, () => `[${key()}]=${inner()}`)}}`;
}

function typedValue(draw: Draw): string {
  const text = quoted(draw.bytes(6, 'ab -\r\n'));
  return draw.pick(
    `{ok=${text}}`,
    `{err="E${draw.bytes(4, 'ab ')}"}`,
    `redis.status_reply(${text})`,
    `redis.error_reply("${draw.pick('', '-')}E${draw.bytes(4, 'ab ')}")`,
    `{double=${number(draw)}}`,
    `{big_number="${draw.int64()}"}`,
    `{verbatim_string={format="${draw.pick('txt', 'md', 'long')}",string=${text}}}`,
    `{map={a=${value(draw)},b=1}}`,
    '{set={a=true,b=false,[3]=1}}',
    '{ok=1,err=2,double="x",7}',
  );
}

function innerCommand(draw: Draw): string {
  return draw.pick(
    `"set",KEYS[1],${number(draw)}`,
    '"set",KEYS[1],ARGV[1],"nx"',
    `"${draw.pick('get', 'incr', 'del', 'type', 'hgetall', 'smembers', 'lpop')}",KEYS[1]`,
    '"hset",KEYS[1],"f",ARGV[1]',
    '"sadd",KEYS[1],7',
    '"rpush",KEYS[1],unpack(ARGV)',
    '"lpop",KEYS[1],2',
    '"mget",KEYS[1],"a"',
    `"zadd",KEYS[1],${draw.pick('1.5', '"inf"', '0.1')},"m"`,
    draw.pick('"zscore",KEYS[1],"m"', '"zrange",KEYS[1],0,-1,"withscores"'),
    `"select",${draw.pick(0, 1, 16)}`,
    draw.pick('"nothing"', '"get"', '', '"get",{}', '"eval","return 1",0', '"watch","a"'),
  );
}

/** Returns a Lua value as text, which shows more of it than its conversion to a reply. */
const SHOW = `local function show(v)
  if type(v) == "userdata" then return "null" end
  if type(v) ~= "table" then return type(v) .. ":" .. tostring(v) end
  local parts = {}
  for k, item in pairs(v) do
    if k ~= "ignore_error_stats_update" then parts[#parts + 1] = show(k) .. "=" .. show(item) end
  end
  return "{" .. table.concat(parts, ",") .. "}"
end `;

function callingScript(draw: Draw): string {
  const call = () => `redis.${draw.pick('call', 'pcall')}(${innerCommand(draw)})`;
  const shebang = draw.pick('', '', '', '#!lua\n', '#!lua flags=no-writes,allow-stale\n');
  const result = draw.pick(call(), `show(${call()})`, `show({pcall(function() ${call()} end)})`);
  const protocol = draw.pick('', 'redis.setresp(3)');
  return `${shebang}${SHOW}${protocol}\n${draw.maybe(call()).join('')}\nreturn ${result}`;
}

const FAILING = [
  ...['return missing', 'x = 1', 'redis.call = 1', 'rawset(_G, "x", 1)', 'return io', 'return +'],
  ...['setmetatable(_G, {})', 'table.insert(redis, 1)', 'getmetatable("").__index = 1'],
  ...['error("text")', 'error("text", 0)', 'error({err = "MY error"})', 'error()', 'error(true)'],
  ...['error(12)', 'local t = nil\nreturn t.x', 'return 1 + {}', 'return coroutine.yield()'],
  ...['redis.sha1hex()', 'redis.log(1)', 'redis.log("a", "b")', 'redis.log(9, "b")'],
  ...['redis.setresp(4)', 'redis.setresp()', 'redis.set_repl(9)', 'return redis.error_reply(1)'],
  ...['return unpack({}, 1, 1e5)', 'math.random(0)', 'math.random(1, 2, 3)', 'cjson.encode()'],
  ...['cmsgpack.pack()', 'bit.band("x")', 'tonumber()', 'string.format("%d")'],
  ...['#!lua', '#!js\nreturn 1', '#!lua a=b\nreturn 1', '#!lua flags=x\nreturn 1'],
] as const;

const CACHED = ['return {KEYS, ARGV}', 'return redis.call("incr", KEYS[1] or "n")'] as const;

function digest(draw: Draw): string {
  const hex = createHash('sha1')
    .update(draw.pick(...CACHED))
    .digest('hex');
  return draw.chance(0.2) ? hex.toUpperCase() : hex;
}

const evalOf =
  (source: (draw: Draw) => string): Generator =>
  (draw) => ['EVAL', source(draw), 0];

export const scripts: Family = {
  name: 'scripts',
  generators: [
    ...Array.from<unknown, Generator>({ length: 4 }, () => (draw) => [
      draw.pick('EVAL', 'EVAL', 'EVAL', 'EVAL_RO'),
      callingScript(draw),
      1,
      draw.key(),
      draw.many(1, 3, () => draw.bytes(3)),
    ]),
    evalOf((draw) => `${draw.pick('', 'redis.setresp(3)')} return ${value(draw)}`),
    evalOf((draw) => `return ${draw.pick(typedValue(draw), `{1,${typedValue(draw)}}`)}`),
    evalOf((draw) => draw.pick(...FAILING)),
    (draw) => [draw.pick('EVALSHA', 'EVALSHA_RO'), digest(draw), draw.integer(0, 2), draw.key()],
    (draw) => [
      'SCRIPT',
      draw.pick(
        ['LOAD', draw.pick(...CACHED)],
        ['load', draw.pick(...CACHED, 'return +')],
        ['EXISTS', draw.many(1, 2, () => digest(draw))],
        ['FLUSH', draw.maybe(draw.pick('SYNC', 'async'))],
        'KILL',
      ),
    ],
  ],
  normalizers: { eval: nearestDigits, eval_ro: nearestDigits, get: nearestDigits },
  excludes: isMalformedScriptCommand,
};

/** In a transaction, Redis rejects these when it queues them, and Cashe when it runs them. */
function isMalformedScriptCommand([name, subcommand = '', ...rest]: CommandArgs): boolean {
  if (name!.toLowerCase() !== 'script') return false;
  const fits = {
    load: rest.length === 1,
    exists: rest.length > 0,
    flush: true,
    kill: !rest.length,
  };
  return fits[subcommand.toLowerCase()] !== true;
}

const JSON_PIECES = [
  ...['{', '}', '[', ']', ':', ',', ' ', '\n', '"a"', '"', '\\', 'true', 'false', 'null', 'nul'],
  ...['1', '-', '0', '.5', 'e3', '+', '0x1f', 'Infinity', '"\\u00e9\\n\\/"', '"\\ud83d\\ude00"'],
  ...['"\\ud83d"', '"\\u12"', '"\\u0000"', '"\xff"', '\0', '{"k":', '[1,', '[]', '{}'],
] as const;
const MESSAGE_PACK_BYTES =
  '\0\x01\x02a\x81\x91\x92\xa1\xc0\xc1\xc3\xc4\xcc\xcd\xd0\xd1\xd9\xdc\xff';

function structFormat(draw: Draw): string {
  const option = () =>
    draw.pick(...'bBhHlLTiIfdx<> ', 'i1', 'I3', 'i7', 'I8', '!', '!2', '!3', 'c2', 's', 'y');
  return draw.many(1, 4, option).join('');
}

function bitCall(draw: Draw): string {
  const name = draw.pick(
    ...['tobit', 'bnot', 'bswap', 'band', 'bor', 'bxor', 'tohex'],
    ...['lshift', 'rshift', 'arshift', 'rol', 'ror'],
  );
  return `bit.${name}(${number(draw)},${draw.integer(-9, 40)})`;
}

function formatCall(draw: Draw): string {
  const directive = () =>
    `%${draw.bytes(2, '-+ #0')}${draw.pick('', 5, 22)}${draw.pick('', '.3', '.18')}` +
    draw.pick(...'diuoxXfgs');
  return `string.format("${directive()}%%|${directive()}",${number(draw)},${number(draw)})`;
}

const returning = (expression: (draw: Draw) => string): Generator =>
  evalOf((draw) => `${SHOW}return ${expression(draw)}`);

export const scriptLibraries: Family = {
  name: 'script libraries',
  generators: [
    returning((draw) => `cjson.encode(${value(draw)})`),
    returning((draw) => `show(cjson.decode(cjson.encode(${value(draw)})))`),
    returning((draw) => {
      const json = draw.many(1, 5, () => draw.pick(...JSON_PIECES)).join('');
      return `show(cjson.decode(${quoted(json)}))`;
    }),
    returning((draw) => `cmsgpack.pack(${value(draw)},${scalar(draw)})`),
    returning((draw) => `show({cmsgpack.unpack(cmsgpack.pack(${value(draw)},1))})`),
    returning((draw) => {
      const data = quoted(draw.bytes(6, MESSAGE_PACK_BYTES));
      const [limit, offset] = [draw.integer(0, 2), draw.integer(-1, 3)];
      const call = draw.pick(
        `unpack(${data})`,
        `unpack_one(${data},${offset})`,
        `unpack_limit(${data},${limit},${offset})`,
      );
      return `show({cmsgpack.${call}})`;
    }),
    returning(
      (draw) => `struct.pack("${structFormat(draw)}",${draw.many(3, 4, () => number(draw))})`,
    ),
    returning((draw) => {
      const data = quoted(draw.bytes(24, '\0\x01\x02a\x80\xc0'));
      const format = draw.pick(structFormat(draw), structFormat(draw), 'Bc0', 'c0');
      return `show({struct.unpack("${format}",${data},${draw.integer(0, 3)})})`;
    }),
    returning((draw) => `struct.size("${structFormat(draw).replaceAll('y', '')}")`),
    returning(bitCall),
    returning(formatCall),
    returning((draw) => `show(tonumber("${draw.bytes(18, '0011179af')}",${draw.pick(2, 10, 16)}))`),
    returning((draw) => `{tostring(${number(draw)}),redis.sha1hex(${quoted(draw.bytes(9))})}`),
    evalOf(
      (draw) =>
        `math.randomseed(${draw.integer(-9, 1e6)}) ` +
        'return {tostring(math.random()),math.random(1000),math.random(-5,5)}',
    ),
  ],
};
