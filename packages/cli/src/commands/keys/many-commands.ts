/** `cashe get-many`, `set-many` and `delete-many`. */
import type { DeleteEntry, SetEntries, SetResult } from '@cashe/client';
import type { Command } from 'commander';
import {
  type CallOptions,
  callOptions,
  callTimeoutMs,
  withCallOptions,
} from '../../connection/call-options.js';
import type { Io } from '../../io/io.js';
import { readJson } from '../../io/text-input.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { base64Of, keyText, valueText } from './entry-text.js';
import { notFound, type OpenKv, stale, withKv } from './kv-commands.js';
import { checkKeys, checkSetEntries, namingFailures } from './many-input.js';

export type ManyActions = ReturnType<typeof manyActions>;

interface GetFlags {
  readonly stale: boolean;
  readonly json: boolean;
}

interface DeleteFlags {
  readonly returnPrevious: boolean;
  readonly json: boolean;
}

export function manyActions(open: OpenKv, io: Io) {
  /** Prints one result. Resolves to whether the key had a value. */
  const print = async (
    key: string,
    value: Uint8Array | undefined,
    json: boolean,
  ): Promise<boolean> => {
    const shown = { key, value: value === undefined ? null : base64Of(value) };
    if (json) await io.write(`${JSON.stringify(shown)}\n`);
    else if (value === undefined) notFound(key, io);
    else await io.write(`${keyText(key)} ${valueText(value)}\n`);
    return value !== undefined;
  };
  return {
    getMany: async (keys: readonly string[], options: CallOptions & GetFlags): Promise<number> => {
      checkKeys(keys, io, 'read');
      return withKv(open, options, async (kv) => {
        const consistency = options.stale ? 'stale' : 'linearizable';
        const call = kv.call((cashe, left) => cashe.getMany(keys, { ...left, consistency }));
        const values = await namingFailures(call, keys, io);
        let found = 0;
        for (const [at, key] of keys.entries()) {
          if (await print(key, values[at], options.json)) found += 1;
        }
        return found === keys.length ? exitCodes.ok : exitCodes.negative;
      });
    },
    /** Reads the JSON from standard input if `text` is undefined. */
    setMany: async (text: string | undefined, options: CallOptions): Promise<number> => {
      const entries = (await readJson(text, io)) as SetEntries;
      const keys = checkSetEntries(entries, io);
      return withKv(open, options, async (kv) => {
        const call = kv.call((cashe, left) => cashe.setMany(entries, left));
        const results = await namingFailures(call, keys, io);
        await io.write(`${JSON.stringify(results.map(shown))}\n`);
        return results.every(({ applied }) => applied) ? exitCodes.ok : exitCodes.negative;
      });
    },
    /** Without keys, reads a JSON list of keys or `{ key, ifRevision }` from standard input. */
    deleteMany: async (
      given: readonly string[],
      options: CallOptions & DeleteFlags,
    ): Promise<number> => {
      const { json, returnPrevious } = options;
      const isRead = given.length === 0 || given[0] === '-';
      if (isRead && given.length > 1) {
        throw new CommandError(
          exitCodes.usage,
          'give keys as arguments, or - to read them from standard input, but not both',
        );
      }
      const entries = isRead ? await readKeys(io) : given;
      const keys = checkKeys(entries, io, 'deleted');
      return withKv(open, options, async (kv) => {
        const call = kv.call(async (cashe, left) => {
          if (returnPrevious) return cashe.deleteMany(entries, { ...left, returnPrevious });
          const found = await cashe.deleteMany(entries, left);
          return found.map((applied) => ({ applied, previous: undefined }));
        });
        const removed = await namingFailures(call, keys, io);
        for (const [at, key] of keys.entries()) {
          if (returnPrevious) await print(key, removed[at]?.previous?.value, json);
        }
        return removed.every(({ applied }) => applied) ? exitCodes.ok : exitCodes.negative;
      });
    },
  };
}

function shown({ previous, ...done }: SetResult<Uint8Array>): object {
  if (previous === undefined) return done;
  return { ...done, previous: { ...previous, value: base64Of(previous.value) } };
}

async function readKeys(io: Io): Promise<readonly (string | DeleteEntry)[]> {
  const keys = await readJson(undefined, io);
  if (Array.isArray(keys)) return keys as readonly (string | DeleteEntry)[];
  throw new CommandError(exitCodes.usage, 'standard input must be a JSON list of keys');
}

const examples = `
  cashe set-many '{ "a": "1", "b": "2" }'

With options per key:
  cashe set-many '[{ "key": "a", "value": "1", "ttlMs": 60000 },
    { "key": "b", "value": "2", "ifAbsent": true }]'`;

export function addManyCommands(
  program: Command,
  actions: ManyActions,
  finish: (run: Promise<number>) => Promise<void>,
): void {
  type Call = CallOptions;
  const inJson = 'print JSON, with values in base64';
  withCallOptions(program.command('get-many'), callTimeoutMs)
    .description('print the values of keys, one per line; exit code 1 if any key is missing')
    .argument('<key...>')
    .option('--stale', stale, false)
    .option('--json', inJson, false)
    .action((keys: readonly string[], options: Call & GetFlags) =>
      finish(actions.getMany(keys, callOptions(options))),
    );
  withCallOptions(program.command('set-many'), callTimeoutMs)
    .description(
      'store several values (not atomically) and print the results; exit code 1 if any ' +
        'condition fails',
    )
    .argument('[json]', 'keys and values; read from standard input if omitted or -')
    .addHelpText('after', examples)
    .action((json: string | undefined, options: Call) =>
      finish(actions.setMany(json === '-' ? undefined : json, callOptions(options))),
    );
  withCallOptions(program.command('delete-many'), callTimeoutMs)
    .description('delete several keys (not atomically); exit code 1 if any key is missing')
    .argument('[key...]', 'if omitted or -, a JSON list is read from standard input')
    .option('--return-previous', 'print the deleted values', false)
    .option('--json', inJson, false)
    .action((keys: readonly string[], options: Call & DeleteFlags) =>
      finish(actions.deleteMany(keys, callOptions(options))),
    );
}
