// Compares the op encoder and decoder with generated code.
import {
  CodecError,
  type DecodedOp,
  decodeOps,
  decodeOpsForApply,
  decodeTransaction,
  deriveLimits,
  encodedOpBytes,
  type Op,
  OpsEncoder,
  opFor,
  opKinds,
  opRule,
  opWith,
} from '@cashe/codec';
import { Op as GeneratedOp } from '@cashe/proto';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { decodeStep, isWide } from '../../src/ops/increment.js';
import { damage, readOp, writeOp } from '../support/arbitraries.js';
import { generatedOp, generatedOpBytes } from '../support/generated.js';
import { holds } from '../support/holds.js';
import { framesOf, hex, readBatchOf, tag, writeBatchOf } from '../support/raw.js';

/** The limit on ops per batch is raised, because some ops count as many against it. */
const limits = { ...deriveLimits(2 ** 20), batchOpsMax: 8192 };

function encode(ops: readonly Op[], withTag: Uint8Array | undefined): Uint8Array {
  const encoder = new OpsEncoder();
  for (const op of ops) encoder.add(op);
  return encoder.finish(withTag);
}

/** Converts decoded ops to plain objects without buffer offsets. */
function plain(ops: readonly (DecodedOp | undefined)[]): (Op | undefined)[] {
  return ops.map((op) => {
    if (op === undefined) return undefined;
    const { kind, key, value, ttlMs, keepTtl, noTtl, ...rest } = op;
    const { ifAbsent, ifPresent, ifRevision, returnPrevious, clearing, lock, tags } = rest;
    const fields = { value, ttlMs, keepTtl, noTtl, ifAbsent, ifPresent, ifRevision };
    return { kind, key, ...fields, returnPrevious, clearing, lock, tags };
  });
}

function decoded(bytes: Uint8Array, kind: 'write' | 'read'): (Op | undefined)[] {
  const ops = decodeOps(bytes, { kind, limits });
  if (ops.kind === 'rejected') throw new Error(ops.message);
  expect(ops.rejections).toEqual([]);
  return plain(ops.ops);
}

describe('encoded ops', () => {
  it('match generated code for writes', () => {
    holds(
      // A batch may have only four ops that return previous values.
      fc.property(fc.array(writeOp, { minLength: 1, maxLength: 4 }), (ops) => {
        const expected = writeBatchOf(...ops.map((op) => Array.from(generatedOpBytes(op))));
        expect(hex(encode(ops, tag))).toBe(hex(expected));
        expect(decoded(expected, 'write')).toEqual(ops);
        expect(plain(decodeOpsForApply(expected, ops.length, []))).toEqual(ops);
      }),
    );
  });

  it('match generated code for reads', () => {
    holds(
      fc.property(fc.array(readOp, { minLength: 1, maxLength: 8 }), (ops) => {
        const expected = readBatchOf(...ops.map((op) => Array.from(generatedOpBytes(op))));
        expect(hex(encode(ops, undefined))).toBe(hex(expected));
        expect(decoded(expected, 'read')).toEqual(ops);
      }),
    );
  });

  it.each(opKinds)('keep each field of a %s, even if it is the only one set', (kind) => {
    const bare = { ...opWith(kind, 'k', {}), returnPrevious: false };
    const specified = {
      value: Uint8Array.of(1),
      tags: ['t'],
      idempotency: 'token',
      loadToken: 'token',
      cacheRead: Uint8Array.of(1),
    };
    const sizes = opRule(kind).takes.map((field) => {
      const op = { ...bare, [field]: specified[field] ?? 1 };
      return encode([op], undefined).length;
    });
    expect(Math.min(...sizes)).toBeGreaterThan(encode([bare], undefined).length);
  });

  it('have the size that encodedOpBytes returns', () => {
    holds(
      fc.property(fc.oneof(writeOp, readOp), (op) => {
        expect(encode([op], undefined)).toHaveLength(encodedOpBytes(op));
      }),
    );
  });

  it('decode alike from a Uint8Array and a Buffer, at any offset', () => {
    const ops = [opFor.set('ключ', Uint8Array.of(1, 2, 3), 5), opFor.delete('k')];
    const bytes = encode(ops, tag);
    const shifted = new Uint8Array(bytes.length + 7).subarray(7);
    shifted.set(bytes);
    for (const source of [shifted, Buffer.from(bytes), new Uint8Array(bytes)]) {
      expect(decoded(source, 'write')).toEqual(ops);
    }
  });

  it('decode keys and values without copying', () => {
    const bytes = encode([opFor.set('key', Uint8Array.of(1, 2, 3))], tag);
    const [op] = decodeOpsForApply(bytes, 1, []);
    if (op === undefined) throw new Error('the op is missing');
    expect(op.bytes).toBe(bytes);
    expect(Buffer.from(bytes.subarray(op.keyStart, op.keyEnd)).toString()).toBe('key');
    expect(op.value.buffer).toBe(bytes.buffer);
  });
});

/** A flag that is explicitly false is equivalent to an absent one. */
function meant({ kind }: GeneratedOp): unknown {
  const specified = Object.entries(kind?.value ?? {}).filter(([, value]) => value !== false);
  return [kind?.$case, Object.fromEntries(specified)];
}

function hasWideCounts(op: DecodedOp | undefined): boolean {
  if (op?.kind === 'increment') return isWide(decodeStep(op.value)!);
  if (op?.kind !== 'transaction') return false;
  const { ops, elseOps } = decodeTransaction(op);
  return [...ops, ...elseOps].some(hasWideCounts);
}

describe('a corrupt batch that still decodes', () => {
  // Anything that the strict decoder accepts must mean the same to every other decoder.
  it('is read identically by generated code and apply', () => {
    const writes = fc.array(writeOp, { minLength: 1, maxLength: 4 });
    holds(
      fc.property(writes, damage, (good, change) => {
        const bytes = change(encode(good, tag));
        const found = decodeOps(bytes, { kind: 'write', limits });
        if (found.kind === 'rejected') return;
        const frames = framesOf(bytes, bytes.length - tag.length);
        expect(frames).toHaveLength(found.ops.length);
        found.ops.forEach((op, index) => {
          const isRejected = found.rejections.some((rejection) => rejection.index === index);
          expect(op === undefined).toBe(isRejected);
          // Generated code cannot represent 64-bit counters.
          if (op === undefined || hasWideCounts(op)) return;
          expect(meant(GeneratedOp.decode(frames[index]!))).toEqual(meant(generatedOp(op)));
        });
        const { ops, rejections } = found;
        expect(plain(decodeOpsForApply(bytes, ops.length, rejections))).toEqual(plain(ops));
      }),
      { numRuns: 3000 },
    );
  });
});

describe('OpsEncoder', () => {
  it('counts ops and bytes, and starts again after reset', () => {
    const encoder = new OpsEncoder();
    const op = opFor.set('key', new Uint8Array(300_000));
    expect(encoder.add(op)).toBe(true);
    expect(encoder.add(opFor.delete('é'))).toBe(true);
    expect(encoder.count).toBe(2);
    expect(encoder.byteLength).toBe(encodedOpBytes(op) + encodedOpBytes(opFor.delete('é')));
    encoder.reset();
    expect([encoder.count, encoder.byteLength]).toEqual([0, 0]);
    encoder.add(opFor.get('a'));
    expect(hex(encoder.finish(undefined))).toBe(hex(encode([opFor.get('a')], undefined)));
  });

  it('returns bytes that the next batch does not overwrite', () => {
    const encoder = new OpsEncoder();
    encoder.add(opFor.get('a'));
    const first = encoder.finish(undefined);
    const copy = Array.from(first);
    encoder.reset();
    encoder.add(opFor.get('zzzzzz'));
    encoder.finish(undefined);
    expect(hex(first)).toBe(hex(copy));
  });

  it('rejects an op that would not fit with the nonce', () => {
    const op = opFor.set('key', new Uint8Array(10));
    const encoder = new OpsEncoder(2 * encodedOpBytes(op) + tag.length);
    expect([encoder.add(op), encoder.add(op), encoder.add(opFor.delete('k'))]).toEqual([
      true,
      true,
      false,
    ]);
    expect(encoder.count).toBe(2);
    expect(encoder.finish(tag)).toHaveLength(2 * encodedOpBytes(op) + tag.length);
  });

  it('measures a non-ASCII key in bytes, not characters', () => {
    const op = opFor.get('é'.repeat(20));
    const encoder = new OpsEncoder(encodedOpBytes(op) + tag.length - 1);
    expect(encoder.add(op)).toBe(false);
    expect([encoder.count, encoder.byteLength]).toEqual([0, 0]);
  });

  it('rejects a lone surrogate and a nonce that is not eight bytes', () => {
    const encoder = new OpsEncoder();
    expect(() => encoder.add(opFor.get('a\ud800'))).toThrow(CodecError);
    expect([encoder.count, encoder.byteLength]).toEqual([0, 0]);
    encoder.add(opFor.delete('k'));
    expect(() => encoder.finish(new Uint8Array(7))).toThrow(CodecError);
  });
});
