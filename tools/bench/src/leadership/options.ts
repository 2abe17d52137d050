/** Command-line options of `npm run bench -- leadership`. */
import { parseCommand, UsageError, wholeNumber } from '../common/command-line.js';

const faultKinds = ['kill', 'stop', 'term', 'move'] as const;
export type FaultKind = (typeof faultKinds)[number];

export type LeadershipOptions =
  | { readonly kind: 'steady'; readonly minutes: number; readonly busyLoops: number }
  | {
      readonly kind: 'faults';
      readonly faults: readonly FaultKind[];
      readonly rounds: number;
      readonly busyLoops: number;
    };

export const leadershipUsage = `usage: npm run bench -- leadership [options]

Measures failover time, or checks for spurious elections, on three server processes.
During a fault, one SDK client keeps 64 sets in flight.

  --faults LIST    any of kill (SIGKILL), stop (SIGSTOP), term (SIGTERM), move (leader transfer);
                   default all. Prints the longest time without an acknowledged set
  --rounds N       repetitions of each fault (default 10)
  --minutes M      no faults: an almost idle cluster for M minutes. Exits with 1 after an election
  --busy-loops N   CPU-burning processes to run in the background (default 0)`;

const roundsMax = 1_000;
const minutesMax = 24 * 60;
const busyLoopsMax = 64;

export function parseLeadershipOptions(args: readonly string[]): LeadershipOptions | undefined {
  const text = { type: 'string' } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      faults: text,
      rounds: text,
      minutes: text,
      'busy-loops': { ...text, default: '0' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return undefined;
  const busyLoops = wholeNumber('busy-loops', values['busy-loops'], 0, busyLoopsMax);
  if (values.minutes !== undefined) {
    if (values.faults !== undefined || values.rounds !== undefined) {
      throw new UsageError('--minutes runs without faults: omit --faults and --rounds');
    }
    return {
      kind: 'steady',
      minutes: wholeNumber('minutes', values.minutes, 1, minutesMax),
      busyLoops,
    };
  }
  const faults = (values.faults ?? faultKinds.join(',')).split(',').map(faultOf);
  return {
    kind: 'faults',
    faults,
    rounds: wholeNumber('rounds', values.rounds ?? '10', 1, roundsMax),
    busyLoops,
  };
}

function faultOf(word: string): FaultKind {
  const fault = faultKinds.find((kind) => kind === word);
  if (fault !== undefined) return fault;
  throw new UsageError(`--faults accepts ${faultKinds.join(', ')}, not ${word}`);
}
