/** The cases of `npm run bench -- redis`. */
import { createHash } from 'node:crypto';
import type { Redis } from 'ioredis';
import { UsageError } from '../common/command-line.js';
import { addElements, twelveDigits, value64 } from './fill.js';
import type { PortServer } from './port-servers.js';
import type { BenchmarkLoad } from './redis-benchmark.js';

type Setup = (redis: Redis) => Promise<unknown>;

export interface BenchmarkLoadCase extends BenchmarkLoad {
  readonly kind: 'redis-benchmark';
  /** The nodes that get `connections` connections each. Default: the leader. */
  readonly via?: 'follower' | 'all';
  /** Runs once, before the warm-up. */
  readonly fill?: Setup;
  /** Runs before every run. */
  readonly reset?: Setup;
}

export interface PortCase {
  readonly name: string;
  /** Cases with the same group name run interleaved, so that their rates are comparable. */
  readonly group: string;
  /**
   * The name of a reference case in the same group. The report shows the ratio of the two rates.
   */
  readonly versus?: string;
  readonly load:
    | BenchmarkLoadCase
    | { readonly kind: 'ioredis'; readonly op: 'set' | 'mixed' }
    | { readonly kind: 'sdk' | 'grpc'; readonly op: 'set' | 'get'; readonly clients: number }
    | { readonly kind: 'stream'; readonly count?: number }
    | { readonly kind: 'bullmq'; readonly concurrency: number };
}

const random = '__rand_int__';
const keyCount = 10_000;
/** A 64-byte value that differs between requests, so that no write is a no-op. */
const randomValue = random + value64.slice(random.length);
/** A range for `__rand_int__` so large that nearly every SADD adds a new member. */
const unboundedRange = 2_000_000_000;

/** A fixed-window rate limiter. */
const limiterScript = [
  "local used = redis.call('INCR', KEYS[1])",
  "if used == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end",
  'return used <= tonumber(ARGV[2]) and 1 or 0',
].join('\n');

function benchmark(
  command: readonly string[],
  more: Partial<BenchmarkLoadCase> = {},
): BenchmarkLoadCase {
  return {
    kind: 'redis-benchmark',
    command,
    range: keyCount,
    connections: 50,
    pipeline: 1,
    ...more,
  };
}

const set = ['SET', `key:${random}`, value64];

function get(shape: Partial<BenchmarkLoadCase>): BenchmarkLoadCase {
  const fill: Setup = (redis) =>
    addElements(redis, ['MSET'], keyCount, (index) => [`key:${twelveDigits(index)}`, value64]);
  return benchmark(['GET', `key:${random}`], { ...shape, fill });
}

function stringCases(suffix: string, shape: Partial<BenchmarkLoad>): PortCase[] {
  return [
    { name: `set-${suffix}`, group: 'strings', load: benchmark(set, shape) },
    { name: `get-${suffix}`, group: 'strings', load: get(shape) },
  ];
}

/**
 * Builds two cases for a command: on a collection of a thousand elements, and of a million. HSET
 * and ZADD overwrite random elements. SADD and LPUSH add new ones (`grows`), so their small
 * collection is reset to a thousand elements before each run.
 */
function collectionCases(
  command: string,
  args: readonly string[],
  elementOf: (digits: string) => readonly string[],
  grows: boolean,
): PortCase[] {
  const name = command.toLowerCase();
  const loadOf = (size: number, when: 'fill' | 'reset'): BenchmarkLoadCase => {
    const key = `${name}:${size}`;
    const setup: Setup = async (redis) => {
      await redis.del(key);
      await addElements(redis, [command, key], size, (index) => elementOf(twelveDigits(index)));
    };
    return benchmark([command, key, ...args], {
      range: grows ? unboundedRange : size,
      [when]: setup,
    });
  };
  return [
    { name, group: 'commands', versus: 'set', load: loadOf(1_000, grows ? 'reset' : 'fill') },
    { name: `${name}-million`, group: 'commands', versus: name, load: loadOf(1_000_000, 'fill') },
  ];
}

const limiterSha = createHash('sha1').update(limiterScript).digest('hex');
const limiter = benchmark(['EVALSHA', limiterSha, '1', `limit:${random}`, '60000', '100'], {
  fill: (redis) => redis.script('LOAD', limiterScript),
});

/** The large collections come last, so that no other group of cases runs with them in memory. */
const portCases: readonly PortCase[] = [
  ...stringCases('1', { connections: 1 }),
  { name: 'sdk-5', group: 'strings', load: { kind: 'sdk', op: 'set', clients: 5 } },
  { name: 'set-5', group: 'strings', versus: 'sdk-5', load: benchmark(set, { connections: 5 }) },
  ...stringCases('50', {}),
  ...stringCases('500', { connections: 500 }),
  ...stringCases('pipelined', { pipeline: 16 }),
  { name: 'sdk-get', group: 'grpc', load: { kind: 'sdk', op: 'get', clients: 50 } },
  { name: 'unary-get', group: 'grpc', load: { kind: 'grpc', op: 'get', clients: 50 } },
  { name: 'get-leader', group: 'followers', load: get({}) },
  { name: 'get-follower', group: 'followers', load: get({ via: 'follower' }) },
  { name: 'get-spread', group: 'followers', load: get({ via: 'all' }) },
  { name: 'ioredis-writes', group: 'ioredis', load: { kind: 'ioredis', op: 'set' } },
  {
    name: 'ioredis-mixed',
    group: 'ioredis',
    versus: 'ioredis-writes',
    load: { kind: 'ioredis', op: 'mixed' },
  },
  { name: 'bullmq-1', group: 'bullmq', load: { kind: 'bullmq', concurrency: 1 } },
  { name: 'bullmq-50', group: 'bullmq', load: { kind: 'bullmq', concurrency: 50 } },
  { name: 'xadd', group: 'streams', load: { kind: 'stream' } },
  { name: 'group-1', group: 'streams', versus: 'xadd', load: { kind: 'stream', count: 1 } },
  { name: 'group-10', group: 'streams', versus: 'xadd', load: { kind: 'stream', count: 10 } },
  { name: 'script', group: 'commands', versus: 'set', load: limiter },
  { name: 'incr', group: 'commands', versus: 'set', load: benchmark(['INCR', 'hot']) },
  { name: 'set', group: 'commands', load: benchmark(set) },
  ...collectionCases('HSET', [random, randomValue], (digits) => [digits, value64], false),
  ...collectionCases('SADD', [random], (digits) => [digits], true),
  ...collectionCases('ZADD', [random, random], (digits) => [digits, digits], false),
  ...collectionCases('LPUSH', [value64], () => [value64], true),
];

/** The bare server has only SET, and only Cashe serves gRPC. */
export function runsOn(system: PortServer['system'], { load }: PortCase): boolean {
  if (system === 'Bare') return load.kind === 'redis-benchmark' && load.command === set;
  return (system !== 'Redis' && system !== 'Valkey') || !('clients' in load);
}

/** Selects cases by name or group, and adds the cases that they are compared with. */
export function selectCases(words: string | undefined): readonly PortCase[] {
  if (words === undefined) return portCases;
  const chosen = words.split(',').flatMap((word) => {
    const found = portCases.filter(({ name, group }) => name === word || group === word);
    if (found.length === 0) throw new UsageError(`--cases has no case or group named ${word}`);
    return found;
  });
  return portCases.filter((one) => chosen.some((to) => to === one || to.versus === one.name));
}
