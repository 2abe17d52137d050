/**
 * Tests that frames match the generated code's bytes and that the decoder rejects invalid input.
 */

import { CodecError } from '@cashe/codec';
import { AppendEntriesRequest, AppendEntriesResponse, type GroupMessage } from '@cashe/proto';
import type { Entry } from '@cashe/raft';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { configurationCodec, toGroupConfiguration } from '../../src/rpc/configuration-codec.js';
import {
  decodeFrame,
  encodeHelloFrame,
  frameBytesOf,
  encodeFrame as framePieces,
  type GroupedMessage,
  type StreamMessage,
} from '../../src/rpc/raft-codec.js';
import { settingEntry } from '../support/entries.js';

const encodeFrame = (messages) => Buffer.concat(framePieces(messages));
const anyIndex = fc.oneof(
  fc.constantFrom(0, 1, 127, 128, 16_383, 16_384, 2 ** 28 - 1, 2 ** 28, 2 ** 32, 2 ** 53 - 5000),
  fc.integer({ min: 0, max: 2 ** 53 - 5000 }),
);
const anyId = anyIndex.filter((value) => value > 0);
const configuration = { voters: [1, 2], votersOutgoing: [], learners: [3], replicaIdMax: 3 };
const anyContent: fc.Arbitrary<Pick<Entry, 'kind' | 'data'>> = fc.oneof(
  fc.constant({ kind: 'noop' as const, data: new Uint8Array(0) }),
  fc.constant({ kind: 'configuration' as const, data: configurationCodec.encode(configuration) }),
  // Include sizes around the point where the length varint grows by one byte.
  fc.oneof(fc.nat(40), fc.integer({ min: 16_200, max: 16_400 })).map((valueBytes) => {
    return { kind: 'normal' as const, data: settingEntry(valueBytes) };
  }),
);
const anyEntry = fc.tuple(anyId, anyContent).map(([term, content]) => ({ term, ...content }));
const anyHead = { from: anyId, to: anyId, term: anyIndex };
const anyDigest = fc.record({
  index: anyIndex,
  high: fc.integer({ min: 0, max: 0xffffffff }),
  low: fc.integer({ min: 0, max: 0xffffffff }),
});
const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
const anyAppend = fc
  .record({
    kind: fc.constant('appendEntriesRequest' as const),
    ...anyHead,
    prevLogIndex: anyIndex,
    prevLogTerm: anyIndex,
    leaderCommit: anyIndex,
    clusterTime: anyIndex,
    entries: fc.array(anyEntry, { maxLength: 5 }),
    traced: fc.array(fc.nat(5), { maxLength: 3 }),
  })
  .map(({ traced, ...message }) => {
    const entries = message.entries.map((entry, place) => ({
      ...entry,
      index: message.prevLogIndex + 1 + place,
    }));
    const traces = traced.flatMap((place) => {
      const index = entries[place]?.index;
      return index === undefined ? [] : [{ index, traceparent }];
    });
    return traces.length === 0 ? { ...message, entries } : { ...message, entries, traces };
  });
const anyMessage: fc.Arbitrary<StreamMessage> = fc.oneof(
  anyAppend,
  fc.record({
    kind: fc.constant('appendEntriesResponse' as const),
    ...anyHead,
    success: fc.boolean(),
    matchIndex: anyIndex,
    prevLogIndex: anyIndex,
    hintIndex: anyIndex,
    hintTerm: anyIndex,
    rolledBack: fc.constantFrom(true, undefined),
    appliedIndex: fc.option(anyIndex, { nil: undefined }),
  }),
  fc.record({
    kind: fc.constant('heartbeatRequest' as const),
    ...anyHead,
    leaderCommit: anyIndex,
    commitIndex: anyIndex,
    readRound: anyIndex,
    clusterTime: anyIndex,
    heldIndexes: fc.option(
      fc.array(fc.record({ replicaId: anyId, index: anyIndex }), { minLength: 1, maxLength: 14 }),
      { nil: undefined },
    ),
    caughtUpIndex: fc.option(anyIndex, { nil: undefined }),
  }),
  fc.record({
    kind: fc.constant('readIndexRequest' as const),
    ...anyHead,
    id: anyIndex,
    logTimeMs: anyIndex,
    recencyHints: fc.array(fc.uint8Array().map((key) => Buffer.from(key).toString('latin1'))),
    confirmsTerm: fc.constantFrom(true, undefined),
  }),
  fc.record({
    kind: fc.constant('readIndexResponse' as const),
    ...anyHead,
    id: anyIndex,
    index: anyIndex,
    clusterTimeMs: anyIndex,
    wallMs: anyIndex,
  }),
  fc.record({
    kind: fc.constant('heartbeatResponse' as const),
    ...anyHead,
    readRound: anyIndex,
    appliedIndex: fc.option(anyIndex, { nil: undefined }),
    promisedMs: anyIndex,
    rolledBack: fc.constantFrom(true, undefined),
  }),
  fc.record({ kind: fc.constant('goneNotice' as const), ...anyHead }),
  fc.record({ kind: fc.constant('digestReport' as const), ...anyHead, digest: anyDigest }),
  fc.record({
    kind: fc.constant('digestVerdict' as const),
    ...anyHead,
    digest: anyDigest,
    agreed: fc.boolean(),
  }),
  fc.record({
    kind: fc.constant('groupNotice' as const),
    ...anyHead,
    about: fc.record({
      group: fc.integer({ min: 0, max: 0xffffffff }),
      leaderId: anyId,
      configuration: fc.record({
        voters: fc.uniqueArray(anyId, { minLength: 1, maxLength: 9 }),
        votersOutgoing: fc.constant([]),
        learners: fc.constant([]),
        replicaIdMax: fc.constant(Number.MAX_SAFE_INTEGER),
      }),
      caughtUp: fc.array(anyId, { maxLength: 20 }),
      accessRevision: anyIndex,
      settingsRevision: anyIndex,
      isWithinLimits: fc.boolean(),
      slots: fc.nat(1024),
      isMovingSlots: fc.boolean(),
      budgetSlots: fc.nat(1024),
      usedSlots: fc.nat(2048),
      revision: fc.maxSafeNat(),
      reshard: fc.maxSafeNat(),
      demand: fc.record({
        pinnedSlots: fc.nat(0xffffffff),
        wantedSlots: fc.nat(0xffffffff),
        warmSlots: fc.nat(0xffffffff),
        growthSlots: fc.nat(0xffffffff),
        coldAgeMs: fc.maxSafeNat(),
      }),
    }),
  }),
);
const anyFrame: fc.Arbitrary<GroupedMessage[]> = fc.array(
  fc.record({ group: fc.integer({ min: 0, max: 0xffffffff }), message: anyMessage }),
  { maxLength: 4 },
);

const entryKindNumber = { normal: 1, configuration: 2, noop: 3 } as const;

/** Converts a message to the generated code's type. */
function generated({ group, message }: GroupedMessage): GroupMessage {
  const { from, to, term } = message;
  return { group, from, to, term, kind: generatedKind(message) };
}

function generatedKind(message: StreamMessage): GroupMessage['kind'] {
  switch (message.kind) {
    case 'appendEntriesRequest': {
      const entries = message.entries.map((entry) => ({
        term: entry.term,
        kind: entryKindNumber[entry.kind],
        data: entry.data,
      }));
      const traces = 'traces' in message ? [...message.traces] : [];
      const value = { ...message, clusterTimeMs: message.clusterTime, entries, traces };
      return { $case: 'appendRequest', value };
    }
    case 'appendEntriesResponse':
      return { $case: 'appendResponse', value: message };
    case 'heartbeatRequest':
      return {
        $case: 'heartbeatRequest',
        value: {
          ...message,
          clusterTimeMs: message.clusterTime,
          heldIndexes: message.heldIndexes ?? [],
        },
      };
    case 'heartbeatResponse':
      return { $case: 'heartbeatResponse', value: message };
    case 'readIndexRequest': {
      const recencyHints = message.recencyHints.map((key) => Buffer.from(key, 'latin1'));
      return { $case: 'readIndexRequest', value: { ...message, recencyHints } };
    }
    case 'readIndexResponse':
      return { $case: 'readIndexResponse', value: message };
    case 'goneNotice':
      return { $case: 'goneNotice', value: {} };
    case 'groupNotice': {
      const { leaderId: leader, isWithinLimits: withinLimits, ...about } = message.about;
      const members = toGroupConfiguration(about.configuration);
      const caughtUp = [...about.caughtUp];
      const limits = { withinLimits, movingSlots: about.isMovingSlots };
      const state = { ...about, configuration: members, caughtUp, leader, ...limits };
      return { $case: 'groupNotice', value: { state } };
    }
    case 'digestReport':
      return { $case: 'digestReport', value: message };
    case 'digestVerdict':
      return { $case: 'digestVerdict', value: message };
    case 'pauseNotice':
    case 'pauseResponse':
      throw new Error('pause messages travel in another field of the frame');
  }
}

/** Converts data to text, because Buffers and views do not compare equal to arrays. */
function plain(messages: readonly GroupedMessage[]): unknown {
  return messages.map(({ group, message }) => {
    if (message.kind !== 'appendEntriesRequest') return { group, message };
    const entries = message.entries.map(({ term, index, kind, data }) => {
      return { term, index, kind, data: hex(data) };
    });
    return { group, message: { ...message, entries } };
  });
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}

describe('frames', () => {
  it('are the bytes the generated code writes, in both directions', () => {
    fc.assert(
      fc.property(anyFrame, (messages) => {
        const frame = { hello: undefined, messages: messages.map(generated), pauseMessages: [] };
        const bytes = hex(encodeFrame(messages));
        expect(bytes).toBe(hex(AppendEntriesRequest.encode(frame).finish()));
        expect(bytes).toBe(hex(AppendEntriesResponse.encode(frame).finish()));
      }),
    );
  });

  it('carry pause messages in a field that older releases skip', () => {
    const head = { from: 1, to: 2, term: 0 };
    const [notice, response] = [{ number: 7, ms: 3000 }, { number: 7 }];
    const messages = [
      { group: 0, message: { kind: 'pauseNotice', ...head, ...notice } },
      { group: 0, message: { kind: 'pauseResponse', ...head, ...response } },
    ];
    const frame = encodeFrame(messages);
    expect(decodeFrame(frame).messages).toEqual(messages);
    expect(AppendEntriesRequest.decode(frame)).toMatchObject({
      messages: [],
      pauseMessages: [{ kind: { value: notice } }, { kind: { value: response } }],
    });
  });

  it('round-trip', () => {
    fc.assert(
      fc.property(anyFrame, (messages) => {
        const decoded = decodeFrame(encodeFrame(messages));
        expect(decoded.hello).toBeUndefined();
        expect(plain(decoded.messages)).toEqual(plain(messages));
      }),
    );
  });

  it('are never larger than the queue accounts for', () => {
    fc.assert(
      fc.property(anyMessage, fc.integer({ min: 0, max: 0xffffffff }), (message, group) => {
        const { length } = encodeFrame([{ group, message }]);
        expect(length).toBeLessThanOrEqual(frameBytesOf(message));
      }),
    );
  });

  it('carry a hello as the generated code does', () => {
    const hello = {
      protocolVersions: [1, 2],
      clusterId: 'c',
      nodeId: 'n',
      nodeUid: 'u',
      settingsHash: 9,
      clientAddress: 'a:1',
      raftAddress: 'b:2',
      toNodeId: 't',
      formatVersionMax: 3,
      roomBytes: 2 ** 40,
    };
    const bytes = encodeHelloFrame(hello);
    expect(hex(bytes)).toBe(
      hex(AppendEntriesRequest.encode({ hello, messages: [], pauseMessages: [] }).finish()),
    );
    expect(decodeFrame(bytes).hello).toEqual(hello);
  });

  it('keep a large entry as a view and copy a small entry', () => {
    const entryOf = (valueBytes: number): Uint8Array => decoded(settingEntry(valueBytes));
    expect(entryOf(100_000).byteOffset).toBeGreaterThan(0);
    expect(entryOf(1000).buffer.byteLength).toBe(entryOf(1000).length);
  });

  function decoded(data: Uint8Array): Uint8Array {
    const entries = [{ term: 1, index: 6, kind: 'normal' as const, data }];
    const bytes = encodeFrame([
      {
        group: 0,
        message: {
          kind: 'appendEntriesRequest',
          from: 1,
          to: 2,
          term: 1,
          prevLogIndex: 5,
          prevLogTerm: 1,
          leaderCommit: 0,
          clusterTime: 0,
          entries,
        },
      },
    ]);
    const { message } = decodeFrame(bytes).messages[0]!;
    if (message.kind !== 'appendEntriesRequest') throw new Error(message.kind);
    return message.entries[0]!.data;
  }

  it('may hold fields of a later release', () => {
    const known = encodeFrame([
      { group: 1, message: { kind: 'goneNotice', from: 1, to: 2, term: 3 } },
    ]);
    const unknownFields = Buffer.from([0x2a, 0x02, 0x08, 0x01, 0x20, 0x05]);
    expect(decodeFrame(Buffer.concat([unknownFields, known])).messages).toHaveLength(1);
  });
});

describe('invalid entries', () => {
  const sound = settingEntry(10);
  const newer = Buffer.from(sound);
  newer[newer.indexOf(1, 3)] = 99;
  const read = Buffer.from(sound);
  read[read.indexOf('key') - 4] = 0x1a; // Turn the set into a get by changing its protobuf tag.
  const nobody = { ...configuration, voters: [] };

  it.each<[string, RegExp, Entry['kind'], Uint8Array]>([
    ['bytes that are none', /tag 118/, 'normal', Buffer.from('value')],
    ['nothing', /no header/, 'normal', new Uint8Array(0)],
    ['a newer format', /format 99 is newer/, 'normal', newer],
    ['a batch that is cut off', /truncated|exceeds/, 'normal', sound.subarray(0, -1)],
    ['a read among writes', /op 0/, 'normal', read],
    ['a no-op that holds something', /no-op/, 'noop', sound],
    ['a configuration of other bytes', /configuration/, 'configuration', sound],
    ['no voters', /has no voters/, 'configuration', configurationCodec.encode(nobody)],
    [
      'a member that votes and learns',
      /replica 2 is both a voter and a learner/,
      'configuration',
      configurationCodec.encode({ ...configuration, learners: [2] }),
    ],
  ])('make the whole frame invalid: %s', (_what, reason, kind, data) => {
    const entries = [{ term: 1, index: 6, kind, data }];
    const frame = encodeFrame([
      {
        group: 0,
        message: {
          kind: 'appendEntriesRequest',
          from: 1,
          to: 2,
          term: 1,
          prevLogIndex: 5,
          prevLogTerm: 1,
          leaderCommit: 0,
          clusterTime: 0,
          entries,
        },
      },
    ]);
    expect(() => decodeFrame(frame)).toThrow(reason);
    expect(() => decodeFrame(frame)).toThrow(CodecError);
  });
});

describe('malformed frames', () => {
  /** A GroupMessage with these bytes after group, from, to and term. */
  function withBody(...body: number[]): Buffer {
    const head = [0x08, 1, 0x10, 1, 0x18, 2, 0x20, 3];
    return Buffer.from([0x12, head.length + body.length, ...head, ...body]);
  }
  const above = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01];

  it.each([
    ['a message without kind', withBody()],
    ['an unknown kind', withBody(0x62, 0)],
    ['two kinds', withBody(0x4a, 0, 0x42, 0)],
    ['a number above 2^53 - 1', withBody(0x42, above.length + 1, 0x08, ...above)],
    ['an entry without kind', withBody(0x2a, 4, 0x2a, 2, 0x08, 1)],
    ['an entry of an unknown kind', withBody(0x2a, 6, 0x2a, 4, 0x08, 1, 0x10, 9)],
    ['an entry without term', withBody(0x2a, 4, 0x2a, 2, 0x10, 1)],
    ['prev_log_index after entries', withBody(0x2a, 8, 0x2a, 4, 0x08, 1, 0x10, 1, 0x08, 5)],
    ['a trace of an entry that is not there', withBody(0x2a, 4, 0x32, 2, 0x08, 1)],
    [
      'a trace context that is too long',
      withBody(
        0x2a,
        68,
        0x2a,
        4,
        0x08,
        1,
        0x10,
        1,
        0x32,
        60,
        0x08,
        1,
        0x12,
        56,
        ...Array(56).fill(48),
      ),
    ],
    ['a digest message without digest', withBody(0x52, 0)],
    ['no replica ids', Buffer.from([0x12, 2, 0x4a, 0])],
    ['a length beyond the end', Buffer.from([0x12, 9, 0x4a, 0])],
    ['a hello that is none', Buffer.from([0x0a, 2, 0x0a, 9])],
  ])('are rejected: %s', (_name, bytes) => {
    expect(() => decodeFrame(bytes)).toThrow(CodecError);
  });

  it('only ever throw CodecError, whatever is changed or truncated', () => {
    const change = fc.record({ at: fc.nat(), value: fc.integer({ min: 0, max: 255 }) });
    fc.assert(
      fc.property(
        anyFrame,
        fc.array(change, { maxLength: 4 }),
        fc.nat(),
        (messages, edits, cut) => {
          const bytes = Buffer.from(encodeFrame(messages));
          for (const { at, value } of edits) if (bytes.length > 0) bytes[at % bytes.length] = value;
          decodesOrRejects(bytes.subarray(0, bytes.length - (cut % (bytes.length + 1))));
        },
      ),
      { numRuns: 1000 },
    );
    fc.assert(fc.property(fc.uint8Array({ maxLength: 60 }), decodesOrRejects), { numRuns: 2000 });
  });

  function decodesOrRejects(bytes: Uint8Array): void {
    try {
      decodeFrame(bytes);
    } catch (error) {
      expect(error).toBeInstanceOf(CodecError);
    }
  }
});
