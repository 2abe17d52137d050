/** What `npm run delay` can be told. */
import { parseCommand, wholeNumber, wholeNumbers } from '@cashe/bench';

export interface DelayOptions {
  /** One way, on every connection. */
  readonly delayMs: number;
  readonly callers: readonly number[];
  readonly valueBytes: number;
  readonly seconds: number;
  readonly rounds: number;
}

export const delayUsage = `usage: npm run delay -- [options]

What distance costs: sets and gets through proxies between client and nodes and among nodes, which
pass bytes on at once or after a delay, on three server processes.

  --delay-ms N       each way, so that a round trip takes twice as long; default 10
  --callers LIST     calls under way at once; default 1,100,10000
  --value-bytes N    default 64
  --seconds N        of each measurement; default 3
  --rounds N         the one with the median rate is shown; default 3`;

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
