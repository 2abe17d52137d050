/** Generates input for the Redis port: commands with wrong arguments, and malformed RESP. */
import { Buffer } from 'node:buffer';
import { type CommandArgs, encodeReply } from '@cashe/codec';
import type { SeededRandom } from '@cashe/simulator';
import { changeBytes } from './bytes.js';

/**
 * Valid pipelines, with commands separated by semicolons. None is a small mutation away from a
 * command that flushes keys, changes the configuration or affects other connections.
 */
const seeds: readonly (readonly CommandArgs[])[] = [
  'SET {fuzz}s value EX 60 GET; GETRANGE {fuzz}s 0 -1; SETRANGE {fuzz}s 3 x; GETEX {fuzz}s PX 900',
  'INCRBY {fuzz}n 2; INCRBYFLOAT {fuzz}f 0.5; SETBIT {fuzz}b 9 1; BITCOUNT {fuzz}b 0 -1 BIT',
  'MSET fuzz/1 a fuzz/2 b; MGET fuzz/1 fuzz/2; DEL fuzz/1 fuzz/2; LCS {fuzz}s {fuzz}b IDX',
  'EXPIRE {fuzz}s 60 GT; COPY {fuzz}s {fuzz}c DB 2 REPLACE; RENAME {fuzz}s {fuzz}t; TTL {fuzz}t',
  'SELECT 3; SCAN 0 MATCH fuzz[a-z]* COUNT 10; KEYS fuzz?*; DBSIZE',
  'HSET {fuzz}h f 1; HINCRBY {fuzz}h f 2; HRANDFIELD {fuzz}h -3; HSCAN {fuzz}h 0; HDEL {fuzz}h f',
  'HSETEX {fuzz}h PX 9 FIELDS 1 g 1; HPEXPIRE {fuzz}h 5 LT FIELDS 2 f g; HGETEX {fuzz}h FIELDS 1 g',
  'RPUSH {fuzz}l a b; LINSERT {fuzz}l BEFORE b c; LRANGE {fuzz}l 0 -1; LTRIM {fuzz}l 0 9',
  'BLPOP {fuzz}none 0.01; BLMOVE {fuzz}l {fuzz}m LEFT RIGHT 0.01; LMPOP 1 {fuzz}m LEFT COUNT 2',
  'SADD {fuzz}e a b; SRANDMEMBER {fuzz}e -3; SINTERCARD 1 {fuzz}e LIMIT 1; SPOP {fuzz}e 2',
  'ZADD {fuzz}z GT 1 a; ZRANGE {fuzz}z (0 +inf BYSCORE LIMIT 0 2; ZUNION 1 {fuzz}z WEIGHTS 2',
  'XADD {fuzz}x MAXLEN 9 * f v; XRANGE {fuzz}x - + COUNT 2; XREAD BLOCK 10 STREAMS {fuzz}x $',
  'WATCH {fuzz}n; MULTI; INCR {fuzz}n; GET {fuzz}n; EXEC; DISCARD',
  "EVAL return(redis.call('GET',KEYS[1])) 1 {fuzz}s; EVAL return(cjson.decode(ARGV[1])) 0 [1]",
  `EVALSHA ${'0'.repeat(40)} 0; SCRIPT LOAD return(1); SCRIPT EXISTS ${'0'.repeat(40)}`,
  'SUBSCRIBE fuzz; PSUBSCRIBE fuzz*; PING; RESET; PUBLISH fuzz message; PUBSUB NUMSUB fuzz',
  'HELLO 3 SETNAME fuzz; CLIENT INFO; INFO server; COMMAND GETKEYS GET k; AUTH user token; QUIT',
].map((pipeline) => pipeline.split('; ').map((command) => command.split(' ')));

const strangeArguments: readonly string[] = [
  ...['', '0', '-1', '2147483648', '4294967296', '9223372036854775807', '-9223372036854775808'],
  ...['99999999999999999999', '1e400', 'nan', '-inf', '0x10', '(', '[', '*', '$', '1-1'],
  ...['\r\n+OK\r\n', '\xff\x00', 'x'.repeat(5_000), '{fuzz}h', '{fuzz}l', '{fuzz}z', '{fuzz}s'],
];

const strangeFrames: readonly string[] = [
  ...['*0\r\n', '*-1\r\n', '*2147483648\r\n', '*1\r\n$-1\r\n', '*1\r\n$99999999999\r\n'],
  ...['*1\r\n:1\r\n', '*1\n$4\nPING\n', '*1\r\n$4\r\nPINGPONG\r\n', '*x\r\n', '%1\r\n'],
  ...['ECHO "open\r\n', 'ECHO "\\x\r\n', "ECHO 'a'b\r\n", '\r\n\r\n', '\0'],
  '*1\r\n'.repeat(5_000),
  `*${'9'.repeat(70_000)}`,
  'x'.repeat(70_000),
  '*2\r\n$4\r\nECHO\r\n$500000000\r\nshort',
];

export function respBytes(random: SeededRandom): readonly Buffer[] {
  const parts = random.pick(seeds).map((args) => commandBytes(random, args));
  if (random.chance(0.2)) {
    parts.splice(random.below(parts.length), 0, Buffer.from(random.pick(strangeFrames), 'latin1'));
  }
  // Split the stream at any byte, so that the parser must resume in the middle of a frame.
  const whole = Buffer.concat(parts);
  const at = random.below(whole.length + 1);
  return [whole.subarray(0, at), whole.subarray(at)];
}

function commandBytes(random: SeededRandom, valid: CommandArgs): Buffer {
  const args = [...valid];
  if (random.chance(0.5)) {
    const inserted = random.chance(0.8) ? [random.pick(strangeArguments)] : [];
    args.splice(1 + random.below(args.length), random.chance(0.8) ? 1 : 0, ...inserted);
  }
  const text = random.chance(0.1) ? `${args.join(' ')}\r\n` : encodeReply(args, 2);
  const bytes = Buffer.from(text, 'latin1');
  return random.chance(0.15) ? changeBytes(random, bytes) : bytes;
}
