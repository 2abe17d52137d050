/** Passes every form of a `pg` client's `query` through a Connection. */
import type { Client } from 'pg';
import type { Classifier, StatementKind } from '../analysis/statements.js';
import type { Drain } from '../drain/drain.js';
import type { Attribution } from './attribution.js';
import { Connection } from './connection.js';
import type { Sessions } from './sessions.js';

export interface Tracking {
  readonly attribution: Attribution;
  readonly classifier: Classifier;
  readonly drain: Drain;
  readonly sessions: Sessions;
}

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

export function trackClient(client: Client, tracking: Tracking): void {
  const { attribution, classifier, drain, sessions } = tracking;
  const untracked = client.query.bind(client);
  const send = (...args: unknown[]): unknown => Reflect.apply(untracked, client, args);
  const connection = new Connection(untracked, drain, sessions);
  client.connection.prependListener('readyForQuery', ({ status }) => connection.onReady(status));
  // A prepared statement can be run by its name alone.
  const kindsOf = (text: unknown): readonly StatementKind[] =>
    typeof text === 'string' ? classifier.kindsOf(text) : ['ddl'];

  function submit(stream: Submittable, rest: unknown[]): Submittable {
    attribution.currentLoad()?.doNotCache('it uses a cursor, a stream or COPY');
    const text = stream.text ?? stream.cursor?.text;
    const kinds = kindsOf(text);
    const finished = connection.run({ text: text ?? '', values: [], kinds, loads: [] }, (done) => {
      const { handleError, handleReadyForQuery } = stream;
      stream.handleError = (...args) => {
        done(true);
        handleError.apply(stream, args);
      };
      stream.handleReadyForQuery = (...args) => {
        Object.assign(stream, { handleError, handleReadyForQuery });
        done(false);
        // This is what ends a COPY stream, so it waits for the invalidation.
        if (kinds.includes('write')) void finished.then(() => stream.handleReadyForQuery(...args));
        else stream.handleReadyForQuery(...args);
      };
      send(stream, ...rest);
    });
    return stream;
  }

  async function run(config: Config, given: unknown): Promise<unknown> {
    // These may be getters of a class.
    const { text, name, rowMode, types } = config;
    const kinds = kindsOf(text);
    const loads = attribution.loadsOf(config, kinds, connection.isInTransaction);
    const values = Array.isArray(given) ? [...given] : [];
    const copy = { ...config, text, name, rowMode, types, values: values.length ? values : given };
    let outcome: Parameters<Callback> = [null];
    await connection.run({ text: text ?? '', values, kinds, loads }, (done) => {
      let hasEnded = false;
      const callback: Callback = (...args) => {
        // After a parameter that cannot be serialized, pg may call back twice.
        if (hasEnded) return;
        hasEnded = true;
        outcome = args;
        done(Boolean(args[0]));
      };
      try {
        send(copy, undefined, callback);
      } catch (error) {
        callback(error as Error);
      }
    });
    const [error, result] = outcome;
    if (!error) return result;
    // As in pg, the stack leads to the application and not to the socket.
    Error.captureStackTrace(error);
    throw error;
  }

  function query(first: string | Config | Submittable, second?: unknown, third?: unknown): unknown {
    const config = typeof first === 'string' ? { text: first } : first;
    if (typeof config !== 'object' || config === null) return send(first, second, third);
    if ('submit' in config) return submit(config as Submittable, [second, third]);
    const callback = [third, second, config.callback].find((one) => typeof one === 'function');
    const result = run(config, (typeof second !== 'function' && second) || config.values);
    if (callback === undefined) return result;
    // The promise carries the caller's load to the callback.
    result.then(
      (value) => process.nextTick(callback, null, value),
      (error) => process.nextTick(callback, error),
    );
    return undefined;
  }

  Object.assign(client, { query });
}
