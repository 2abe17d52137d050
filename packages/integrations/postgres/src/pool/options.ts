/** The options of `trackPool` and `trackClients`. */
import type { ClientConfig } from 'pg';
import { messageOf, type Settings } from './tracking.js';

const TIMER_MS_MAX = 2 ** 31 - 1;

export interface TrackPoolOptions {
  /** How long DDL from outside the tracked pools may go unnoticed. The default is 1,000. */
  readonly maxLagMs?: number | undefined;
  /**
   * How long a cached call waits for the change log before it runs uncached, and DDL for the next
   * epoch. The default is 1,000, and for calls up to 10,000 while the database is congested.
   */
  readonly waitMs?: number | undefined;
  /**
   * With false, a database without triggers is no error: functions run uncached until `install`
   * has run. For applications that create their tables at their first start.
   */
  readonly requireInstall?: boolean | undefined;
  /**
   * With false, neither an unreachable database nor missing triggers are an error, and `trackPool`
   * waits at most `waitMs`. Functions run uncached until tracking has begun.
   */
  readonly requireDatabase?: boolean | undefined;
  /** @deprecated Has no effect, because any number of clusters may follow one database. */
  readonly takeOver?: boolean | undefined;
  /** Called when reads of the change log begin to fail. The default emits a process warning. */
  readonly onError?: ((error: Error) => void) | undefined;
}

export interface TrackClientsOptions
  extends Pick<TrackPoolOptions, 'maxLagMs' | 'waitMs' | 'onError'> {
  /**
   * Returns the settings for each new connection to the change log. By default, they are copied
   * from the newest client, which is not enough if its password expires or its host changes.
   */
  readonly connection?: (() => ClientConfig | Promise<ClientConfig>) | undefined;
}

export function settingsOf(caller: string, options: TrackPoolOptions): Settings {
  const {
    maxLagMs = 1_000,
    waitMs,
    requireDatabase = true,
    requireInstall = requireDatabase,
    takeOver = false,
    onError = warn,
    ...rest
  } = options;
  for (const name of Object.keys(rest)) throw new TypeError(`${caller} has no option "${name}"`);
  for (const [name, value, min] of [
    ['maxLagMs', maxLagMs, 0],
    ['waitMs', waitMs, 1],
  ] as const) {
    if (value === undefined) continue;
    if (!Number.isInteger(value) || value < min || value > TIMER_MS_MAX) {
      throw new RangeError(`${name} must be an integer from ${min} to ${TIMER_MS_MAX}`);
    }
  }
  for (const [name, value] of Object.entries({ requireDatabase, requireInstall, takeOver })) {
    if (typeof value !== 'boolean') throw new TypeError(`${name} must be true or false`);
  }
  if (requireInstall && !requireDatabase) {
    throw new TypeError('requireInstall cannot be true if requireDatabase is false');
  }
  if (typeof onError !== 'function') throw new TypeError('onError must be a function');
  return { maxLagMs, waitMs, requireDatabase, requireInstall, onError };
}

function warn(error: Error): void {
  const effect = 'cached functions read PostgreSQL until its changes can be followed';
  process.emitWarning(`${effect}: ${messageOf(error)}`, { code: 'CASHE_POSTGRES' });
}
