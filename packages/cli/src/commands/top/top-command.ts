/** Flags and help of `cashe top`. */
import { type Command, Option } from 'commander';
import {
  type CallOptions,
  callOptions,
  callTimeoutMs,
  withCallOptions,
} from '../../connection/call-options.js';

export const topViews = ['all', 'keys', 'clients', 'prefixes', 'slow'] as const;
export type TopView = (typeof topViews)[number];

export interface TopOptions extends CallOptions {
  readonly view?: TopView;
  readonly json: boolean;
  readonly watch: boolean;
}

export interface TopActions {
  top(options: TopOptions): Promise<number>;
}

export function addTopCommand(
  program: Command,
  actions: TopActions,
  finish: (run: Promise<number>) => Promise<void>,
): void {
  withCallOptions(program.command('top'), callTimeoutMs)
    .description(
      'show throughput, nodes, hot keys, clients and prefixes; live on a terminal, where q quits',
    )
    .option('--json', 'print one JSON document; exit code 1 if it lists problems', false)
    .option('--watch', 'with --json or without a terminal, print again every second', false)
    .addOption(new Option('--view <LIST>', 'show only this list').choices(topViews))
    .action((options: TopOptions) => finish(actions.top(callOptions(options))));
}
