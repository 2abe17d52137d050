/** PUBSUB for scripts. Unlike a connection, a script cannot wait for other nodes' subscriptions. */
import { type CommandArgs, errorReply, type Reply } from '@cashe/codec';
import { globMatches, type ScriptContext, wrongArity } from '@cashe/commands';
import type { PubSub } from './pubsub.js';
import { subscriberCount } from './topics.js';

export function inspectFromScript(
  pubsub: Pick<PubSub, 'topicsOf'>,
  args: CommandArgs,
  context: ScriptContext,
): Reply {
  const [, subcommand = '', ...rest] = args;
  const name = subcommand.toLowerCase();
  const topics = pubsub.topicsOf(name.startsWith('shard') ? 'shard' : 'channel');
  const charge = (steps: number): void => context.charge(steps);
  if (name === 'numpat') {
    return rest.length > 0 ? arityError(name) : pubsub.topicsOf('pattern').size;
  }
  if (name === 'channels' || name === 'shardchannels') {
    if (rest.length > 1) return arityError(name);
    charge(2 * topics.size);
    const readable = [...topics.keys()].filter((channel) => context.mayRead(channel));
    return readable.filter((channel) => globMatches(rest[0] ?? '*', channel, charge));
  }
  if (name !== 'numsub' && name !== 'shardnumsub') {
    return errorReply('ERR Unknown Redis command called from script');
  }
  if (!rest.every((channel) => context.mayRead(channel))) {
    return errorReply('NOPERM PUBSUB needs read on the channels that it counts');
  }
  return rest.flatMap((channel) => {
    const topic = topics.get(channel);
    return [channel, topic === undefined ? 0 : subscriberCount(topic)];
  });
}

function arityError(subcommand: string): Reply {
  return errorReply(wrongArity(`pubsub|${subcommand}`));
}
