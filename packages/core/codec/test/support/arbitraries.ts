import {
  asLock,
  type BatchEnvelope,
  COUNT_MAX,
  COUNT_MIN,
  Code,
  Consistency,
  type ControlOp,
  type Count,
  changeableSettings,
  countFrom,
  type EntryPayload,
  encodeClearRange,
  encodeTransaction,
  FORMAT_VERSION,
  keySpanOf,
  type LoggedRejection,
  MovedKeysWriter,
  type Op,
  Outcome,
  ofClear,
  opFor,
  opRule,
  provided,
  type ReadBatch,
  type ReadResponse,
  returningPrevious,
  type SessionCallResponse,
  type SessionRequest,
  type SessionResponse,
  type SettingRule,
  type SettingsChanges,
  settingRules,
  tagged,
  type WriteBatch,
  type WriteResponse,
} from '@cashe/codec';
import * as fc from 'fast-check';
import { policies } from './access.js';

/** Biased towards the boundaries between varint sizes. */
export const uint64: fc.Arbitrary<number> = fc.oneof(
  fc.maxSafeNat(),
  fc.nat(300),
  fc.integer({ min: 0, max: 53 }).map((bits) => 2 ** bits - 1),
  fc.integer({ min: 0, max: 52 }).map((bits) => 2 ** bits),
);
export const uint32: fc.Arbitrary<number> = fc.oneof(
  fc.integer({ min: 0, max: 0xffffffff }),
  fc.nat(300),
);
/** Any code points except surrogates. */
export const text: fc.Arbitrary<string> = fc.oneof(
  fc.string({ unit: 'binary', maxLength: 40 }),
  fc.string({ unit: 'grapheme-ascii', maxLength: 200 }),
);
export const key: fc.Arbitrary<string> = text.filter((value) => value !== '');
export const bytes: fc.Arbitrary<Uint8Array> = fc.oneof(
  fc.uint8Array({ maxLength: 40 }),
  fc.uint8Array({ minLength: 100, maxLength: 400 }),
);
const code: fc.Arbitrary<Code> = fc.constantFrom(...Object.values(Code));
const outcome: fc.Arbitrary<Outcome> = fc.constantFrom(...Object.values(Outcome));
const consistency: fc.Arbitrary<Consistency> = fc.constantFrom(...Object.values(Consistency));

const ifRevision = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
const condition = fc.oneof(
  fc.constant({ ifAbsent: true }),
  fc.constant({ ifPresent: true }),
  fc.record({ ifRevision }),
);

const count = fc.oneof(fc.maxSafeInteger(), fc.integer({ min: -9, max: 9 }));
/** As in the codecs, a bigint is used only where a number would be inexact. */
export const int64: fc.Arbitrary<Count> = fc.bigInt(COUNT_MIN, COUNT_MAX).map(countFrom);
const optional = <T>(one: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> =>
  fc.option(one, { nil: undefined });

const tag = fc.string({ unit: 'binary', minLength: 1, maxLength: 40 });
const keyCondition = fc.oneof(
  fc.record({ exists: fc.boolean() }),
  fc.record({ revision: uint64, version: optional(uint64) }),
  fc.record({ value: bytes }),
);
/** Ops for a transaction; all keys share one hash tag. */
const step: fc.Arbitrary<Op> = fc.oneof(
  fc.constant(opFor.get('{t}read')),
  fc.constant(opFor.delete('{t}gone')),
  fc.tuple(bytes, fc.nat(9)).map(([value, ttlMs]) => opFor.set('{t}set', value, ttlMs)),
  count.map((by) => opFor.increment('{t}count', { by })),
);
const steps = fc.uniqueArray(step, { selector: ({ key: name }) => name });
const transaction = fc
  .tuple(fc.array(keyCondition, { minLength: 1, maxLength: 3 }), steps, steps)
  .map(([specified, ops, elseOps]) => {
    const conditions = specified.map((one) => ({ key: '{t}read', ...one }));
    return opFor.transaction('{t}read', encodeTransaction({ conditions, ops, elseOps }));
  });

const plainWriteOp: fc.Arbitrary<Op> = fc.oneof(
  transaction,
  fc.tuple(key, bytes).map(([name, value]) => opFor.set(name, value)),
  fc
    .tuple(key, bytes, condition)
    .map(([name, value, given]) => provided(opFor.set(name, value, 7), given)),
  fc.tuple(key, ifRevision).map(([name, revision]) => {
    return provided(opFor.delete(name), { ifRevision: revision });
  }),
  fc
    .tuple(key, bytes, fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }))
    .map(([name, value, ttlMs]) => opFor.set(name, value, ttlMs)),
  fc.tuple(key, bytes).map(([name, value]) => opFor.set(name, value, 0, true)),
  fc.tuple(key, bytes).map(([name, value]) => opFor.set(name, value, 0, false, true)),
  fc
    .tuple(key, bytes, fc.uniqueArray(tag, { maxLength: 8 }))
    .map(([name, value, tags]) => tagged(opFor.set(name, value), tags)),
  fc.tuple(key, bytes).map(([name, value]) => asLock(opFor.set(name, value, 10_000))),
  tag.map((name) => opFor.invalidateTag(name)),
  key.map((name) => opFor.delete(name)),
  key.map((name) => ofClear(opFor.delete(name))),
  fc
    .tuple(key, fc.oneof(fc.constant(0), fc.maxSafeNat()))
    .map(([name, ttlMs]) => opFor.touch(name, ttlMs)),
  fc.tuple(key, fc.maxSafeNat()).map(([name, ttlMs]) => opFor.getAndTouch(name, ttlMs)),
  fc
    .tuple(
      key,
      fc.record({ by: optional(count), initial: optional(count), renewTtl: fc.boolean() }),
      optional(fc.oneof(fc.constant(null), fc.integer({ min: 1 }))),
    )
    .map(([name, step, ttlMs]) => opFor.increment(name, step, ttlMs)),
);
export const writeOp: fc.Arbitrary<Op> = fc
  .tuple(plainWriteOp, fc.boolean())
  .map(([op, returnsPayload]) => {
    const { takes } = opRule(op.kind);
    return returnsPayload && takes.includes('returnPrevious') ? returningPrevious(op) : op;
  });
const scanRange = {
  start: text,
  end: text,
  delimiter: text,
  keysOnly: fc.boolean(),
  limit: uint32,
};
const changesQuery = {
  isKey: fc.boolean(),
  start: text,
  end: text,
  previousValues: fc.boolean(),
  after: optional(fc.record({ revision: fc.integer({ min: 1 }), ordinal: uint32 })),
  waitMs: uint32,
  keep: fc.boolean(),
};
export const readOp: fc.Arbitrary<Op> = fc.oneof(
  key.map((name) => opFor.get(name)),
  key.map((name) => opFor.has(name)),
  key.map((name) => opFor.ttl(name)),
  fc
    .tuple(text, bytes, fc.array(uint64, { maxLength: 3 }), uint32)
    .map(([prefix, start, before, limit]) =>
      opFor.clear(prefix, encodeClearRange({ start, before, slots: [7], limit })),
    ),
  fc
    .tuple(text, text, text, uint32)
    .map(([prefix, start, end, limit]) => opFor.count(prefix, { start, end, limit })),
  fc.tuple(text, fc.record(scanRange)).map(([prefix, range]) => opFor.scan(prefix, range)),
  fc.tuple(text, fc.record(changesQuery)).map(([prefix, query]) => opFor.changes(prefix, query)),
);

const kind = <T extends string>(name: T): fc.Arbitrary<T> => fc.constant(name);

const traceparent = fc.string({ unit: 'grapheme-ascii', minLength: 1, maxLength: 55 });

/** Optionally adds a trace context. */
function traced<T extends object>(batch: fc.Arbitrary<T>): fc.Arbitrary<T> {
  return fc.oneof(
    batch,
    fc.tuple(batch, traceparent).map(([one, context]) => ({ ...one, traceparent: context })),
  );
}

export const writeBatch: fc.Arbitrary<WriteBatch> = traced(
  fc.record({
    kind: kind('write'),
    transmission: uint64,
    group: uint32,
    session: uint64,
    sequence: uint64,
    firstOutstanding: uint64,
    remainingMs: uint32,
    ops: bytes,
  }),
);
export const readBatch: fc.Arbitrary<ReadBatch> = traced(
  fc.record({
    kind: kind('read'),
    transmission: uint64,
    group: uint32,
    consistency,
    remainingMs: uint32,
    ops: bytes,
  }),
);
export const openSession = fc.record({
  kind: kind('open'),
  transmission: uint64,
  group: uint32,
  remainingMs: uint32,
});
export const closeSession = fc.record({
  kind: kind('close'),
  transmission: uint64,
  group: uint32,
  session: uint64,
});
const clientHello = fc.record({
  kind: kind('hello'),
  protocolVersions: fc.array(uint32, { maxLength: 200 }),
  clusterId: text,
  clientName: text,
});
export const sessionRequest: fc.Arbitrary<SessionRequest> = fc.oneof(
  clientHello,
  writeBatch,
  readBatch,
  openSession,
  closeSession,
  readBatch.map((batch) => ({ ...batch, clientConfirms: true })),
  fc.record({ kind: kind('terms'), transmission: uint64, groups: fc.array(uint32) }),
);

export const writeResponse: fc.Arbitrary<WriteResponse> = fc.record({
  kind: kind('write'),
  transmission: uint64,
  code,
  outcome,
  message: text,
  firstRevision: uint64,
  exceptions: fc.array(
    fc.record(
      {
        index: uint32,
        code,
        message: text,
        revision: uint64,
        counted: fc.record({ count: fc.oneof(count, int64), ttlMs: optional(uint64) }),
        previous: fc.record({ value: bytes, revision: uint64 }),
      },
      { requiredKeys: ['index', 'code', 'message', 'revision'] },
    ),
    { maxLength: 5 },
  ),
});
export const readResponse: fc.Arbitrary<ReadResponse> = fc.record({
  kind: kind('read'),
  transmission: uint64,
  code,
  message: text,
  revision: uint64,
  ageMs: uint32,
  results: fc.array(
    fc.record({
      found: fc.boolean(),
      value: bytes,
      revision: uint64,
      version: uint64,
      ttlMs: fc.option(uint64, { nil: undefined }),
      code,
      message: text,
    }),
    { maxLength: 5 },
  ),
});
export const sessionCallResponse: fc.Arbitrary<SessionCallResponse> = fc.record({
  kind: kind('session'),
  transmission: uint64,
  code,
  message: text,
  session: uint64,
});
const serverHello = fc.record({
  kind: kind('hello'),
  protocolVersion: uint32,
  clusterId: text,
  nodeId: text,
  nodeUid: text,
  groupCount: uint32,
  batchesMax: uint32,
  bytesMax: uint32,
  limits: fc.record({
    valueBytesMax: uint32,
    keyBytesMax: uint32,
    opBytesMax: uint32,
    batchBytesMax: uint32,
    batchOpsMax: uint32,
    sessionWindow: uint32,
  }),
  settingsHash: uint32,
  slots: fc.array(uint32, { maxLength: 6 }),
});
const groupLeader = fc.record({
  kind: kind('leader'),
  group: uint32,
  term: uint64,
  nodeId: text,
  clientAddress: text,
});
const termReport = fc.record({
  group: uint32,
  replicaId: uint64,
  term: uint64,
  voters: fc.array(uint64),
  votersOutgoing: fc.array(uint64),
});
export const sessionResponse: fc.Arbitrary<SessionResponse> = fc.oneof(
  serverHello,
  writeResponse,
  readResponse,
  sessionCallResponse,
  groupLeader,
  fc
    .tuple(readResponse, termReport)
    .map(([response, unconfirmed]) => ({ ...response, unconfirmed })),
  fc.record({ kind: kind('terms'), transmission: uint64, reports: fc.array(termReport) }),
);

const rejections = (opCount: number): fc.Arbitrary<LoggedRejection[]> =>
  fc
    .uniqueArray(fc.nat(Math.max(0, opCount - 1)), { maxLength: Math.min(opCount, 6) })
    .map((indexes) => indexes.sort((a, b) => a - b))
    .chain((indexes) =>
      fc.tuple(...indexes.map((index) => code.map((value) => ({ index, code: value })))),
    );
const envelope: fc.Arbitrary<BatchEnvelope> = fc.nat(1024).chain((opCount) =>
  fc.record({
    session: uint64,
    sequence: uint64,
    firstOutstanding: uint64,
    crc: uint32,
    principal: text,
    opCount: fc.constant(opCount),
    rejections: rejections(opCount),
  }),
);
const addresses = { nodeUid: text, clientAddress: text, raftAddress: text };
const settingsChanges: fc.Arbitrary<SettingsChanges> = fc.record(
  Object.fromEntries(changeableSettings.map((name) => [name, settingOf(settingRules[name])])),
  { requiredKeys: [] },
);
function settingOf(rule: SettingRule): fc.Arbitrary<number | string> {
  if (rule.kind === 'choice') return fc.constantFrom(...rule.choices);
  if (rule.kind === 'text') return fc.constantFrom('', 'a* b, db=1', '*');
  return rule.max > 0xffffffff ? uint64 : uint32;
}
const movedKeys: fc.Arbitrary<Uint8Array> = fc
  .record({ gone: fc.array(key), keys: fc.array(fc.tuple(key, bytes, fc.nat(9))), nowMs: uint64 })
  .map(({ gone, keys, nowMs }) => {
    const writer = new MovedKeysWriter(16);
    const placeOf = (name: string): { bytes: Uint8Array; keyStart: number; keyEnd: number } => {
      const encoded = new TextEncoder().encode(name);
      return { bytes: encoded, keyStart: 0, keyEnd: encoded.length };
    };
    for (const name of gone) writer.gone(placeOf(name));
    for (const [name, value, ttlMs] of keys) {
      const { bytes: start, keyEnd } = placeOf(name);
      const place = { keyStart: 0, keyEnd, valueStart: keyEnd, valueEnd: keyEnd + value.length };
      const expireAtMs = ttlMs === 0 ? 0 : 1 + Math.floor(nowMs / 2);
      const whole = new Uint8Array([...start, ...value]);
      const written = { revision: 7, version: 2, tags: [name], type: 0, deleted: [] };
      writer.key({ bytes: whole, ...place, ...written, ttlMs, expireAtMs });
    }
    return writer.finish(nowMs);
  });
const control: fc.Arbitrary<ControlOp> = fc.oneof(
  fc.record({ kind: kind('openSession'), owner: text }),
  fc.record({ kind: kind('closeSession'), session: uint64, principal: text }),
  fc.record({
    kind: kind('addNode'),
    nodeId: text,
    ...addresses,
    formatVersionMax: uint32,
    zone: text,
  }),
  fc.record({
    kind: kind('updateNode'),
    ...addresses,
    formatVersionMax: uint32,
    leaving: fc.boolean(),
    zone: optional(text),
    cordoned: optional(fc.boolean()),
  }),
  fc.record({ kind: kind('removeNode'), nodeUid: text }),
  fc.record({ kind: kind('barNode'), nodeId: text, barred: fc.boolean() }),
  fc.record({ kind: kind('placeReplica'), group: uint32, nodeUid: text, leaves: uint64 }),
  fc.record({ kind: kind('dropReplica'), group: uint32, replicaId: uint64 }),
  fc.record({
    kind: kind('splitGroup'),
    group: uint32,
    into: uint32,
    nodeUids: fc.array(text, { maxLength: 3 }),
  }),
  fc.record({
    kind: kind('splitGroup'),
    group: uint32,
    into: uint32,
    nodeUids: fc.array(text, { maxLength: 3 }),
    isAutomatic: fc.constant(true),
  }),
  fc.record({ kind: kind('endSplit'), group: uint32 }),
  fc.record({ kind: kind('returnSlots'), cancelId: uint64, revision: uint64 }),
  fc.record({
    kind: kind('moveSlots'),
    group: uint32,
    first: fc.nat(512),
    step: fc.constantFrom('take', 'open', 'drop', 'give', 'keep', 'gone', 'clean'),
    end: fc.integer({ min: 512, max: 1024 }),
    attempt: uint64,
    portions: uint64,
    revision: uint64,
  }),
  fc.record({ kind: kind('setBudget'), slots: uint32, partner: uint32, pool: uint32 }),
  fc.record({ kind: kind('markLeases'), isMarked: fc.boolean() }),
  fc.record({ kind: kind('moveKeys'), attempt: uint64, portion: uint64, keys: movedKeys }),
  fc.record({ kind: kind('setAccess'), policy: policies, expectedRevision: uint64 }),
  fc.record({ kind: kind('changeSettings'), changes: settingsChanges, revision: uint64 }),
);
export const entryPayload: fc.Arbitrary<EntryPayload> = fc
  .tuple(
    fc.array(fc.tuple(envelope, bytes), { maxLength: 4 }),
    fc.record({
      clusterTimeMs: uint64,
      restartLeases: fc.boolean(),
      recencyHints: fc.array(key.map(keySpanOf), { maxLength: 5 }),
      digest: fc.option(fc.record({ index: uint64, high: uint32, low: uint32 }), {
        nil: undefined,
      }),
    }),
    control,
    fc.boolean(),
  )
  .map(([batches, header, oneControl, isControl]) => ({
    header: {
      formatVersion: FORMAT_VERSION,
      ...header,
      envelopes: isControl ? [] : batches.map(([one]) => one),
      control: isControl ? oneControl : undefined,
    },
    batches: isControl ? [] : batches.map(([, ops]) => ops),
  }));

/** Corrupts valid bytes by truncating, replacing, inserting or removing. */
export const damage: fc.Arbitrary<(good: Uint8Array) => Uint8Array> = fc
  .array(
    fc.record({
      place: fc.nat(1_000_000),
      byte: fc.nat(255),
      way: fc.constantFrom('cut', 'replace', 'insert', 'remove'),
    }),
    { minLength: 1, maxLength: 3 },
  )
  .map((steps) => (good) => {
    const damaged = Array.from(good);
    for (const { place, byte, way } of steps) {
      const at = place % (damaged.length + 1);
      if (way === 'cut') damaged.splice(at);
      else if (way === 'insert') damaged.splice(at, 0, byte);
      else if (way === 'remove') damaged.splice(at, 1);
      else if (at < damaged.length) damaged[at] = byte;
    }
    return Uint8Array.from(damaged);
  });
