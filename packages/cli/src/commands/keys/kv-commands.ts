/**
 * `cashe get`, `has`, `set` and `delete`, and helpers for all key commands. Only types are imported
 * from the SDK, which is loaded when a command runs.
 */

import type { Cashe } from '@cashe/client';
import { printable, VALUE_BYTES_MAX_LIMIT } from '@cashe/codec';
import { type Command, Option } from 'commander';
import {
  type CallOptions,
  callOptions,
  callTimeoutMs,
  durationWord,
  integerWord,
  withCallOptions,
} from '../../connection/call-options.js';
import type { Io } from '../../io/io.js';
import { announceStdin } from '../../io/text-input.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { entryJson, terminalText } from './entry-text.js';

/** The SDK client of one command. */
export interface KvApi {
  /** Runs a call within the command's remaining time. Rejects with CommandError. */
  call<T>(make: (cashe: Cashe<'bytes'>, left: TimeLeft) => Promise<T>): Promise<T>;
  /** Like `call`, but each call gets the full timeout. For commands that make many calls. */
  callEach<T>(make: (cashe: Cashe<'bytes'>, left: TimeLeft) => Promise<T>): Promise<T>;
  close(): Promise<void>;
}

interface TimeLeft {
  readonly timeoutMs: number;
}

export type OpenKv = (options: CallOptions) => Promise<KvApi>;

export type KeyActions = ReturnType<typeof keyActions>;

interface GetFlags {
  readonly stale: boolean;
  readonly json?: boolean;
  readonly tags?: boolean;
}

interface SetFlags {
  /** null: the key does not expire. */
  readonly ttlMs: number | null | undefined;
  readonly keepTtl: boolean;
  readonly ifAbsent?: boolean;
  readonly ifPresent?: boolean;
  readonly ifRevision?: number;
  readonly returnPrevious?: boolean;
  readonly tags?: readonly string[];
  /**
   * True if no value was given and `--tags` consumed several words. The user may have meant the
   * last word as the value.
   */
  readonly isValueAmbiguous?: boolean;
}

interface DeleteFlags {
  readonly ifRevision?: number;
  readonly returnPrevious?: boolean;
}

export function keyActions(open: OpenKv, io: Io) {
  return {
    get: (key: string, options: CallOptions & GetFlags): Promise<number> =>
      withKv(open, options, async (kv) => {
        const consistency = options.stale ? 'stale' : 'linearizable';
        const entry = await kv
          .call((cashe, left) =>
            cashe.getEntry(key, { ...left, consistency, ...(options.tags && { withTags: true }) }),
          )
          .catch((error: unknown) => explainWrongType(error, kv, key));
        if (entry === undefined) return notFound(key, io);
        if (options.json) await io.write(entryJson(key, entry));
        else if (options.tags)
          for (const tag of entry.tags ?? []) await io.write(`${printable(tag)}\n`);
        else await printValue(entry.value, io);
        return exitCodes.ok;
      }),
    has: (key: string, options: CallOptions & GetFlags): Promise<number> =>
      withKv(open, options, async (kv) => {
        const consistency = options.stale ? 'stale' : 'linearizable';
        const found = await kv.call((cashe, left) => cashe.has(key, { ...left, consistency }));
        return found ? exitCodes.ok : notFound(key, io);
      }),
    /** Reads the value from standard input if `text` is undefined. */
    set: async (
      key: string,
      text: string | undefined,
      options: CallOptions & SetFlags,
    ): Promise<number> => {
      const value = text ?? (await valueFromStdin(options, io));
      if (value === undefined) throw await valueTooLarge(open, options);
      const { ttlMs, keepTtl, ifAbsent, ifPresent, ifRevision, returnPrevious, tags } = options;
      const given = { ttlMs, keepTtl, ifAbsent, ifPresent, ifRevision, returnPrevious, tags };
      return withKv(open, options, async (kv) => {
        const { applied, revision, previous } = await kv.call((cashe, left) =>
          cashe.set(key, value, { ...left, ...given }),
        );
        if (previous !== undefined) await printValue(previous.value, io);
        return applied ? exitCodes.ok : notApplied(revision, io);
      });
    },
    delete: (key: string, options: CallOptions & DeleteFlags): Promise<number> =>
      withKv(open, options, async (kv) => {
        const { ifRevision, returnPrevious } = options;
        const found = await kv.call(async (cashe, left) => {
          if (!returnPrevious) return cashe.delete(key, { ...left, ifRevision });
          const terms = { ifRevision, returnPrevious } as const;
          const { applied, previous } = await cashe.delete(key, { ...left, ...terms });
          if (previous !== undefined) await printValue(previous.value, io);
          return applied;
        });
        if (found) return exitCodes.ok;
        return ifRevision === undefined ? notFound(key, io) : notRemoved(key, io);
      }),
  };
}

export const stale = 'read from the local replica without contacting the leader; may be stale';

export function addKeyCommands(
  program: Command,
  actions: KeyActions,
  finish: (run: Promise<number>) => Promise<void>,
): void {
  type Call = CallOptions;
  withCallOptions(program.command('get'), callTimeoutMs)
    .description(
      'print the value of a key, escaped on a terminal and byte for byte elsewhere; exit code 1 ' +
        'if the key does not exist',
    )
    .argument('<key>')
    .option('--stale', stale, false)
    .option('--json', 'print JSON with the revision and the base64-encoded value', false)
    .addOption(
      new Option(
        '--tags',
        'print the tags that you may read instead of the value, or add them to the JSON',
      ).conflicts('stale'),
    )
    .action((key: string, options: Call & GetFlags) =>
      finish(actions.get(key, callOptions(options))),
    );
  withCallOptions(program.command('has'), callTimeoutMs)
    .description('exit with 0 if the key exists, and with 1 otherwise')
    .argument('<key>')
    .option('--stale', stale, false)
    .action((key: string, options: Call & GetFlags) =>
      finish(actions.has(key, callOptions(options))),
    );
  withCallOptions(program.command('set'), callTimeoutMs)
    .description('store a value under a key; without a value, or with -, standard input is stored')
    .argument('<key>')
    .argument('[value]')
    .addOption(
      ttlOption(
        'TTL in ms or as in 60s, or "none" for no expiry (default: cache.default_ttl_ms)',
      ).conflicts('keepTtl'),
    )
    .option('--keep-ttl', 'keep the current TTL of the key', false)
    .addOption(
      new Option(
        '--if-absent',
        'write only if the key does not exist; exit code 1 if it does',
      ).conflicts(['ifPresent', 'ifRevision']),
    )
    .addOption(new Option('--if-present', 'write only if the key exists').conflicts('ifRevision'))
    .addOption(revisionOption('write only if the key is at this revision (0: does not exist)', 0))
    .option('--return-previous', 'print the previous value')
    .option('--tag <TAG>', 'a tag for invalidate-tag; may be repeated', appended)
    .option('--tags <TAG...>', 'several tags; takes all words that follow, so put it last')
    .action(
      (key: string, value: string | undefined, options: Call & TtlFlag & SetFlags & TagFlag) =>
        finish(
          actions.set(key, value === '-' ? undefined : value, {
            ...callOptions(options),
            ...tagsOf(value, options),
            ttlMs: ttlMsOf(options),
          }),
        ),
    );
  withCallOptions(program.command('delete'), callTimeoutMs)
    .alias('del')
    .description('remove a key; exit code 1 when nothing was removed')
    .argument('<key>')
    .addOption(revisionOption('delete only if the key is at this revision'))
    .option('--return-previous', 'print the deleted value')
    .action((key: string, options: Call & DeleteFlags) =>
      finish(actions.delete(key, callOptions(options))),
    );
}

interface TagFlag {
  readonly tag?: readonly string[];
}

function appended(word: string, before: readonly string[] = []): readonly string[] {
  return [...before, word];
}

function tagsOf(
  value: string | undefined,
  { tag = [], tags = [] }: SetFlags & TagFlag,
): Pick<SetFlags, 'tags' | 'isValueAmbiguous'> {
  if (tag.length + tags.length === 0) return {};
  if (value !== undefined || tags.length < 2) return { tags: [...tag, ...tags] };
  if (tags.at(-1) === '-') return { tags: [...tag, ...tags.slice(0, -1)] };
  return { tags: [...tag, ...tags], isValueAmbiguous: true };
}

/** The error for oversized input. It names this cluster's value limit if a node reports it. */
async function valueTooLarge(open: OpenKv, options: CallOptions): Promise<CommandError> {
  let limit = '64 MiB at most';
  await withKv(open, options, async (kv) => {
    const { limits } = await kv.call((cashe, left) => cashe.admin.status({}, left));
    if (limits !== undefined) limit = `${limits.valueBytesMax} bytes`;
    return exitCodes.ok;
  }).catch(() => undefined);
  const message = `TOO_LARGE: standard input exceeds cache.max_value_bytes (${limit})`;
  return new CommandError(exitCodes.refused, message);
}

/**
 * Reads standard input as raw bytes. Returns undefined if it exceeds the largest value size that
 * any cluster can be configured to accept.
 */
async function valueFromStdin(
  { isValueAmbiguous }: SetFlags,
  io: Io,
): Promise<Uint8Array | undefined> {
  if (!isValueAmbiguous || !io.stdinIsTerminal) {
    announceStdin(io);
    const value = await io.readAll(VALUE_BYTES_MAX_LIMIT);
    if (!isValueAmbiguous || value?.length !== 0) return value;
  }
  const message =
    'no value: --tags takes all words that follow it. Put the value first ' +
    '(cashe set KEY VALUE --tags A B) or use --tag for each tag';
  throw new CommandError(exitCodes.usage, message);
}

export interface TtlFlag {
  readonly ttl: number | 'none' | undefined;
}

export function ttlOption(description: string): Option {
  return new Option('--ttl <MS>', description).argParser((word) =>
    word.toLowerCase() === 'none' ? 'none' : durationWord(word, 1, Number.MAX_SAFE_INTEGER),
  );
}

export function ttlMsOf({ ttl }: TtlFlag): number | null | undefined {
  return ttl === 'none' ? null : ttl;
}

export async function printValue(value: Uint8Array, io: Io): Promise<void> {
  await io.write(io.stdoutIsTerminal ? `${terminalText(value)}\n` : value);
}

function revisionOption(description: string, minimum = 1): Option {
  return new Option('--if-revision <N>', description).argParser((word) =>
    integerWord(word, minimum, Number.MAX_SAFE_INTEGER),
  );
}

function notApplied(revision: number, io: Io): number {
  const there = revision === 0 ? 'the key does not exist' : `the key is at revision ${revision}`;
  io.printError(`cashe: nothing was written: ${there}`);
  return exitCodes.negative;
}

function notRemoved(key: string, io: Io): number {
  io.printError(`cashe: nothing was removed: ${JSON.stringify(key)} is not at that revision`);
  return exitCodes.negative;
}

export function notFound(key: string, io: Io): number {
  io.printError(`cashe: no key ${JSON.stringify(key)}`);
  return exitCodes.negative;
}

export async function withKv(
  open: OpenKv,
  options: CallOptions,
  run: (kv: KvApi) => Promise<number>,
): Promise<number> {
  const kv = await open(options);
  try {
    return await run(kv);
  } finally {
    await kv.close();
  }
}

const readers: ReadonlyMap<string, string> = new Map([
  ['hash', 'HGETALL KEY'],
  ['list', 'LRANGE KEY 0 -1'],
  ['set', 'SMEMBERS KEY'],
  ['zset', 'ZRANGE KEY 0 -1 WITHSCORES'],
  ['stream', 'XRANGE KEY - +'],
]);

/** Rethrows the error, for a collection with its type and the command that reads it. */
async function explainWrongType(error: unknown, kv: KvApi, key: string): Promise<never> {
  if (!(error instanceof CommandError)) throw error;
  if (!error.message.startsWith('INVALID_ARGUMENT: WRONGTYPE ')) throw error;
  const type = await kv.call((cashe, left) => cashe.commands.execute(['TYPE', key], left));
  const reader = readers.get(String(type));
  if (reader === undefined) throw error;
  const message = `WRONGTYPE the key holds a ${type}; read it with cashe exec ${reader}`;
  throw new CommandError(error.exitCode, `INVALID_ARGUMENT: ${message}`);
}
