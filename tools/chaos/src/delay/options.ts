/** Command-line options of `npm run chaos -- delay`. */
import { parseCommand, wholeNumber, wholeNumbers } from '@cashe/bench';

export interface DelayOptions {
  /** One-way delay on every connection. */
  readonly delayMs: number;
  readonly callers: readonly number[];
  readonly valueBytes: number;
  readonly seconds: number;
  readonly rounds: number;
}

export const delayUsage = `usage: npm run chaos -- delay [options]

Measures the cost of network latency. Runs sets and gets against three server processes, with and
without a delay on all client and peer connections.

  --delay-ms N       one-way delay; default 10
  --callers LIST     concurrent requests; default 1,100,10000
  --value-bytes N    default 64
  --seconds N        duration of each measurement; default 3
  --rounds N         repetitions, of which the median is shown; default 3`;

export function parseDelayOptions(args: readonly string[]): DelayOptions | undefined {
  const text = { type: 'string' } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      'delay-ms': { ...text, default: '10' },
      callers: { ...text, default: '1,100,10000' },
      'value-bytes': { ...text, default: '64' },
      seconds: { ...text, default: '3' },
      rounds: { ...text, default: '3' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return undefined;
  return {
    delayMs: wholeNumber('delay-ms', values['delay-ms'], 1, 1_000),
    callers: wholeNumbers('callers', values.callers, 1, 10_000),
    valueBytes: wholeNumber('value-bytes', values['value-bytes'], 0, 1_048_576),
    seconds: wholeNumber('seconds', values.seconds, 1, 60),
    rounds: wholeNumber('rounds', values.rounds, 1, 99),
  };
}
