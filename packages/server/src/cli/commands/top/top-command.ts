/** Flags and help of `cashe top`. */
import type { Command } from 'commander';
import {
  type CallOptions,
  callOptions,
  callTimeoutMs,
  withCallOptions,
} from '../../connection/call-options.js';

export interface TopOptions extends CallOptions {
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
    .description('show throughput, nodes and the hottest keys; live on a terminal, where q quits')
    .option('--json', 'print one JSON document; exit code 1 if it lists problems', false)
    .option('--watch', 'with --json or without a terminal, print again every second', false)
    .action((options: TopOptions) => finish(actions.top(callOptions(options))));
}
