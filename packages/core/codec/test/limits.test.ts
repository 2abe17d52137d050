import {
  BATCH_OPS_MAX,
  Code,
  deriveLimits,
  encodedOpBytes,
  FORMAT_VERSION,
  INTEGER_MAX,
  KEY_BYTES_MAX,
  opFor,
  PRINCIPAL_BYTES_MAX,
  TAG_BYTES,
  VALUE_BYTES_MAX_DEFAULT,
  VALUE_BYTES_MAX_LIMIT,
  VALUE_BYTES_MAX_MIN,
} from '@cashe/codec';
import { encodeEntry, entryBytesMax } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { ENTRY_OPS_MAX, ENTRY_OVERHEAD_BYTES, WHOLE_VALUE_BYTES_MAX } from '../src/limits.js';

const KIB = 1024;
const MIB = 1024 * KIB;

describe('the limits table', () => {
  it('has room for stored entries that hold a whole batch', () => {
    expect(deriveLimits(MIB)).toEqual({
      unitBytesMax: 4 * MIB - 64 * KIB,
      roundBytesMax: 4 * MIB,
      valueBytesMax: MIB,
      keyBytesMax: 1024,
      opBytesMax: MIB + 4 * KIB,
      batchBytesMax: MIB + 8 * KIB,
      batchOpsMax: 1024,
      entryBytesMax: 4 * MIB,
      blockBytesMax: 4 * MIB + 64 * KIB,
      messageBytesMax: 4 * MIB + 128 * KIB,
    });
  });

  it.each([VALUE_BYTES_MAX_MIN, 65_536, VALUE_BYTES_MAX_DEFAULT, VALUE_BYTES_MAX_LIMIT])(
    'makes each layer large enough for the one inside it, for values of %d bytes',
    (valueBytesMax) => {
      const limits = deriveLimits(valueBytesMax);
      const { opBytesMax, batchBytesMax, entryBytesMax, blockBytesMax } = limits;
      expect(limits.keyBytesMax).toBeLessThanOrEqual(KEY_BYTES_MAX);
      expect(limits.batchOpsMax).toBeLessThanOrEqual(Math.min(BATCH_OPS_MAX, ENTRY_OPS_MAX));
      expect(valueBytesMax).toBeLessThan(opBytesMax);
      expect(opBytesMax + TAG_BYTES).toBeLessThan(batchBytesMax);
      const isWhole = valueBytesMax <= WHOLE_VALUE_BYTES_MAX;
      expect(batchBytesMax + ENTRY_OVERHEAD_BYTES <= entryBytesMax).toBe(isWhole);
      expect(entryBytesMax).toBeLessThan(blockBytesMax);
      expect(blockBytesMax).toBeLessThan(limits.messageBytesMax);
    },
  );

  it('leaves room in an op for the longest key, the largest value and a TTL', () => {
    const { valueBytesMax, opBytesMax } = deriveLimits(VALUE_BYTES_MAX_LIMIT);
    const key = 'k'.repeat(KEY_BYTES_MAX);
    const op = opFor.set(key, new Uint8Array(valueBytesMax), INTEGER_MAX);
    expect(encodedOpBytes(op)).toBeLessThan(opBytesMax);
  });

  it('fits the largest batch in an entry even if every op is rejected', () => {
    const { batchBytesMax, entryBytesMax: max } = deriveLimits(8 * MIB);
    const payload = {
      header: {
        formatVersion: FORMAT_VERSION,
        clusterTimeMs: INTEGER_MAX,
        restartLeases: true,
        envelopes: [
          {
            session: INTEGER_MAX,
            sequence: INTEGER_MAX,
            firstOutstanding: INTEGER_MAX,
            crc: 0xffffffff,
            principal: 'p'.repeat(PRINCIPAL_BYTES_MAX),
            opCount: BATCH_OPS_MAX,
            rejections: Array.from({ length: BATCH_OPS_MAX }, (_, index) => ({
              index,
              code: Code.CLUSTER_MISMATCH,
            })),
          },
        ],
        recencyHints: [],
        digest: { index: INTEGER_MAX, high: 0xffffffff, low: 0xffffffff },
        control: undefined,
      },
      batches: [new Uint8Array(batchBytesMax)],
    };
    expect(encodeEntry(payload).length).toBeLessThanOrEqual(entryBytesMax(payload));
    expect(entryBytesMax(payload)).toBeLessThanOrEqual(max);
  });
});
