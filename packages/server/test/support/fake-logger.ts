import type { Logger } from '@cashe/host';

export interface FakeLogger extends Logger {
  /** Each line has the form `level message {fields}`. */
  readonly lines: string[];
}

export function fakeLogger(): FakeLogger {
  const lines: string[] = [];
  const log =
    (level: string) =>
    (message: string, fields?: Readonly<Record<string, unknown>>): void => {
      lines.push(`${level} ${message} ${JSON.stringify(fields ?? {})}`);
    };
  const [error, warn, info, debug] = ['error', 'warn', 'info', 'debug'].map(log) as [
    Logger['error'],
    Logger['warn'],
    Logger['info'],
    Logger['debug'],
  ];
  return { lines, error, warn, info, debug };
}
