/** Passes every form of a `pg` client's `query` through a Connection. */
import { AsyncResource } from 'node:async_hooks';
import type { Client } from 'pg';
import type { Classifier, StatementKind } from '../analysis/statements.js';
import { Connection } from './connection.js';
import { beginWait } from './failures.js';
import type { Tracking } from './tracking.js';

interface Config {
  readonly text?: string;
  readonly name?: string;
  readonly values?: unknown;
  readonly rowMode?: string;
  readonly types?: unknown;
  readonly callback?: unknown;
}

/** A cursor, a stream or COPY, which speaks the protocol itself. */
interface Submittable extends Config {
  readonly submit: unknown;
  readonly cursor?: Config;
  handleReadyForQuery(...args: unknown[]): void;
  handleError(...args: unknown[]): void;
}

type Callback = (error: Error | null, result?: unknown) => void;

const NEUTRAL: readonly StatementKind[] = ['neutral'];

/**
 * Prisma 8 sends this on each new connection, and again after each transaction. It changes nothing
 * by default. Otherwise PostgreSQL reports the change, and the connection is checked again.
 */
function setsIsoDates(text: string | undefined, [name, value]: unknown[]): boolean {
  return name === 'DateStyle' && value === 'ISO' && text === 'SELECT set_config($1, $2, false)';
}

export function trackClient(
  client: Client,
  tracking: Tracking,
  classifier: Classifier,
  isNew: boolean,
): Connection {
  const { attribution } = tracking;
  const untracked = client.query.bind(client);
  const send = (...args: unknown[]): unknown => Reflect.apply(untracked, client, args);
  const connection = new Connection(untracked, tracking, isNew);
  client.connection.once('end', () => connection.onClosed());
  client.connection.on('parameterStatus', () => connection.onSettingChanged());
  client.connection.prependListener('readyForQuery', ({ status }) => connection.onReady(status));
  // A prepared statement can be run by its name alone.
  const kindsOf = (text: unknown): readonly StatementKind[] =>
    typeof text === 'string' ? classifier.kindsOf(text) : ['ddl'];

  function submit(stream: Submittable, rest: unknown[]): Submittable {
    attribution.currentLoad()?.doNotCache('it uses a cursor, a stream or COPY');
    const text = stream.text ?? stream.cursor?.text;
    const kinds = kindsOf(text);
    let deliver = (): void => {};
    const begin = (done: (hasFailed: boolean) => void): void => {
      const { handleError, handleReadyForQuery } = stream;
      stream.handleError = (...args) => {
        deliver = () => handleError.apply(stream, args);
        done(true);
      };
      stream.handleReadyForQuery = (...args) => {
        Object.assign(stream, { handleError, handleReadyForQuery });
        deliver = () => stream.handleReadyForQuery(...args);
        done(false);
      };
      send(stream, ...rest);
    };
    connection.run({ text: text ?? '', values: [], kinds, loads: [] }, begin, () => deliver());
    return stream;
  }

  function run(config: Config, given: unknown, deliver: Callback): void {
    // These may be getters of a class.
    const { text, name, rowMode, types } = config;
    const values = Array.isArray(given) ? [...given] : [];
    const kinds = setsIsoDates(text, values) ? NEUTRAL : kindsOf(text);
    const loads = attribution.loadsOf(config, kinds, connection.isInTransaction);
    attribution.reportIfLateWrite(text ?? '', kinds, tracking.log?.epoch?.readOnlyRoutines);
    const copy = { ...config, text, name, rowMode, types, values: values.length ? values : given };
    let outcome: Parameters<Callback> | undefined;
    const begin = (done: (hasFailed: boolean) => void): void => {
      const callback: Callback = (...args) => {
        // After a parameter that cannot be serialized, pg may call back twice.
        if (outcome !== undefined) return;
        outcome = args;
        done(Boolean(args[0]));
      };
      try {
        send(copy, undefined, callback);
      } catch (error) {
        process.nextTick(callback, error);
      }
    };
    const endWait = beginWait(attribution.isExact(config) ? loads : []);
    connection.run({ text: text ?? '', values, kinds, loads }, begin, () => {
      endWait();
      deliver(...outcome!);
    });
  }

  function query(first: string | Config | Submittable, second?: unknown, third?: unknown): unknown {
    const config = typeof first === 'string' ? { text: first } : first;
    if (!tracking.isOn || typeof config !== 'object' || config === null)
      return send(first, second, third);
    if ('submit' in config) return submit(config as Submittable, [second, third]);
    const callback = [third, second, config.callback].find((one) => typeof one === 'function');
    const values = (typeof second !== 'function' && second) || config.values;
    // The callback belongs to the caller's load and scope, and not to those of the socket.
    if (callback !== undefined) return run(config, values, inCallersContext(callback as Callback));
    return new Promise((resolve, reject) => {
      run(config, values, (error, result) => (error ? reject(error) : resolve(result)));
    }).catch((error) => {
      // As in pg, the stack leads to the application and not to the socket.
      Error.captureStackTrace(error);
      throw error;
    });
  }

  // A connection that breaks after a statement has succeeded must not make that statement fail.
  const emit = client.emit.bind(client);
  function emitInOrder(event: string, ...args: unknown[]): boolean {
    if (event !== 'error' || connection.held === undefined) return emit(event, ...args);
    void connection.held.then(() => process.nextTick(emitInOrder, event, ...args));
    return true;
  }

  Object.assign(client, { query, emit: emitInOrder });
  return connection;
}

/** Like `AsyncResource.bind`, which takes several times as long. */
export function inCallersContext<Args extends unknown[]>(
  callback: (...args: Args) => void,
): (...args: Args) => void {
  const context = new AsyncResource('CashePostgres');
  return (...args) => context.runInAsyncScope(callback, undefined, ...args);
}
