// Compiled, but never run, by command-types.test.ts.
import type { Cashe, Subscription } from '@cashe/client';

declare const cashe: Cashe;
declare const binary: Cashe<'bytes'>;
declare const signal: AbortSignal;

cashe.subscribe('a') satisfies Subscription<string>;
cashe.subscribe(['a', Uint8Array.of(1)], { patterns: 'b*', signal }) satisfies Subscription<string>;
cashe.subscribe('a', { as: 'bytes' }) satisfies Subscription<Uint8Array>;
cashe.subscribe({ shardChannels: ['a'], as: 'bytes' }) satisfies Subscription<Uint8Array>;
binary.subscribe({ patterns: ['a*'] }) satisfies Subscription<Uint8Array>;
binary.subscribe({ channels: 'a', as: 'string' }) satisfies Subscription<string>;

export async function consume(): Promise<void> {
  await using subscription = cashe.subscribe('a');
  await subscription.ready;
  for await (const event of subscription) {
    // @ts-expect-error: a gap has no message, so the kind must be checked first.
    event.message;
    if (event.kind === 'gap') event.reason satisfies 'interrupted' | 'overflow';
    else [event.channel, event.message] satisfies string[];
  }
  await subscription.close();
}

// @ts-expect-error: messages are strings by default.
cashe.subscribe('a') satisfies Subscription<Uint8Array>;
// @ts-expect-error: there is nothing to subscribe to.
cashe.subscribe({ signal });
// @ts-expect-error: the option is called patterns.
cashe.subscribe({ channels: ['a'], pattern: 'a*' });
// @ts-expect-error: a channel is not a number.
cashe.subscribe([1]);
// @ts-expect-error: several channels go in an array.
cashe.subscribe('a', 'b');
// @ts-expect-error: a subscription takes no listener.
cashe.subscribe('a', (message: string) => message);
// @ts-expect-error: there is no such format.
cashe.subscribe('a', { as: 'json' });
