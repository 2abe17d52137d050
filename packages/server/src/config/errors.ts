import { printable, redactAddress, redactSecrets } from '@cashe/codec';

/** Where a configuration value was set. */
export interface ConfigPlace {
  /** The option's name in its source: `--capacity` for a flag, `cache.capacity` in a file. */
  readonly key: string;
  readonly file?: string;
  /** The 1-based line number. */
  readonly line?: number;
}

/** Invalid configuration. The one-line message gives the location, the error and what is valid. */
export class ConfigError extends Error {
  readonly key: string;
  readonly file: string | undefined;
  readonly line: number | undefined;

  constructor(place: ConfigPlace, error: string, options?: ErrorOptions) {
    super(printable(`${redactSecrets(placeText(place))}: ${redactSecrets(error)}`), options);
    this.name = 'ConfigError';
    this.key = place.key;
    this.file = place.file;
    this.line = place.line;
  }
}

function placeText({ key, file, line }: ConfigPlace): string {
  if (file === undefined) return key;
  const position = line === undefined ? file : `${file}:${line}`;
  return key === '' ? position : `${position}: ${key}`;
}

/** Formats a rejected value for an error message: truncated, on one line, and without secrets. */
export function show(value: unknown): string {
  const text = JSON.stringify(value, withoutSecrets) ?? String(value);
  return text.length > shownCharactersMax ? `${text.slice(0, shownCharactersMax)}…` : text;
}

function withoutSecrets(name: string, value: unknown): unknown {
  if (/token|secret|passw|sha256/i.test(name)) return '***';
  return typeof value === 'string' ? redactAddress(redactSecrets(value)) : value;
}

const shownCharactersMax = 60;
