// Differential tests of the real state machine against the independently written reference, entry
// by entry. Also feeds wrong results to `Ledger`, the simulator's checker, to verify that it
// detects them.
import {
  asLock,
  type BatchEnvelope,
  type ControlOp,
  encodeTransaction,
  FORMAT_VERSION,
  groupOfKey,
  initialSettings,
  keySpanOf,
  type Op,
  OpsEncoder,
  openPolicy,
  opFor,
  type ProvidedFields,
  provided,
  returningPrevious,
  type Settings,
  type SettingsChanges,
  tagged,
} from '@cashe/codec';
import { createStore, encodeEntry, type StateMachine } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { History } from '../../src/checker/history.js';
import { Ledger } from '../../src/reference/ledger.js';
import { SlotsBetween } from '../../src/reference/reference-slots.js';
import { Removals } from '../../src/reference/removals.js';
import { Timeline } from '../../src/reference/timeline.js';
import { TtlCheck } from '../../src/reference/ttl-check.js';

const settings: Settings = {
  ...initialSettings,
  eviction: 'lru',
  entriesMax: 4,
  bytesMax: 600,
  sessionsMax: 2,
  sessionWindow: 3,
  sessionIdleMs: 40,
};

interface Step {
  readonly elapsedMs: number;
  readonly restarts: boolean;
  readonly hint: number;
  readonly control: 'open' | 'close' | 'change' | 'access' | undefined;
  readonly changes: SettingsChanges;
  readonly session: number;
  readonly sequence: number;
  readonly settled: number;
  readonly crc: number;
  readonly ops: readonly {
    readonly kind: number;
    readonly key: number;
    readonly ttlMs: number;
    readonly condition: number;
  }[];
}

const COMMANDS = ['open', 'close', 'change', 'access'] as const;
const changes: fc.Arbitrary<SettingsChanges> = fc.record(
  {
    entriesMax: fc.nat(8),
    bytesMax: fc.integer({ min: 100, max: 1500 }),
    eviction: fc.constantFrom('lru' as const, 'noeviction' as const, 'volatile-lru' as const),
    sessionsMax: fc.integer({ min: 1, max: 4 }),
    sessionWindow: fc.integer({ min: 1, max: 8 }),
    sessionIdleMs: fc.integer({ min: 1, max: 60 }),
    defaultTtlMs: fc.nat(40),
    ttlAfterRestart: fc.constantFrom('reset' as const, 'continue' as const),
    entryBytes: fc.constantFrom(0, 30, 72, 200),
  },
  { requiredKeys: [] },
);
const TAG = ['a', 'b', 'c', 'd'].find((tag) => groupOfKey(tag, 3) === 2);
const small = fc.nat(3);
const steps: fc.Arbitrary<Step[]> = fc.array(
  fc.record({
    elapsedMs: fc.nat(30),
    restarts: fc.integer({ min: 0, max: 19 }).map((chance) => chance === 0),
    hint: fc.nat(6),
    control: fc.constantFrom(...COMMANDS, undefined, undefined, undefined, undefined, undefined),
    changes,
    session: small,
    sequence: fc.integer({ min: 1, max: 8 }),
    settled: small,
    crc: fc.nat(1),
    ops: fc.array(
      fc.record({ kind: fc.nat(18), key: fc.nat(6), ttlMs: fc.nat(50), condition: fc.nat(40) }),
      { minLength: 1, maxLength: 4 },
    ),
  }),
  { maxLength: 60 },
);

function entriesOf(list: readonly Step[]): Uint8Array[] {
  const opened: number[] = [];
  let clusterTimeMs = 0;
  return list.map((step, at) => {
    clusterTimeMs += step.elapsedMs;
    const session = opened[step.session % Math.max(1, opened.length)] ?? 99;
    if (step.control === 'open') opened.push(at + 1);
    const payload = payloadOf(step, at, session);
    return encodeEntry({
      header: {
        formatVersion: FORMAT_VERSION,
        clusterTimeMs,
        restartLeases: step.restarts,
        envelopes: payload.envelopes,
        recencyHints: [keyOf(step.hint)].map(keySpanOf),
        digest: undefined,
        control: controlOf(step, session),
      },
      batches: payload.batches,
    });
  });
}

function payloadOf(
  { control, sequence, settled, crc, ops }: Step,
  at: number,
  session: number,
): { readonly envelopes: BatchEnvelope[]; readonly batches: Uint8Array[] } {
  if (control !== undefined) return { envelopes: [], batches: [] };
  const encoder = new OpsEncoder();
  for (const [place, op] of ops.entries()) encoder.add(opOf(op, `${at}.${place}`));
  const rest = { session, sequence, crc, principal: 'anonymous', rejections: [] };
  const firstOutstanding = Math.max(1, sequence - settled);
  const tag = Uint8Array.from([at >> 8, at & 255, 0, 0, 0, 0, 0, 0]);
  return {
    envelopes: [{ ...rest, firstOutstanding, opCount: ops.length }],
    batches: [encoder.finish(tag)],
  };
}

/** Adds a hash tag that places the key in the last group when there are three groups. */
function keyOf(key: number): string {
  return `{${TAG}}${key}`;
}

/** Maps a number to a write condition. Revisions stay small here, so some conditions hold. */
function conditionOf(condition: number): ProvidedFields {
  if (condition === 0) return { ifAbsent: true };
  if (condition === 1) return { ifPresent: true };
  return condition < 20 ? { ifRevision: condition } : {};
}

function opOf(step: Step['ops'][number], value: string): Op {
  const op = plainOpOf(step, value);
  const returnsPayload = ['set', 'delete'].includes(op.kind) && step.condition % 3 === 0;
  return returnsPayload ? returningPrevious(op) : op;
}

function plainOpOf({ kind, key, ttlMs, condition }: Step['ops'][number], value: string): Op {
  if (kind === 0) {
    const { ifRevision } = conditionOf(condition);
    return provided(opFor.delete(keyOf(key)), { ifRevision });
  }
  if (kind === 1) return opFor.touch(keyOf(key), ttlMs);
  if (kind === 10) return transactionOf(key, ttlMs, condition, value);
  if (kind === 11) return opFor.invalidateTag('t');
  if (kind > 13) {
    // The checker identifies a write by its value, so every value must be unique.
    const owner = new TextEncoder().encode(value.padEnd(condition, '.'));
    const lock = asLock(opFor.set(keyOf(key), owner, 1 + 10 * ttlMs));
    return kind === 14 ? tagged(lock, ['t']) : lock;
  }
  const bytes = new TextEncoder().encode(value.padEnd(kind * 20, '.'));
  if (kind > 11) return tagged(opFor.set(keyOf(key), bytes, ttlMs), ['t']);
  const set = opFor.set(keyOf(key), bytes, kind > 6 ? ttlMs : 0, kind === 6);
  return provided(set, conditionOf(condition));
}

/**
 * A transaction that reads three keys, sets one and deletes another. Its else branch sets the
 * third.
 */
function transactionOf(key: number, ttlMs: number, revision: number, value: string): Op {
  const keys = [0, 1, 2].map((at) => keyOf((key + at) % 7)) as [string, string, string];
  const set = (name: string): Op => {
    const plain = opFor.set(name, new TextEncoder().encode(value), ttlMs);
    return ttlMs % 2 === 0 ? tagged(plain, ['t']) : plain;
  };
  const [written, removed, read] = keys;
  const ops = [...keys.map((name) => opFor.get(name)), set(written), opFor.delete(removed)];
  const conditions = revision < 12 ? [{ key: read, revision }] : [];
  const requested = encodeTransaction({ conditions, ops, elseOps: [set(read), opFor.get(read)] });
  return opFor.transaction(written, requested);
}

function controlOf(step: Step, session: number): ControlOp | undefined {
  const { control, sequence } = step;
  if (control === 'change') {
    return { kind: 'changeSettings', changes: step.changes, revision: sequence };
  }
  if (control === 'access') {
    const roles = [{ name: `r${step.hint}`, grants: [] }];
    const policy = { ...openPolicy, roles };
    return { kind: 'setAccess', policy, expectedRevision: sequence };
  }
  if (control === 'open') return { kind: 'openSession', owner: 'anonymous' };
  if (control === 'close') return { kind: 'closeSession', session, principal: 'anonymous' };
  return undefined;
}

function ledgerOf(given: Settings, group: number = 0): Ledger {
  const groups = { group, groupCount: group + 1, between: new SlotsBetween() };
  const shared = {
    diversion: {},
    history: new History(),
    removals: new Removals(1),
    sets: new Map(),
    ttlCheck: new TtlCheck(),
  };
  const overall = { timeline: new Timeline(), index: 0 };
  return new Ledger({ ...groups, settings: given, access: openPolicy }, { ...shared, overall });
}

function storeOf(eviction: Settings['eviction'], group: number = 0): StateMachine {
  return createStore({
    groupId: group,
    groupCount: group + 1,
    hashSeed: 1,
    settings: { ...settings, eviction },
    nodes: [],
    access: openPolicy,
  });
}

describe('the reference state machine', () => {
  it.each([
    ['lru', 0],
    ['noeviction', 0],
    ['volatile-lru', 0],
    ['volatile-lru', 2],
    ['lru', 2],
  ] as const)('matches the real one: %s, last group %i', (eviction, group) => {
    fc.assert(
      fc.property(steps, (list) => {
        const ledger = ledgerOf({ ...settings, eviction }, group);
        const store = storeOf(eviction, group);
        for (const [at, data] of entriesOf(list).entries()) {
          const entry = { index: at + 1, term: 1, kind: 'normal', data } as const;
          const result = store.apply(entry.index, data, undefined);
          ledger.applied('n0', entry, { result, store }, at);
        }
      }),
      { numRuns: 300 },
    );
  });
});

describe('the ledger', () => {
  const set = { kind: 9, key: 1, ttlMs: 0, condition: 40 };
  const rest = { session: 0, settled: 0, crc: 0, changes: {} };
  const plain = { elapsedMs: 1, restarts: false, hint: 0, ...rest };
  const open: Step = { ...plain, control: 'open', sequence: 1, ops: [] };
  const write: Step = { ...plain, control: undefined, sequence: 1, ops: [set] };

  function replay(
    list: readonly Step[],
    change: (data: Uint8Array, at: number) => Uint8Array,
  ): void {
    const ledger = ledgerOf(settings);
    const [one, other] = [storeOf('lru'), storeOf('lru')];
    for (const [at, data] of entriesOf(list).entries()) {
      const entry = { index: at + 1, term: 1, kind: 'normal', data } as const;
      const result = one.apply(entry.index, data, undefined);
      ledger.applied('n0', entry, { result, store: one }, at);
      const changed = other.apply(entry.index, change(data, at), undefined);
      ledger.applied('n1', entry, { result: changed, store: other }, at);
    }
  }

  it('accepts replicas that match the reference', () => {
    expect(() => replay([open, write], (data) => data)).not.toThrow();
  });

  it('detects a replica with a different response', () => {
    const others = entriesOf([open, { ...write, sequence: 3, settled: 2 }]);
    const change = (data: Uint8Array, at: number): Uint8Array => others[at] ?? data;
    expect(() => replay([open, write], change)).toThrow('n1, entry 2: batch 0 returned');
  });

  it('detects a replica with different statistics', () => {
    const others = entriesOf([{ ...open, elapsedMs: 9 }]);
    const change = (data: Uint8Array, at: number): Uint8Array => others[at] ?? data;
    expect(() => replay([open], change)).toThrow('clusterTimeMs is 9, expected 1');
  });

  it('detects a gap in the applied entries', () => {
    const [data] = entriesOf([open]);
    const entry = { index: 2, term: 1, kind: 'normal', data: data ?? new Uint8Array(0) } as const;
    const ledger = ledgerOf(settings);
    const made = { result: undefined, store: storeOf('lru') };
    expect(() => ledger.applied('n0', entry, made, 0)).toThrow('no replica has applied 1');
  });

  it('detects a batch that executes again under another sequence number', () => {
    const ledger = ledgerOf(settings);
    const store = storeOf('lru');
    const apply = (index: number, data: Uint8Array): void => {
      const result = store.apply(index, data, undefined);
      ledger.applied('n0', { index, term: 1, kind: 'normal', data }, { result, store }, index);
    };
    const [opens, writes] = entriesOf([open, write]);
    const again = entriesOf([open, { ...write, sequence: 2 }])[1];
    apply(1, opens as Uint8Array);
    apply(2, writes as Uint8Array);
    expect(() => apply(3, again as Uint8Array)).toThrow('executed at 2 and at 3');
  });
});

describe('TTLs', () => {
  const record = {
    value: 'v',
    dataBytes: 2,
    revision: 1,
    version: 1,
    ttlMs: 100,
    expireAtMs: 100,
    tags: [],
  };
  const began = { kind: 'set', key: 'k', revision: 1, record } as const;
  const ended = { kind: 'expire', key: 'k', revision: 2, record: undefined } as const;

  function leased(): TtlCheck {
    const ttlCheck = new TtlCheck();
    ttlCheck.called('v', 1_000);
    ttlCheck.onEffect(began, 1, 1_010);
    return ttlCheck;
  }

  it('may expire only after their full length since the call', () => {
    expect(() => leased().onEffect(ended, 1, 1_100)).not.toThrow();
    expect(() => leased().onEffect(ended, 1, 1_090)).toThrow('expired at 1090 ms');
    expect(() => leased().hidden('k', 1_090)).toThrow('expired at 1090 ms');
  });

  it('must have expired for later reads under the same leader', () => {
    expect(() => leased().found('k', record, 1_110, 1)).not.toThrow();
    expect(() => leased().found('k', record, 1_120, 1)).toThrow('was found by a call at 1120 ms');
    expect(() => leased().found('k', record, 1_120, 2)).not.toThrow();
  });

  it('restart with a touch and count from its call once it has returned', () => {
    const ttlCheck = leased();
    ttlCheck.onEffect({ ...began, kind: 'touch', revision: 2 }, 1, 1_060);
    ttlCheck.touched({ key: 'k', revision: 2, invokedMs: 1_050 });
    ttlCheck.touched({ key: 'k', revision: 1, invokedMs: 2_000 });
    expect(() => ttlCheck.found('k', record, 1_160, 1)).not.toThrow();
    expect(() => ttlCheck.hidden('k', 1_140)).toThrow('expired at 1140 ms');
    expect(() => ttlCheck.hidden('k', 1_150)).not.toThrow();
  });

  it('restart with a set and end with a set that has no TTL', () => {
    const ttlCheck = leased();
    ttlCheck.onEffect({ ...began, record: { ...record, value: 'w', ttlMs: 0 } }, 1, 1_020);
    expect(() => ttlCheck.onEffect(ended, 1, 1_030)).not.toThrow();
  });
});
