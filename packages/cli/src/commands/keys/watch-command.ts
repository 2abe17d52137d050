/** `cashe watch`: prints key changes, one line per event. */
import type { WatchEvent } from '@cashe/client';
import { type Command, Option } from 'commander';
import {
  type CallOptions,
  callOptions,
  callTimeoutMs,
  integerWord,
  withCallOptions,
} from '../../connection/call-options.js';
import type { Io } from '../../io/io.js';
import { exitCodes } from '../../program/exit-codes.js';
import { base64Of, keyText, valueText } from './entry-text.js';
import { type OpenKv, withKv } from './kv-commands.js';

export type WatchActions = ReturnType<typeof watchActions>;

interface WatchFlags {
  readonly prefix: string | undefined;
  readonly start: string | undefined;
  readonly end: string | undefined;
  readonly previous: boolean;
  readonly after: string | undefined;
  readonly limit: number | undefined;
  readonly json: boolean;
}

export function watchActions(open: OpenKv, io: Io) {
  return {
    /** `timeoutMs` limits only the time to connect. */
    watch: (key: string | undefined, options: CallOptions & WatchFlags): Promise<number> =>
      withKv(open, options, async (kv) => {
        const { json, limit = Number.POSITIVE_INFINITY, previous: previousValues } = options;
        const { after, end, prefix, start } = options;
        await kv.call(async (cashe) => {
          const watch = cashe.watch({ key, prefix, start, end, after, previousValues });
          let left = limit;
          for await (const event of watch) {
            const { position } = watch;
            await io.write(json ? `${JSON.stringify(jsonOf(event, position))}\n` : lineOf(event));
            left -= 1;
            if (left === 0 || io.isStdoutClosed) break;
          }
        });
        return exitCodes.ok;
      }),
  };
}

export function addWatchCommand(
  program: Command,
  actions: WatchActions,
  finish: (run: Promise<number>) => Promise<void>,
): void {
  withCallOptions(program.command('watch'), callTimeoutMs)
    .description('print changes to a key, a prefix or all keys, one event per line')
    .argument('[key]')
    .option('--prefix <TEXT>', 'watch all keys with this prefix')
    .option('--start <KEY>', 'first key of the range (inclusive)')
    .option('--end <KEY>', 'end of the range (exclusive)')
    .option('--previous', 'also print previous values', false)
    .option('--after <POSITION>', 'resume after the event at this position, as printed by --json')
    .addOption(
      new Option('--limit <N>', 'stop after N events').argParser((word) =>
        integerWord(word, 1, Number.MAX_SAFE_INTEGER),
      ),
    )
    .option('--json', 'print JSON, with values in base64', false)
    .action((key: string | undefined, options: CallOptions & WatchFlags) => {
      const { after, end, json, limit, prefix, previous, start } = options;
      const flags = { after, end, json, limit, prefix, previous, start };
      return finish(actions.watch(key, { ...callOptions(options), ...flags }));
    });
}

function lineOf(event: WatchEvent<Uint8Array>): string {
  if (event.kind === 'gap')
    return `gap ${event.reason}: changes were missed, read the keys again\n`;
  const { key, kind, previousValue } = event;
  const before = previousValue === undefined ? '' : ` was ${valueText(previousValue)}`;
  if (kind !== 'set') return `${kind} ${keyText(key)}${before}\n`;
  const written = event.type === undefined ? valueText(event.value) : `(${event.type})`;
  return `${kind} ${keyText(key)} ${written}${before}\n`;
}

/** Uses the field names of the REST API's watch events. */
function jsonOf(event: WatchEvent<Uint8Array>, position: string): object {
  if (event.kind === 'gap') return { ...event, position };
  const { key, kind, previousRevision, previousValue, revision } = event;
  const written = kind === 'set' && {
    value: base64Of(event.value),
    version: event.version,
    ttl_ms: event.ttlMs,
    type: event.type,
  };
  const before = previousValue && { previous_value: base64Of(previousValue) };
  const common = { kind, key, revision, ...written, previous_revision: previousRevision };
  return { ...common, ...before, position };
}
