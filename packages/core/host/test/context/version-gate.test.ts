// An op that a member's older release could not apply is rejected individually, naming that member.
// Once all members support it, the entry records the format version that it needs.
import {
  BASE_FORMAT,
  Code,
  DecodedOp,
  deriveLimits,
  encodeTransaction,
  FeatureFormat,
  FORMAT_VERSION,
  opFor,
} from '@cashe/codec';
import type { NodeRecord } from '@cashe/store';
import { expect, it } from '@jest/globals';
import { anonymous } from '../../../../server/test/support/origins.js';
import { withNewerOp } from '../../../codec/test/support/newer-op.js';
import { commonFormat, knownToAll } from '../../src/context/version-gate.js';
import { hostConfig } from '../../src/host-config.js';
import { Writes } from '../../src/writes/writes.js';

const value = new Uint8Array(1);
const known = DecodedOp.of(opFor.set('a', value, 5));
const later = DecodedOp.of(opFor.touch('c', 5));
const newer = withNewerOp('touch');

function members(...formats: readonly number[]): NodeRecord[] {
  return formats.map((formatVersionMax, at) => ({
    nodeId: `n${at}`,
    nodeUid: '',
    clientAddress: '',
    raftAddress: '',
    replicaId: at + 1,
    formatVersionMax,
    leaving: false,
    cordoned: false,
    zone: '',
  }));
}

it('rejects only the op that some member could not apply', () => {
  const rejected = { index: 0, code: Code.TOO_LARGE, message: 'as before' };
  const batch = {
    ops: [undefined, known, later],
    rejections: [rejected],
    format: newer,
    weight: 3,
  };
  const message = 'node n1 runs a release that does not know this: upgrade it first';
  expect(knownToAll(batch, members(newer, BASE_FORMAT, newer))).toEqual({
    ops: [undefined, known, undefined],
    rejections: [rejected, { index: 2, code: Code.INVALID_ARGUMENT, message }],
    format: BASE_FORMAT,
    weight: 3,
  });
  expect(knownToAll(batch, members(newer, newer, newer))).toBe(batch);
});

it('rejects a condition on a tag until every member knows it', () => {
  const transaction = { conditions: [{ key: 'k', tag: 'owner' }], ops: [], elseOps: [] };
  const op = DecodedOp.of(opFor.transaction('k', encodeTransaction(transaction)));
  const batch = { ops: [op], rejections: [], format: FeatureFormat.tagConditions, weight: 1 };
  expect(knownToAll(batch, members(FORMAT_VERSION, BASE_FORMAT)).ops).toEqual([undefined]);
  expect(knownToAll(batch, members(FORMAT_VERSION)).ops).toEqual([op]);
});

it('takes a member with an older record to support the base format', () => {
  const batch = { ops: [known], rejections: [], format: BASE_FORMAT, weight: 1 };
  expect(knownToAll(batch, members(23, 1))).toBe(batch);
  expect([1, 25, 99].map((format) => commonFormat(members(99, format)))).toEqual([
    BASE_FORMAT,
    25,
    FORMAT_VERSION,
  ]);
});

it('gives an entry the lowest format version that supports its ops', () => {
  const formatWith = (format: number): number | undefined => {
    const writes = new Writes(hostConfig());
    const numbers = { transmission: 1, session: 1, sequence: 1, firstOutstanding: 1 };
    const batch = { ...numbers, group: 0, remainingMs: 1, ops: new Uint8Array(20) };
    writes.push({
      batch: { kind: 'write', ...batch },
      origin: anonymous,
      ops: [known],
      rejections: [],
      format,
      weight: 1,
      crc: 0,
      deadlineMs: 1,
      done: () => undefined,
      released: () => undefined,
    });
    const stamp = { clusterTimeMs: 0, restartLeases: false, recencyHints: [], digest: undefined };
    const limits = deriveLimits(1024 * 1024);
    const [entry] = writes.take(
      limits,
      () => stamp,
      (write) => write,
    );
    return entry?.decoded.payload.header.formatVersion;
  };
  expect(formatWith(BASE_FORMAT)).toBe(BASE_FORMAT);
  expect(formatWith(FORMAT_VERSION)).toBe(FORMAT_VERSION);
});
