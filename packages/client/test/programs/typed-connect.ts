// Compiled, but never run, by command-types.test.ts.
import { type ConnectOptions, connect } from '@cashe/client';
import { connectAdmin } from '@cashe/client/admin';

type Target = string | URL | ConnectOptions;
declare function fake(first?: Target, second?: ConnectOptions): Promise<never>;

export const fakes: [typeof connect, typeof connectAdmin] = [fake, fake];
export const wrapper: typeof connectAdmin = (first, second) => fake(first, second);
export const forward = (...args: Parameters<typeof connect>) => fake(...args);

const tls = { ca: ['old.crt', new Uint8Array()] };
void [connect({ tls }), connect('cashes://node', { tls, values: 'bytes' }), connectAdmin({ tls })];
// @ts-expect-error: only `ca` takes a list.
void connect({ tls: { cert: ['client.crt'] } });
