/**
 * A script engine that takes virtual time. A script is `MS [name]`. It increments each of its keys,
 * blocks its node for that many ms, and returns their number. An argument replaces `MS`.
 */
import type { ScriptEngine } from '@cashe/commands';
import { STEPS_PER_MS } from '@cashe/commands';

export function spinScripts(block: (ms: number) => void): ScriptEngine {
  return {
    load: (source) => source,
    has: () => true,
    flush: () => undefined,
    run: ({ args, digest, keys, isReadOnly }, context) => {
      const options = { protocol: 2, isReadOnly } as const;
      for (const key of keys) context.call([isReadOnly ? 'get' : 'incr', key], options);
      const ms = Number.parseFloat(args[0] ?? digest);
      for (let spent = 0; spent < ms; spent++) {
        context.charge(STEPS_PER_MS);
        block(1);
      }
      return ms;
    },
  };
}
