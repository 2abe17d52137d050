/** Command-line options of `npm run bench -- mixed`. */
import { parseCommand, wholeNumber, wholeNumbers } from '../common/command-line.js';

export interface MixedOptions {
  readonly valueBytes: readonly number[];
  readonly callers: number;
  readonly kibPerSecond: number;
  readonly seconds: number;
  readonly rounds: number;
}

export const mixedUsage = `usage: npm run bench -- mixed [options]

Measures 64-byte sets and gets on three server processes, alone and while the same client or
another one runs a fixed-rate background load of larger values.

  --value-bytes LIST    background value sizes; default 64,1024,16384,1048576
  --kib-per-second N    background throughput, capped at 100 calls/s; default 2048
  --callers N           concurrent small requests; default 10
  --seconds N           duration of each measurement; default 3
  --rounds N            repetitions, of which the median p99 is shown; default 3`;

const rateMax = 1_048_576;

export function parseMixedOptions(args: readonly string[]): MixedOptions | undefined {
  const text = { type: 'string' } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      'value-bytes': { ...text, default: '64,1024,16384,1048576' },
      'kib-per-second': { ...text, default: '2048' },
      callers: { ...text, default: '10' },
      seconds: { ...text, default: '3' },
      rounds: { ...text, default: '3' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return undefined;
  return {
    valueBytes: wholeNumbers('value-bytes', values['value-bytes'], 1, 1_048_576),
    callers: wholeNumber('callers', values.callers, 1, 10_000),
    kibPerSecond: wholeNumber('kib-per-second', values['kib-per-second'], 1, rateMax),
    seconds: wholeNumber('seconds', values.seconds, 1, 60),
    rounds: wholeNumber('rounds', values.rounds, 1, 99),
  };
}
