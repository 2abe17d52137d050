/** What `npm run mixed` can be told. */
import { parseCommand, wholeNumber, wholeNumbers } from '../options.js';

export interface MixedOptions {
  readonly valueBytes: readonly number[];
  readonly callers: number;
  readonly kibPerSecond: number;
  readonly seconds: number;
  readonly rounds: number;
}

export const mixedUsage = `usage: npm run mixed -- [options]

What large values do to small ones: sets and gets of 64 bytes, alone and while the same client or
another one sets and gets others at a steady rate, on three server processes.

  --value-bytes LIST    of the others; default 64,1024,16384,1048576: the first is there to compare
  --kib-per-second N    of the others, in at most 100 calls; default 2048
  --callers N           of the small ones; default 10
  --seconds N           of each measurement; default 3
  --rounds N            the median of their 99th percentiles is shown; default 3`;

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
