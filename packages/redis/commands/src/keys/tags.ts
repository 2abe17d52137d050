/** SETTAGS, which Redis does not have. It is the only way to tag a collection. */
import { tagsError, textOfBinary } from '@cashe/codec';
import { type Command, ONE_KEY } from '../command.js';
import { CommandError } from '../errors.js';

export const tagCommands: readonly Command[] = [
  {
    name: 'settags',
    group: 'generic',
    summary: "Replaces a key's invalidation tags, and returns 1 if the key exists. Not in Redis.",
    syntax: 'key [tag ...]',
    arity: -2,
    access: 'write',
    keys: ONE_KEY,
    reply: 'integer',
    isBlind: () => true,
    run({ keyspace }, args) {
      const tags = args.slice(2).map((bytes) => {
        const tag = textOfBinary(bytes);
        if (tag === undefined) throw new CommandError('ERR a tag is not UTF-8');
        return tag;
      });
      const error = tagsError(tags);
      if (error !== undefined) throw new CommandError(`ERR ${error}`);
      return keyspace.tag(args[1]!, [...new Set(tags)]) ? 1 : 0;
    },
  },
];
