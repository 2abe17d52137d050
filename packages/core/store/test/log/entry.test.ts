import {
  Code,
  CodecError,
  type ControlOp,
  changeableSettings,
  ENTRY_OPS_MAX,
  type EntryHeader,
  type EntryPayload,
  FORMAT_VERSION,
  keySpanOf,
  keyText,
  RECENCY_HINTS_MAX,
  settingOnWire,
} from '@cashe/codec';
import {
  EntryPayload as Generated,
  type EntryHeader as GeneratedHeader,
  MovedKeys,
  SettingsChanges,
  type SlotStep,
} from '@cashe/proto';
import { decodeEntry, encodeEntry, entryBytesMax } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { damage, entryPayload } from '../../../codec/test/support/arbitraries.js';
import { asCase, generatedPolicy } from '../../../codec/test/support/generated.js';
import {
  bytesField,
  bytesOf,
  hex,
  numberField,
  textField,
} from '../../../codec/test/support/raw.js';
import { holds } from '../support/holds.js';

function generated({ header, batches }: EntryPayload): Generated {
  return Generated.fromPartial({
    header: {
      ...header,
      envelopes: header.envelopes.map((one) => ({ ...one, verdicts: [...one.rejections] })),
      recencyHints: header.recencyHints.map(keyText),
      command: header.control && controlCase(header.control),
    },
    batches: [...batches],
  });
}

function controlCase(control: ControlOp): GeneratedHeader['command'] {
  switch (control.kind) {
    case 'openSession':
      return asCase(control);
    case 'closeSession':
      return asCase(control);
    case 'addNode':
      return asCase(control);
    case 'updateNode':
      return asCase(control);
    case 'removeNode':
      return asCase(control);
    case 'barNode':
      return asCase(control);
    case 'placeReplica':
      return asCase(control);
    case 'dropReplica':
      return asCase(control);
    case 'setAccess': {
      const { policy, expectedRevision } = control;
      return { $case: 'setAccess', value: { policy: generatedPolicy(policy), expectedRevision } };
    }
    case 'changeSettings': {
      const { changes, revision } = control;
      const specified = changeableSettings.flatMap((name) => {
        const value = changes[name];
        return value === undefined ? [] : [[name, settingOnWire(name, value)]];
      });
      const message = SettingsChanges.fromPartial(Object.fromEntries(specified));
      return { $case: 'changeSettings', value: { changes: message, revision } };
    }
    case 'splitGroup':
      return {
        $case: 'splitGroup',
        value: { ...control, nodeUids: [...control.nodeUids], reused: [] },
      };
    case 'mergeGroup':
      return asCase(control);
    case 'keepShards':
      return asCase(control);
    case 'setBudget':
      return asCase(control);
    case 'markLeases':
      return asCase(control);
    case 'endSplit':
      return asCase(control);
    case 'cancelSplit':
      return asCase(control);
    case 'returnSlots':
      return asCase(control);
    case 'moveSlots': {
      const steps = ['take', 'open', 'drop', 'give', 'keep', 'gone', 'clean'];
      const step = (1 + steps.indexOf(control.step)) as SlotStep;
      return { $case: 'moveSlots', value: { ...control, step } };
    }
    case 'moveKeys': {
      const keys = control.keys.length === 0 ? undefined : MovedKeys.decode(control.keys);
      return { $case: 'moveKeys', value: { ...control, keys } };
    }
  }
}

/** Converts hints to strings, so that comparisons ignore their buffer offsets. */
function withHintsAsText({ header, batches }: EntryPayload): object {
  return { header: { ...header, recencyHints: header.recencyHints.map(keyText) }, batches };
}

describe('an entry', () => {
  it('encodes and decodes like generated code', () => {
    holds(
      fc.property(entryPayload, (payload) => {
        const expected = Generated.encode(generated(payload)).finish();
        expect(hex(encodeEntry(payload))).toBe(hex(expected));
        expect(withHintsAsText(decodeEntry(expected))).toEqual(withHintsAsText(payload));
      }),
    );
  });

  it('takes no more bytes than entryBytesMax', () => {
    holds(
      fc.property(entryPayload, (payload) => {
        expect(encodeEntry(payload).length).toBeLessThanOrEqual(entryBytesMax(payload));
      }),
    );
  });

  it('does not alias the batches it was made of', () => {
    const payload = { header: { ...plain, envelopes: [envelope] }, batches: [Buffer.from('abc')] };
    const data = encodeEntry(payload);
    payload.batches[0]?.fill(0);
    expect(Buffer.from(decodeEntry(data).batches[0]!).toString()).toBe('abc');
  });

  it('returns batches as views', () => {
    const data = encodeEntry({
      header: { ...plain, envelopes: [envelope] },
      batches: [new Uint8Array(5000)],
    });
    expect(decodeEntry(data).batches[0]?.buffer).toBe(data.buffer);
  });

  // If corrupt bytes still decode, the result must match what generated code reads.
  it('that is corrupt is rejected or decodes like generated code', () => {
    holds(
      fc.property(entryPayload, damage, (payload, change) => {
        const data = change(encodeEntry(payload));
        const decoded = entryOrRejection(data);
        if (decoded === undefined) return;
        expect(generated(decoded)).toEqual(Generated.decode(data));
      }),
      { numRuns: 3000 },
    );
  });
});

function entryOrRejection(data: Uint8Array): EntryPayload | undefined {
  try {
    return decodeEntry(data);
  } catch (error) {
    if (error instanceof CodecError) return undefined;
    throw error;
  }
}

const plain: EntryHeader = {
  formatVersion: FORMAT_VERSION,
  clusterTimeMs: 7,
  restartLeases: false,
  envelopes: [],
  recencyHints: [],
  digest: undefined,
  control: undefined,
};
const envelope = {
  session: 1,
  sequence: 1,
  firstOutstanding: 1,
  crc: 1,
  principal: 'anonymous',
  opCount: 3,
  rejections: [],
};
const rejection = (index: number): { index: number; code: Code } => ({ index, code: Code.OK });

describe('an inconsistent entry', () => {
  const batch = new Uint8Array(3);
  it.each<readonly [string, EntryPayload]>([
    ['a batch without an envelope', { header: plain, batches: [batch] }],
    ['an envelope without a batch', { header: { ...plain, envelopes: [envelope] }, batches: [] }],
    [
      'a control op beside a batch',
      {
        header: {
          ...plain,
          envelopes: [envelope],
          control: { kind: 'openSession', owner: 'x' },
        },
        batches: [batch],
      },
    ],
    [
      'a rejection beyond the ops',
      {
        header: { ...plain, envelopes: [{ ...envelope, rejections: [rejection(3)] }] },
        batches: [batch],
      },
    ],
    [
      'rejections out of order',
      {
        header: {
          ...plain,
          envelopes: [{ ...envelope, rejections: [rejection(1), rejection(0)] }],
        },
        batches: [batch],
      },
    ],
    [
      'more ops than an entry may have',
      {
        header: { ...plain, envelopes: [{ ...envelope, opCount: ENTRY_OPS_MAX + 1 }] },
        batches: [batch],
      },
    ],
    [
      'more recency hints than an entry may have',
      {
        header: {
          ...plain,
          recencyHints: Array.from({ length: RECENCY_HINTS_MAX + 1 }, (_, at) =>
            keySpanOf(`${at}`),
          ),
        },
        batches: [],
      },
    ],
    ['no format version', { header: { ...plain, formatVersion: 0 }, batches: [] }],
    ['a newer format', { header: { ...plain, formatVersion: FORMAT_VERSION + 1 }, batches: [] }],
  ])('%s', (_, payload) => {
    expect(() => encodeEntry(payload)).toThrow(CodecError);
    expect(() => decodeEntry(Generated.encode(generated(payload)).finish())).toThrow(CodecError);
  });
});

describe('an entry of a newer format', () => {
  it('is rejected for its format version, not for an unknown field', () => {
    const header = [...numberField(1, FORMAT_VERSION + 1), ...numberField(99, 1)];
    const reported = `format ${FORMAT_VERSION + 1} is newer than ${FORMAT_VERSION}`;
    expect(() => decodeEntry(bytesOf(bytesField(1, header)))).toThrow(reported);
  });
});

describe('malformed entries', () => {
  const version = numberField(1, FORMAT_VERSION);
  const header = bytesField(1, version);
  const envelopeOf = (...fields: readonly number[]): Uint8Array =>
    bytesOf(bytesField(1, [...version, ...bytesField(4, fields)]), bytesField(2, []));
  const controlOf = (field: number, body: readonly number[]): Uint8Array =>
    bytesOf(bytesField(1, [...version, ...bytesField(field, body)]));
  it('are derived from a valid entry', () => {
    expect(decodeEntry(bytesOf(header)).header.formatVersion).toBe(FORMAT_VERSION);
    expect(decodeEntry(envelopeOf(...numberField(6, 1))).batches).toHaveLength(1);
  });
  it.each<readonly [string, Uint8Array]>([
    ['no bytes', bytesOf()],
    ['no header', bytesOf(bytesField(2, [1]))],
    ['two headers', bytesOf(header, header)],
    ['an unknown field', bytesOf(header, bytesField(3, []))],
    ['an unknown field in the header', bytesOf(bytesField(1, [...version, ...numberField(12, 1)]))],
    ['a repeated field in the header', bytesOf(bytesField(1, [...version, ...version]))],
    [
      'two control ops',
      bytesOf(bytesField(1, [...version, ...bytesField(7, []), ...bytesField(8, [])])),
    ],
    ['an unknown field in a control op', bytesOf(bytesField(1, [...version, 0x3a, 2, 0x10, 1]))],
    [
      'a repeated field in a control op',
      bytesOf(bytesField(1, [...version, 0x3a, 4, 10, 0, 10, 0])),
    ],
    [
      "a control op's uint32 above 32 bits",
      bytesOf(bytesField(1, [...version, ...bytesField(10, numberField(4, 2n ** 32n))])),
    ],
    ['an unknown field in an envelope', envelopeOf(...numberField(8, 1))],
    ['a repeated field in an envelope', envelopeOf(...numberField(1, 1), ...numberField(1, 1))],
    ['a principal that is not UTF-8', envelopeOf(...bytesField(5, [0xff]))],
    ['a crc above 32 bits', envelopeOf(...numberField(4, 2n ** 32n))],
    ['a session above 2^53 - 1', envelopeOf(...numberField(1, 2n ** 53n))],
    [
      'an unknown code in a rejection',
      envelopeOf(...numberField(6, 1), ...bytesField(7, numberField(2, 99))),
    ],
    ['a control op without its body', bytesOf(bytesField(1, [...version, ...bytesField(12, [])]))],
    [
      'an unknown verb in a policy',
      controlOf(12, bytesField(1, bytesField(1, bytesField(2, numberField(1, 4))))),
    ],
    [
      'a repeated field in a policy',
      controlOf(12, bytesField(1, bytesField(3, [...textField(1, 'a'), ...textField(1, 'b')]))),
    ],
    ['an unknown field in a policy', controlOf(12, bytesField(1, bytesField(4, [])))],
    ['an unknown field in changes', controlOf(13, bytesField(1, numberField(31, 1)))],
    ['an unknown eviction in changes', controlOf(13, bytesField(1, numberField(3, 4)))],
    ['a factor above 32 bits in changes', controlOf(13, bytesField(1, numberField(4, 2n ** 32n)))],
    ['trailing bytes', bytesOf(header, [0])],
    ['a header cut off', bytesOf([0x0a, 9, 8, 1])],
    ['an envelope that leaves the header', bytesOf([0x0a, 4, ...version, 0x22, 9], [1, 1, 1])],
    ['a hint that is not UTF-8', bytesOf(bytesField(1, [...version, ...bytesField(5, [0xc3])]))],
    ['a digest of another wire type', bytesOf(bytesField(1, [...version, ...textField(2, 'x')]))],
  ])('%s', (_, data) => {
    expect(() => decodeEntry(data)).toThrow(CodecError);
  });
});
