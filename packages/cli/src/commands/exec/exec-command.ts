/** Flags and help of `cashe exec`. */
import { DATABASE_COUNT } from '@cashe/codec';
import { type Command, Option } from 'commander';
import {
  type CallOptions,
  callOptions,
  callTimeoutMs,
  integerWord,
  withCallOptions,
} from '../../connection/call-options.js';
import { namesInCommand, type SubscribeActions } from '../subscribe/subscribe-command.js';

export interface ExecActions {
  exec(words: readonly string[], options: CallOptions & ExecFlags): Promise<number>;
}

export interface ExecFlags {
  readonly database: number;
  readonly transaction: boolean;
  readonly stdin: boolean;
  readonly json: boolean;
}

const examples = `
Put -- before the command if an argument starts with a dash and is not a number:
  cashe exec HSET user:1 name Ada
  cashe exec -- ZRANGEBYSCORE scores -inf 10
  cashe exec --transaction INCR hits ';' EXPIRE hits 60
  cashe exec --stdin HSET user:1 photo < photo.jpg`;

export function addExecCommand(
  program: Command,
  actions: ExecActions & SubscribeActions,
  finish: (run: Promise<number>) => Promise<void>,
): void {
  withCallOptions(program.command('exec'), callTimeoutMs)
    .description(
      'run a Redis command and print its reply; exit code 1 for a null reply, 5 for an error reply',
    )
    .argument('<command...>', 'the name and the arguments')
    .addOption(
      new Option('--database <NUMBER>', 'the database; 0 holds the keys of the other commands')
        .argParser((word) => integerWord(word, 0, DATABASE_COUNT - 1))
        .default(0),
    )
    .option('--transaction', 'run several commands atomically; an argument ; separates them', false)
    .option('--stdin', 'append standard input as the last argument, which may be binary', false)
    .option('--json', 'print the reply as JSON, in the form of the REST API', false)
    .addHelpText('after', examples)
    .action((words: string[], options: CallOptions & ExecFlags) => {
      const names = options.transaction || options.stdin ? undefined : namesInCommand(words);
      const flags = callOptions(options);
      return finish(names ? actions.subscribe(names, flags) : actions.exec(words, flags));
    });
}
