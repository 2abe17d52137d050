/** `cashe ttl`, `touch` and `get-and-touch`. */
import type { Command } from 'commander';
import {
  type CallOptions,
  callOptions,
  callTimeoutMs,
  withCallOptions,
} from '../../connection/call-options.js';
import type { Io } from '../../io/io.js';
import { exitCodes } from '../../program/exit-codes.js';
import {
  notFound,
  type OpenKv,
  printValue,
  stale,
  type TtlFlag,
  ttlMsOf,
  ttlOption,
  withKv,
} from './kv-commands.js';

export type TtlActions = ReturnType<typeof ttlActions>;

interface TtlFlags {
  readonly stale: boolean;
}

interface TouchFlags {
  /** null: the key does not expire. */
  readonly ttlMs: number | null;
}

export function ttlActions(open: OpenKv, io: Io) {
  return {
    ttl: (key: string, options: CallOptions & TtlFlags): Promise<number> =>
      withKv(open, options, async (kv) => {
        const consistency = options.stale ? 'stale' : 'linearizable';
        const leftMs = await kv.call((cashe, left) => cashe.ttl(key, { ...left, consistency }));
        if (leftMs === undefined) return notFound(key, io);
        await io.write(`${leftMs ?? 'none'}\n`);
        return exitCodes.ok;
      }),
    touch: (key: string, options: CallOptions & TouchFlags): Promise<number> =>
      withKv(open, options, async (kv) => {
        const { ttlMs } = options;
        const found = await kv.call((cashe, left) => cashe.touch(key, { ...left, ttlMs }));
        return found ? exitCodes.ok : notFound(key, io);
      }),
    getAndTouch: (key: string, options: CallOptions & TouchFlags): Promise<number> =>
      withKv(open, options, async (kv) => {
        const { ttlMs } = options;
        const value = await kv.call((cashe, left) => cashe.getAndTouch(key, { ...left, ttlMs }));
        if (value === undefined) return notFound(key, io);
        await printValue(value, io);
        return exitCodes.ok;
      }),
  };
}

export function addTtlCommands(
  program: Command,
  actions: TtlActions,
  finish: (run: Promise<number>) => Promise<void>,
): void {
  type Call = CallOptions;
  withCallOptions(program.command('ttl'), callTimeoutMs)
    .description('print the remaining TTL of a key in ms, or "none" if it does not expire')
    .argument('<key>')
    .option('--stale', stale, false)
    .action((key: string, options: Call & TtlFlags) =>
      finish(actions.ttl(key, callOptions(options))),
    );
  withCallOptions(program.command('touch'), callTimeoutMs)
    .description('set or remove the TTL of a key; exit code 1 if the key does not exist')
    .argument('<key>')
    .addOption(
      ttlOption('new TTL in ms or as in 60s, or "none" for no expiry').makeOptionMandatory(),
    )
    .action((key: string, options: Call & TtlFlag) =>
      finish(actions.touch(key, { ...callOptions(options), ttlMs: ttlMsOf(options) ?? null })),
    );
  withCallOptions(program.command('get-and-touch'), callTimeoutMs)
    .description('print the value of a key, and set or remove its TTL')
    .argument('<key>')
    .addOption(
      ttlOption('new TTL in ms or as in 60s, or "none" for no expiry').makeOptionMandatory(),
    )
    .action((key: string, options: Call & TtlFlag) =>
      finish(
        actions.getAndTouch(key, { ...callOptions(options), ttlMs: ttlMsOf(options) ?? null }),
      ),
    );
}
