/** `cashe transaction` and `cashe invalidate-tag`. */
import type { TransactionRequest } from '@cashe/client';
import type { Command } from 'commander';
import {
  type CallOptions,
  callOptions,
  callTimeoutMs,
  withCallOptions,
} from '../../connection/call-options.js';
import type { Io } from '../../io/io.js';
import { readJson } from '../../io/text-input.js';
import { exitCodes } from '../../program/exit-codes.js';
import { countsFromJson, countToJson } from './counters.js';
import { type OpenKv, withKv } from './kv-commands.js';

export type TransactionActions = ReturnType<typeof transactionActions>;

const example = `{ "if": [{ "key": "{7}lock", "exists": false }],
    "then": [{ "set": "{7}lock", "value": "me", "ttlMs": 9000 }, { "get": "{7}job" }],
    "else": [{ "get": "{7}lock" }] }`;

export function transactionActions(open: OpenKv, io: Io) {
  return {
    /** Reads the JSON from standard input if `text` is undefined. */
    transaction: async (text: string | undefined, options: CallOptions): Promise<number> => {
      const read = await readJson(text, io, countsFromJson);
      const request = read as TransactionRequest;
      return withKv(open, options, async (kv) => {
        const done = await kv.call((cashe, left) => {
          return cashe.transaction(request, { ...left, as: 'string' });
        });
        // Replace undefined with null, because JSON.stringify omits undefined fields.
        const shown = JSON.stringify(done, (_name, value: unknown) => countToJson(value) ?? null);
        await io.write(`${shown}\n`);
        return done.succeeded ? exitCodes.ok : exitCodes.negative;
      });
    },
    invalidateTag: (tag: string, options: CallOptions): Promise<number> =>
      withKv(open, options, async (kv) => {
        await kv.call((cashe, left) => cashe.invalidateTag(tag, left));
        return exitCodes.ok;
      }),
  };
}

export function addTransactionCommands(
  program: Command,
  actions: TransactionActions,
  finish: (run: Promise<number>) => Promise<void>,
): void {
  withCallOptions(program.command('transaction'), callTimeoutMs)
    .description(
      'run several operations atomically if all conditions hold, and print the results; ' +
        'exit code 1 if a condition fails',
    )
    .argument('[json]', 'the transaction; read from standard input if omitted or -')
    .addHelpText(
      'after',
      `\nAll keys must have the same {hash tag}:\n  cashe transaction '${example}'`,
    )
    .action((json: string | undefined, options: CallOptions) =>
      finish(actions.transaction(json === '-' ? undefined : json, callOptions(options))),
    );
  withCallOptions(program.command('invalidate-tag'), callTimeoutMs)
    .description('invalidate all keys that currently have the tag')
    .argument('<tag>')
    .action((tag: string, options: CallOptions) =>
      finish(actions.invalidateTag(tag, callOptions(options))),
    );
}
