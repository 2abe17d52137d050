// Compiled, but never run, by command-types.test.ts.
import { type Cashe, type CommandReply, type Commands, richJsonCodec } from '@cashe/client';

interface User {
  name: string;
  visits?: number;
}

declare const user: User;
declare const commands: Commands;
declare const isWanted: boolean;
declare const dynamic: string[][];

type Same<A, B> =
  (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
declare function reply<T>(call: Promise<T>): { is<Expected>(same: Same<T, Expected>): void };
type Scored = { member: string; score: number };

reply(commands.set('k', 'v', { ex: 10, nx: true })).is<string | null>(true);
reply(commands.set('k', 'v', 'EX', 10)).is<string | null>(true);
reply(commands.lpop('k')).is<string | null>(true);
reply(commands.lpop('k', 2)).is<string[] | null>(true);
reply(commands.with({ as: 'bytes' }).lpop('k', { count: 2 })).is<Uint8Array[] | null>(true);
reply(commands.hset('k', { name: 'Ada', visits: 1 })).is<number>(true);
reply(commands.mset(new Map([['k', 1]]))).is<string>(true);
reply(commands.hset('k', user)).is<number>(true);
reply(commands.xadd('k', '*', user)).is<string>(true);
reply(commands.xadd('k', '*', user, { noMkStream: true })).is<string | null>(true);
// GEOSEARCH needs an area, so no overload offers the key alone.
reply(commands.geosearch('k')).is<string[] | CommandReply[][]>(true);
reply(commands.del(['a', 'b'])).is<number>(true);
reply(commands.zadd('k', 1, 'ada')).is<number>(true);
reply(commands.zrange('k', 0, -1)).is<string[]>(true);
reply(commands.zrange('k', 0, -1, { withScores: true })).is<Scored[]>(true);
reply(commands.zrange('k', 0, -1, { withScores: isWanted })).is<string[] | Scored[]>(true);
reply(commands.blpop(['k'], 0)).is<{ key: string; element: string } | null>(true);
reply(commands.xrange('k', '-', '+', { count: 1 })).is<
  { id: string; fields: Record<string, string> }[]
>(true);
reply(
  commands.transaction([
    ['INCR', 'n'],
    ['get', 'k'],
    ['NEWER', 'k'],
  ]),
).is<[number | bigint, string | null, CommandReply]>(true);
reply(commands.transaction(dynamic)).is<CommandReply[]>(true);
reply(commands.transaction((tx) => [tx.llen('k'), tx.zpopmin('k', {})])).is<
  [number, Scored | null]
>(true);
reply(commands.transaction((tx) => [tx.llen('k')], { watched: [] })).is<[number] | null>(true);
reply(commands.transaction((tx) => [tx.get('k')], { as: 'bytes' })).is<[Uint8Array | null]>(true);
reply(commands.hgetall('k')).is<Record<string, string>>(true);
reply(commands.hgetall<User>('k')).is<{ name: string; visits?: string }>(true);
reply(commands.hgetall<{ role: 'admin' | 'guest' }>('k')).is<{ role: 'admin' | 'guest' }>(true);
reply(commands.transaction((tx) => [tx.hgetall<{ a: string }>('k')])).is<[{ a: string }]>(true);
reply(commands.defineScript('return 1')()).is<CommandReply>(true);
reply(commands.defineScript<[number, string]>('…')(['k'], [1])).is<[number, string]>(true);

// @ts-expect-error: The check itself can fail.
reply(commands.lpop('k')).is<string>(true);
// @ts-expect-error: The option is unknown.
void commands.set('k', 'v', { ttl: 10 });
// @ts-expect-error: The options exclude each other.
void commands.set('k', 'v', { ex: 1, px: 1 });
// @ts-expect-error: A flag is a boolean.
void commands.set('k', 'v', { nx: 1 });
// @ts-expect-error: One of maxLen and minId is required.
void commands.xtrim('k', { limit: 1 });
// @ts-expect-error: A value cannot be an object.
void commands.hset('k', { address: { city: 'London' } });
// @ts-expect-error: an array must hold pairs
void commands.hset('k', ['name', 'Ada']);
// @ts-expect-error: the field has no value
void commands.hset('k', 'name');
// @ts-expect-error: the promise is not awaited
void commands.hset('k', Promise.resolve(user));
// @ts-expect-error: A member needs a score.
void commands.zadd('k', [{ member: 'ada' }]);
// @ts-expect-error: A transaction takes queued commands, not running ones.
void commands.transaction(() => [commands.get('k')]);

declare const cashe: Cashe;
const events = cashe.namespace<{ at: Date }>('events', { codec: richJsonCodec() });
reply(events.get('k')).is<{ at: Date } | undefined>(true);
