// A program that uses the whole API of the client and of this package. The packaging test compiles
// it against the packed packages, as ESM and as CommonJS.
import {
  bytesCodec,
  type Cashe,
  CasheError,
  connect,
  type DeleteResult,
  type Entry,
  jsonCodec,
  type Leadership,
  type Lock,
  messagePackCodec,
  type Namespace,
  type StandardSchema,
  textCodec,
  type WatchEvent,
} from '@cashe/client';
import { TestCluster } from '@cashe/testing';

interface User {
  readonly name: string;
  readonly since: Date;
}

declare const schema: StandardSchema<{ readonly name: string; readonly since: string }, User>;

export async function verbs(cashe: Cashe, bytes: Cashe<'bytes'>): Promise<readonly string[]> {
  const { revision, applied } = await cashe.set('k', 'v', { ttlMs: 60_000, ifAbsent: true });
  const text: string | undefined = await cashe.get('k');
  const raw: Uint8Array | undefined = await cashe.get('k', { as: 'bytes', failOpen: true });
  const own: Uint8Array | undefined = await bytes.get('k', { consistency: 'stale' });
  const entry: Entry<string> | undefined = await cashe.getEntry('k');
  const touched: boolean = await cashe.touch('k', { ttlMs: null });
  const kept: string | undefined = await cashe.getAndTouch('k', { ttlMs: 1 });
  const left: number | null | undefined = await cashe.ttl('k');
  const { count } = await cashe.increment('n', 1, { max: 10 });
  const exact: bigint = (await cashe.increment('n', 1n, { max: 10n })).count;
  const all: number = await cashe.count({ prefix: 'k' });
  const many: readonly (string | undefined)[] = await cashe.getMany(['a', 'b']);
  const written = await cashe.setMany(new Map([['a', '1']]));
  const gone: readonly boolean[] = await cashe.deleteMany(['a']);
  const loaded: string = await cashe.getOrSet('k', async () => 'v', {
    ttlMs: 60_000,
    lock: 'cluster',
    staleWhileRevalidateMs: 1_000,
    staleIfErrorMs: 1_000,
  });
  const maybe: string | undefined = await cashe.getOrSet('k', () => undefined);
  const keys: string[] = [];
  for await (const { key, value } of cashe.scan({ prefix: 'k' })) keys.push(key, value);
  const seen = [
    revision,
    applied,
    raw,
    own,
    entry?.ttlMs,
    touched,
    left,
    count,
    exact,
    all,
    written,
    gone,
  ];
  return [...keys, ...many, text, kept, loaded, maybe, String(seen)].map(String);
}

export async function together(cashe: Cashe): Promise<readonly (string | undefined)[]> {
  const done = await cashe.transaction({
    if: [{ key: '{t}state', exists: false }],
    then: [{ set: '{t}state', value: 'mine', tags: ['t'] }, { increment: '{t}runs' }],
    else: [{ get: '{t}state' }],
  });
  if (!done.succeeded) return done.results;
  const [{ revision }, { count }] = done.results;
  const taken: DeleteResult<string> = await cashe.delete('k', { returnPrevious: true });
  const [first] = await cashe.setMany({ k: 'v' }, { returnPrevious: true, ifPresent: true });
  await cashe.invalidateTag('t');
  await cashe.invalidateTags(new Set(['t']));
  await cashe.cached('page', async (id: number) => cashe.dependOn(`t${id}`), { ttlMs: 1 })(1);
  await cashe.cached('own', () => cashe.doNotCache('it is private'))();
  cashe.addSource({ name: 'db', maxLagMs: 1, catchUp: async () => undefined }).remove();
  (await cashe.setLoaded('l', 'v', (await cashe.getForLoad('l')).loadToken)) satisfies boolean;
  await cashe.delete('l');
  (await cashe.commands.hset('h', 'field', 1)) satisfies number | bigint;
  (await cashe.grpc.hashes.length({ key: 'h' })).length satisfies number;
  (await cashe.admin.status()).nodeId satisfies string;
  const removed: number = await cashe.clear({ prefix: 'k', onProgress: (all) => void all });
  const present: boolean = await cashe.has('k', { consistency: 'stale' });
  const leader: string | undefined = await cashe.elected('e');
  const lock: Lock = await cashe.lock('l', { ttlMs: 1_000 });
  const stop = cashe.onStatus(({ kind }) => void kind);
  const { leaders } = cashe.status();
  stop();
  await lock.release();
  await (await cashe.tryLock('l'))?.release();
  (await cashe.register('services/a', 'host:1')).signal satisfies AbortSignal;
  const numbers = [revision, count, removed, leaders.length].map(String);
  return [...numbers, taken.previous?.value, first?.previous?.value, leader, String(present)];
}

export async function spaced(cashe: Cashe): Promise<readonly (User | undefined)[]> {
  const users = cashe.namespace<User>('users');
  const ada = { name: 'Ada', since: new Date(0) };
  const { succeeded } = await users.transaction({ then: [{ set: '{1}', value: ada }] });
  const entry: Entry<User> | undefined = await users.getEntry('{1}');
  const touched: User | undefined = await users.getAndTouch('{1}', { ttlMs: 1 });
  const loaded: User = await users.getOrSet('2', async () => ada, { tags: ['t'] });
  await (await users.register('3', ada)).release();
  (await users.live()).get('2') satisfies User | undefined;
  const near = cashe.namespace<User>('near', { near: true, ttlMsOf: ({ name }) => name.length });
  const loadUsers = async (ids: string[]) => new Map(ids.map((id) => [id, ada]));
  (await cashe.scope(() => near.getOrSetMany(['2'], loadUsers))) satisfies (User | undefined)[];
  near.stats().localHits satisfies number;
  const { previous } = await users.delete('2', { returnPrevious: true });
  const { applied } = await cashe.namespace<number>('calls').increment('1', 1, { max: 9 });
  const isThere = (await users.has('2')) || (await users.touch('2', { ttlMs: null }));
  const counts = [await users.count(), await users.ttl('2'), await users.clear()];
  await users.setMany({ 3: ada });
  await users.deleteMany(['3']);
  await users.invalidateTag('t');
  await users.invalidateTags(['t']);
  for await (const id of users.keys({ prefix: 'a' })) counts.push(id.length);
  for await (const event of users.watch({ key: '1' }))
    if (event.kind === 'set') return [event.value];
  return succeeded && applied && isThere ? [entry?.value, touched, loaded, previous?.value] : [];
}

export async function typed(cashe: Cashe): Promise<User | undefined> {
  const users = cashe.namespace('users', { schema, ttlMs: 60_000 });
  await users.set('1', { name: 'Ada', since: '1815-12-10' });
  const plain: Namespace<User> = cashe.namespace<User>('plain');
  const packed = cashe.namespace('packed', { codec: messagePackCodec<User>(Object(null)) });
  const texts: Namespace<string> = cashe.namespace('texts', { codec: textCodec });
  const codecs = [bytesCodec, jsonCodec<User>()];
  for await (const [id, { since }] of users.entries()) await texts.set(id, since.toISOString());
  const [first] = await plain.getMany(['1']);
  return first ?? (await packed.get('1')) ?? (codecs.length > 0 ? users.get('1') : undefined);
}

export async function alone(cashe: Cashe, signal: AbortSignal): Promise<number> {
  const token: number = await cashe.withLock('l', (lock: Lock) => lock.token, { signal });
  const lead = async (leadership: Leadership): Promise<number> => leadership.token + token;
  const led: number | undefined = await cashe.elect('e', lead, { candidate: 'a', signal });
  for await (const leader of cashe.followElected('e', { signal })) if (leader === 'a') break;
  return led ?? 0;
}

export async function firstEvent(cashe: Cashe): Promise<WatchEvent<string> | undefined> {
  for await (const event of cashe.watch({ prefix: 'k' })) return event;
  return undefined;
}

export async function firstMessage(cashe: Cashe): Promise<string | undefined> {
  await cashe.publish('c', 'hello');
  for await (const event of cashe.subscribe('c'))
    if (event.kind === 'message') return event.message;
  return undefined;
}

export async function main(): Promise<string> {
  const cluster = new TestCluster({ capacity: 100 });
  await using local = cluster.connect({ failOpen: true });
  await cluster.advance(1_000);
  try {
    const cashe = await connect({ endpoints: ['localhost:3000'], lazy: true, breakAfterMs: 1_000 });
    const bytes = await connect({ endpoints: ['localhost:3000'], lazy: true, values: 'bytes' });
    const all = [await verbs(cashe, bytes), await typed(local), await together(local)];
    await cashe.close();
    return String([...all, await spaced(local)]);
  } catch (error) {
    return error instanceof CasheError ? `${error.code} ${error.outcome} ${error.key}` : 'no';
  }
}
