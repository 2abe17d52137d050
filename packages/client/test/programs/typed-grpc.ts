// Compiled, but never run, by command-types.test.ts.
import type { CasheGrpcError, GrpcClient, SetRequest } from '@cashe/client/grpc';

declare const { kv, hashes, lists, locks, sortedSets, streams }: GrpcClient;
declare const error: CasheGrpcError;
const key = 'k';

// A request has a named type, and takes strings for bytes.
const entries: SetRequest[] = [
  { key, value: 'text', ttlMs: 5 },
  { key, value: new Uint8Array() },
];
await kv.setMany({ entries });
await lists.push({ key, elements: ['a', Buffer.from('b')] as const });

// Results are Buffers, and can be sent again.
const { value } = await kv.get({ key, consistency: 'stale' });
export const text: string = value.toString('base64');
// @ts-expect-error: it is typed, and not a string.
export const wrong: string = value;
await hashes.set({ key, fields: (await hashes.scan({ key })).fields });
for await (const { changes, positions } of kv.watch()) {
  changes[0]?.value.readUInt8();
  kv.watch({ positions });
}

// @ts-expect-error: the request is required.
await kv.set();
// @ts-expect-error: the value is required.
await kv.set({ key, ttlMs: 5 });
// @ts-expect-error: the value is required.
await kv.set({ key, value: undefined });
// @ts-expect-error: a field's value is required.
await hashes.set({ key, fields: [{ name: 'n' }] });
// @ts-expect-error: the delta is required.
await sortedSets.increment({ key, member: 'm' });
// @ts-expect-error: the claim's owner is required.
await locks.acquire({ claim: { key } });
await kv.count();

// Some requests need one of several fields.
await kv.touch({ key, noTtl: true });
await kv.deleteMany({ keys: [] });
await kv.transaction({ conditions: [{ key, exists: false }] });
await sortedSets.removeByScore({ key, max: 0 });
// @ts-expect-error: it needs a TTL.
await kv.touch({ key });
// @ts-expect-error: it needs a TTL.
await kv.getAndTouch({ key, ttlMs: undefined });
// @ts-expect-error: it needs a prefix, or all.
await kv.clear();
// @ts-expect-error: it needs a command.
await kv.execute({});
// @ts-expect-error: it needs a list.
await kv.deleteMany({ keys: undefined });
// @ts-expect-error: it needs a channel.
kv.subscribe();
// @ts-expect-error: the condition tests nothing.
await kv.transaction({ conditions: [{ key }] });
// @ts-expect-error: it needs a bound.
await streams.trim({ key });
// @ts-expect-error: it needs a bound.
await sortedSets.removeByScore({ key });

const { keys: scanned } = await kv.scan();
await kv.setMany({ entries: scanned.map(({ key, value, ttlMs }) => ({ key, value, ttlMs })) });
// @ts-expect-error: a scanned key is not a request.
await kv.setMany({ entries: scanned });
// @ts-expect-error: a scanned key is not a request.
await kv.deleteMany({ entries: scanned });

export const isHeld: boolean = error.reason === 'LOCK_HELD' || error.reason === 'WRONGTYPE';
// @ts-expect-error: there is no such reason.
export const isMisspelled: boolean = error.reason === 'LOCK_HOLD';

// The wire's internals are hidden.
// @ts-expect-error: only the Session stream has slots.
void (await kv.scan()).slots;
// @ts-expect-error: only the Session stream has epochs.
void (await kv.count()).keyEpoch;
// @ts-expect-error: only a clear marks its deletes.
await kv.delete({ key, clearing: true });
await kv.transaction({ ops: [{ kind: { $case: 'set', value: { key, value: '' } } }] });
// @ts-expect-error: a transaction cannot scan.
await kv.transaction({ ops: [{ kind: { $case: 'scan', value: {} } }] });
// @ts-expect-error: an op of a transaction has no condition.
await kv.transaction({ ops: [{ kind: { $case: 'delete', value: { key, ifRevision: 1 } } }] });

for await (const { removed } of kv.clearPages({ all: true })) removed.toFixed();
// @ts-expect-error: this would remove nothing.
await kv.clearPages({ all: true });
