// Packing write batches into log entries, and the outcomes reported to their callers.

import { Code, DecodedOp, deriveLimits, Outcome, type WriteResponse } from '@cashe/codec';
import { type AppliedEntry, type BatchResponse, decodeEntry, encodeEntry } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { anonymous } from '../../../../server/test/support/origins.js';
import { hostConfig } from '../../src/host-config.js';
import { type BuiltEntry, type EntryStamp, Writes } from '../../src/writes/writes.js';
import { set } from '../support/host-client.js';

const LIMITS = deriveLimits(1024 * 1024);
const STAMP: EntryStamp = {
  clusterTimeMs: 5,
  restartLeases: false,
  recencyHints: [],
  digest: undefined,
};
const OK: BatchResponse = { code: Code.OK, firstRevision: 11, exceptions: [] };

function setup(config: Parameters<typeof hostConfig>[0] = {}): {
  writes: Writes;
  responses: WriteResponse[];
  push(sequence: number, opCount?: number, bytes?: number, deadlineMs?: number): boolean;
  take(): BuiltEntry[];
} {
  const writes = new Writes(hostConfig(config));
  const responses: WriteResponse[] = [];
  return {
    writes,
    responses,
    push: (sequence, opCount = 1, bytes = 20, deadlineMs = 1000) =>
      writes.push({
        batch: {
          kind: 'write',
          transmission: sequence,
          group: 0,
          session: 4,
          sequence,
          firstOutstanding: 1,
          remainingMs: 1000,
          ops: new Uint8Array(bytes),
        },
        origin: anonymous,
        ops: Array.from({ length: opCount }, () => DecodedOp.of(set('k', 'v'))),
        rejections: [],
        format: 1,
        weight: opCount,
        crc: 9,
        deadlineMs,
        done: (response) => responses.push(response),
        released: () => undefined,
      }),
    take: () =>
      writes.take(
        LIMITS,
        () => STAMP,
        (write) => write,
      ),
  };
}

function applied(responses: readonly BatchResponse[]): AppliedEntry {
  return { responses, control: undefined, metaChanged: false, digest: undefined };
}

describe('proposing', () => {
  it('puts everything queued into one entry, bytes untouched', () => {
    const { push, take } = setup();
    push(1);
    push(2);
    const built = take();
    expect(built).toHaveLength(1);
    const { header, batches } = decodeEntry(encodeEntry(built[0].decoded.payload));
    expect(header.clusterTimeMs).toBe(5);
    expect(header.envelopes.map((envelope) => envelope.sequence)).toEqual([1, 2]);
    expect(batches.map((batch) => batch.length)).toEqual([20, 20]);
  });

  it('starts another entry where the op or byte limit is reached', () => {
    const ops = setup({ entryOpsMax: 10 });
    for (const sequence of [1, 2, 3]) ops.push(sequence, 4);
    expect(ops.take().map((entry) => entry.writes.length)).toEqual([2, 1]);

    const bytes = setup();
    for (const sequence of [1, 2, 3]) bytes.push(sequence, 1, LIMITS.entryBytesMax * 0.4);
    expect(bytes.take().map((entry) => entry.writes.length)).toEqual([2, 1]);
  });

  it('gives each control op an entry of its own', () => {
    const { writes, push, take } = setup();
    push(1);
    writes.pushControl({ kind: 'openSession', owner: 'anonymous' }, 1000, () => undefined);
    const built = take();
    expect(built.map((entry) => entry.control?.control.kind)).toEqual(['openSession', undefined]);
  });

  it('fails a batch that is past its deadline instead of proposing it', () => {
    const { writes, responses, push, take } = setup();
    push(1, 1, 20, 50);
    push(2);
    writes.expire(60, []);
    expect(take().flatMap((entry) => entry.writes.length)).toEqual([1]);
    expect(responses).toMatchObject([
      { transmission: 1, code: Code.DEADLINE_EXCEEDED, outcome: Outcome.NOT_COMMITTED },
    ]);
  });

  it('rejects batches beyond its count and byte limits', () => {
    const count = setup({ proposalsMax: 2 });
    expect([1, 2, 3].map((sequence) => count.push(sequence))).toEqual([true, true, false]);
    const bytes = setup({ proposalBytesMax: 100 });
    expect([1, 2].map((sequence) => bytes.push(sequence, 1, 80))).toEqual([true, false]);
  });
});

describe('outcomes', () => {
  it('are reported once at the deadline, even if the entry is still pending', () => {
    const { writes, responses, push, take } = setup();
    const codes: Code[] = [];
    push(1, 1, 20, 50);
    push(2);
    writes.pushControl({ kind: 'openSession', owner: '' }, 50, ({ code }) => codes.push(code));
    const built = take();
    writes.expire(49, built);
    expect(responses).toEqual([]);
    writes.expire(50, built);
    writes.expire(60, built);
    writes.appended(built, 3, 7);
    writes.expire(70, []);
    writes.applied(7, 3, applied([]));
    writes.applied(8, 3, applied([OK, OK]));
    expect(responses).toMatchObject([
      { transmission: 1, code: Code.DEADLINE_EXCEEDED, outcome: Outcome.UNKNOWN },
      { transmission: 2, code: Code.OK, outcome: Outcome.COMMITTED },
    ]);
    expect(codes).toEqual([Code.DEADLINE_EXCEEDED]);
  });

  it('are committed when the entry itself is applied', () => {
    const { writes, responses, push, take } = setup();
    push(1);
    writes.appended(take(), 3, 7);
    writes.applied(7, 3, applied([OK]));
    expect(responses).toMatchObject([
      { code: Code.OK, outcome: Outcome.COMMITTED, firstRevision: 11 },
    ]);
  });

  it('are not committed when another term committed that position', () => {
    const { writes, responses, push, take } = setup();
    push(1);
    writes.appended(take(), 3, 7);
    writes.applied(7, 4, applied([OK]));
    expect(responses).toMatchObject([{ code: Code.NOT_LEADER, outcome: Outcome.NOT_COMMITTED }]);
  });

  it('are unknown when leadership is lost, and only once', () => {
    const { writes, responses, push, take } = setup();
    push(1);
    writes.appended(take(), 3, 7);
    writes.abandon();
    writes.applied(7, 3, applied([OK]));
    expect(responses).toMatchObject([{ code: Code.UNKNOWN_OUTCOME, outcome: Outcome.UNKNOWN }]);
  });

  it.each([
    Code.SESSION_UNKNOWN,
    Code.STALE,
    Code.TOO_MANY,
    Code.SESSION_CONFLICT,
    Code.OUT_OF_ORDER,
  ])('are not committed when the session table rejects (code %i)', (code) => {
    const { writes, responses, push, take } = setup();
    push(1);
    writes.appended(take(), 3, 7);
    writes.applied(7, 3, applied([{ code, firstRevision: 0, exceptions: [] }]));
    expect(responses).toMatchObject([{ code, outcome: Outcome.NOT_COMMITTED }]);
  });

  it('reuse the decoded entry only at the index and term it was proposed in', () => {
    const { writes, push, take } = setup();
    push(1);
    writes.appended(take(), 3, 7);
    expect(writes.decodedAt(7, 3)).toBeDefined();
    expect(writes.decodedAt(7, 4)).toBeUndefined();
    expect(writes.decodedAt(8, 3)).toBeUndefined();
  });
});
