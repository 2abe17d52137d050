/** Command-line options of `npm run bench -- skeleton`. */
import { parseCommand, wholeNumber, wholeNumbers } from '../common/command-line.js';

export interface SkeletonOptions {
  readonly callers: readonly number[];
  readonly valueBytes: number;
  readonly seconds: number;
  readonly rounds: number;
  readonly groups: number;
}

export const skeletonUsage = `usage: npm run bench -- skeleton [options]

Compares Cashe with a minimal implementation: a client, a leader and two followers as processes,
one grpc-js stream between each, a majority's fdatasync for a set, a follower's reply for a get, and
nothing else. The difference in throughput is Cashe's own overhead. The runs are interleaved.

  --callers LIST     concurrent requests; default 1,10
  --value-bytes N    default 64
  --seconds N        duration of each run; default 1
  --rounds N         the medians of all rounds are shown; default 7
  --groups N         also run Cashe with N shards, and a skeleton whose three nodes all lead`;

/** Returns undefined for --help. */
export function parseSkeletonOptions(args: readonly string[]): SkeletonOptions | undefined {
  const text = { type: 'string' } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      callers: { ...text, default: '1,10' },
      'value-bytes': { ...text, default: '64' },
      seconds: { ...text, default: '1' },
      rounds: { ...text, default: '7' },
      groups: { ...text, default: '1' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return undefined;
  return {
    callers: wholeNumbers('callers', values.callers, 1, 1_000),
    valueBytes: wholeNumber('value-bytes', values['value-bytes'], 0, 1_024),
    seconds: wholeNumber('seconds', values.seconds, 1, 60),
    rounds: wholeNumber('rounds', values.rounds, 1, 99),
    groups: wholeNumber('groups', values.groups, 1, 12),
  };
}
