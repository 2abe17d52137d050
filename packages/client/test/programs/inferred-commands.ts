// Compiled, but never run, by the type test. These uses see only a method's last overload,
// which must serve the positional form of 0.3.0 and the object form of 0.4.0.
import type { Commands } from '@cashe/client';
import { expect, jest } from '@jest/globals';

declare const commands: Commands;
declare function traced<A extends unknown[], R>(run: (...args: A) => R): (...args: A) => R;

const prefixed = (...[key, ...rest]: Parameters<Commands['set']>) =>
  commands.set(`app:${key}`, ...rest);
void prefixed('k', 'v', 'PX', 500, 'NX');
void prefixed('k', 'v', { px: 500, nx: true });
// @ts-expect-error: The option is unknown.
void prefixed('k', 'v', { ttl: 500 });

export async function setOnce(options: Parameters<Commands['set']>[2]): Promise<string | null> {
  return commands.set('k', String(options.ex), { ...options, get: false });
}

export async function firstPage(options: Parameters<Commands['scan']>[1]): Promise<string[]> {
  return (await commands.scan(0, { ...options, count: 10 })).keys;
}

export async function read(): Promise<unknown[]> {
  const [cursor] = await traced(commands.scan)(0, 'MATCH', 'user:*');
  const { keys } = await traced(commands.scan)(0, { match: 'user:*' });
  const entries = await traced(commands.xrange)('s', '-', '+', {});
  return [cursor, keys, entries.map((entry) => entry.id)];
}

void commands.hset.bind(commands, 'k')('name', 'Ada');
void commands.hset.bind(commands, 'k')({ name: 'Ada' });

const pop = jest.spyOn(commands, 'brpop');
pop.mockResolvedValueOnce(['mail', 'hello']).mockResolvedValue({ key: 'mail', element: 'hello' });
pop.mockImplementation(async (_keys, _timeout, options) => options?.signal?.reason);
expect(pop).toHaveBeenCalledWith('mail', 'sms', 0);
expect(pop).toHaveBeenCalledWith(['mail', 'sms'], 0);

export const fake: Pick<Commands, 'del' | 'rpop' | 'set' | 'zrange'> = {
  del: async (...keys: string[]) => keys.length,
  rpop: async (key, count) => (count === undefined ? String(key) : []),
  set: jest.fn<Commands['set']>(),
  zrange: async () => ['ada'],
};
// @ts-expect-error: DEL returns a number in both forms.
export const wrong: Pick<Commands, 'del'> = { del: async () => 'OK' };

// @ts-expect-error: A call cannot mix the forms.
void commands.set('k', 'v', { ex: 1 }, 'NX');
// @ts-expect-error: A date is not an argument.
void commands.sadd('k', 'a', new Date());
