/** The long commands that are measured, and the data that they need. */

export type Command = readonly string[];

export interface LongCase {
  readonly name: string;
  /** The keys, elements, commands or bytes at full size. */
  readonly size: number;
  /** Loads the data into an empty cache, once per size. */
  fill?(size: number): Command[];
  /** Restores the data before each run. */
  reset?(size: number): Command[];
  /** The measured commands, which are sent together. */
  run(size: number): Command[];
}

const ELEMENTS = 200_000;
const CALLS = 100_000;
const ITEMS_PER_COMMAND = 20_000;

const times = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index));

/** Returns variadic commands that add the items numbered `first` and up. */
function adding(
  head: Command,
  size: number,
  itemOf: (n: number) => string[],
  first = 0,
): Command[] {
  return times(Math.ceil(size / ITEMS_PER_COMMAND), (batch) => {
    const start = batch * ITEMS_PER_COMMAND;
    const count = Math.min(ITEMS_PER_COMMAND, size - start);
    return [...head, ...times(count, (at) => itemOf(first + start + at)).flat()];
  });
}

const member = (n: number): string[] => [`member:${n}`];
const scored = (n: number): string[] => [`${n}`, `member:${n}`];
const strings = (size: number): Command[] => adding(['MSET'], size, (n) => [`key:${n}`, 'value']);
const sortedSet = (size: number): Command[] => adding(['ZADD', 'a'], size, scored);
const twoSets = (size: number): Command[] => [
  ...adding(['SADD', 'a'], size, member),
  ...adding(['SADD', 'b'], size, member, size / 2),
];
const loop = (size: number, call: string): Command[] => [
  ['EVAL', `for n = 0, ARGV[1] - 1 do ${call} end`, '0', `${size}`],
];
const deleteResult = (): Command[] => [['DEL', 'result']];

/** Does what BullMQ's `drain` does. */
const DRAIN =
  "for _, id in ipairs(redis.call('LRANGE', 'wait', 0, -1)) do local key = 'job:' .. id " +
  "redis.call('HMGET', key, 'parentKey', 'parent') " +
  "redis.call('DEL', key, key .. ':logs', key .. ':dependencies', key .. ':processed') end " +
  "redis.call('DEL', 'wait')";
const ADD_JOB = "redis.call('HSET', 'job:' .. n, 'data', '{}') redis.call('RPUSH', 'wait', n)";

export const longCases: readonly LongCase[] = [
  { name: 'keys', size: 1_000_000, fill: strings, run: () => [['KEYS', 'key:9999*']] },
  {
    name: 'hvals',
    size: ELEMENTS,
    fill: (size) => adding(['HSET', 'a'], size, scored),
    run: () => [['HVALS', 'a']],
  },
  {
    name: 'lrange',
    size: ELEMENTS,
    fill: (size) => adding(['RPUSH', 'a'], size, member),
    run: () => [['LRANGE', 'a', '0', '-1']],
  },
  {
    name: 'zrange',
    size: ELEMENTS,
    fill: sortedSet,
    run: () => [['ZRANGE', 'a', '0', '-1', 'WITHSCORES']],
  },
  { name: 'sinter', size: ELEMENTS, fill: twoSets, run: () => [['SINTER', 'a', 'b']] },
  {
    name: 'sunionstore',
    size: ELEMENTS,
    fill: twoSets,
    reset: deleteResult,
    run: () => [['SUNIONSTORE', 'result', 'a', 'b']],
  },
  {
    name: 'zunionstore',
    size: ELEMENTS,
    fill: sortedSet,
    reset: deleteResult,
    run: () => [['ZUNIONSTORE', 'result', '2', 'a', 'a']],
  },
  {
    name: 'zremrangebyrank',
    size: ELEMENTS,
    fill: sortedSet,
    reset: () => [['COPY', 'a', 'result', 'REPLACE']],
    run: () => [['ZREMRANGEBYRANK', 'result', '0', '-101']],
  },
  {
    name: 'multi-set',
    size: 50_000,
    run: (size) => [['MULTI'], ...times(size, (n) => ['SET', `key:${n}`, 'value']), ['EXEC']],
  },
  {
    name: 'script-set',
    size: CALLS,
    run: (size) => loop(size, "redis.call('SET', 'key:' .. n, 'value')"),
  },
  {
    name: 'script-del',
    size: CALLS,
    reset: strings,
    run: (size) => loop(size, "redis.call('DEL', 'key:' .. n)"),
  },
  {
    name: 'script-zadd',
    size: CALLS,
    reset: deleteResult,
    run: (size) => loop(size, "redis.call('ZADD', 'result', n, 'member:' .. n)"),
  },
  {
    name: 'script-append',
    size: CALLS,
    reset: deleteResult,
    run: (size) => loop(size, "redis.call('APPEND', 'result', 'line ' .. n)"),
  },
  {
    name: 'script-cjson',
    size: 5_000_000,
    run: (size) => {
      const json = JSON.stringify(times(size / 100, (n) => ({ n, text: 'x'.repeat(79) })));
      return [['EVAL', 'return #cjson.encode(cjson.decode(ARGV[1]))', '0', json]];
    },
  },
  {
    name: 'script-drain',
    size: 50_000,
    reset: (size) => loop(size, ADD_JOB),
    run: () => [['EVAL', DRAIN, '0']],
  },
];
