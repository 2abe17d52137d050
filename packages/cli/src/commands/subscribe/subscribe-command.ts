/** Flags and help of `cashe subscribe`. */
import { type Command, Option } from 'commander';
import {
  type CallOptions,
  callOptions,
  callTimeoutMs,
  integerWord,
  withCallOptions,
} from '../../connection/call-options.js';

export interface SubscribeActions {
  subscribe(names: SubscribedNames, options: CallOptions & SubscribeFlags): Promise<number>;
}

export interface SubscribedNames {
  readonly channels?: readonly string[];
  readonly patterns?: readonly string[];
  readonly shardChannels?: readonly string[];
}

export interface SubscribeFlags {
  readonly limit?: number | undefined;
  readonly json: boolean;
}

interface NameFlags {
  readonly pattern?: readonly string[];
  readonly shardChannel?: readonly string[];
}

const examples = `
  cashe subscribe orders --pattern 'news.*'
  cashe exec PUBLISH orders hello`;

export function addSubscribeCommand(
  program: Command,
  actions: SubscribeActions,
  finish: (run: Promise<number>) => Promise<void>,
): void {
  const repeated = (word: string, earlier: string[] = []): string[] => [...earlier, word];
  withCallOptions(program.command('subscribe'), callTimeoutMs)
    .description('print the messages that are published to channels, one per line')
    .argument('[channels...]')
    .option('--pattern <GLOB>', 'also the channels that match; may be repeated', repeated)
    .option('--shard-channel <NAME>', 'also a channel of SPUBLISH; may be repeated', repeated)
    .addOption(
      new Option('--limit <N>', 'stop after N messages').argParser((word) =>
        integerWord(word, 1, Number.MAX_SAFE_INTEGER),
      ),
    )
    .option('--json', 'print JSON, in the form of the REST API', false)
    .addHelpText('after', examples)
    .action((channels: string[], options: CallOptions & SubscribeFlags & NameFlags) => {
      const { pattern: patterns = [], shardChannel: shardChannels = [] } = options;
      return finish(actions.subscribe({ channels, patterns, shardChannels }, callOptions(options)));
    });
}

/** The names in a Redis command that subscribes, or undefined for any other command. */
export function namesInCommand(words: readonly string[]): SubscribedNames | undefined {
  const [name = '', ...names] = words;
  switch (name.toLowerCase()) {
    case 'subscribe':
      return { channels: names };
    case 'psubscribe':
      return { patterns: names };
    case 'ssubscribe':
      return { shardChannels: names };
    default:
      return undefined;
  }
}
