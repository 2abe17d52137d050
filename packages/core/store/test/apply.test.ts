import {
  Code,
  DecodedOp,
  decodeOps,
  deriveLimits,
  keySpanOf,
  openPolicy,
  opFor,
  validateSettings,
} from '@cashe/codec';
import { encodeEntry } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { checkInvariants, createStore, decodeForApply, StateMachineError } from '../src/index.js';
import {
  batchOf,
  counted,
  Driver,
  defaultSettings,
  payloadOf,
  restore,
  setOp,
  snapshotOf,
  text,
} from './support/driver.js';

describe('batch responses', () => {
  it('carry the first revision; each change takes the next one', () => {
    const driver = new Driver();
    driver.set('old', 'x');
    const response = driver.write([setOp('a', '1'), opFor.delete('old'), setOp('a', '2')]);
    expect(response).toEqual({ code: Code.OK, firstRevision: 2, exceptions: [] });
    expect(driver.read('a')).toMatchObject({ revision: 4, version: 2 });
  });

  it('list the ops that changed nothing, which take no revision', () => {
    const driver = new Driver();
    const ops = [opFor.delete('none'), setOp('a', '1'), setOp('b', '2'), setOp('c', '3')];
    const rejections = [{ index: 2, code: Code.PERMISSION_DENIED }];
    const response = driver.write(ops, { rejections });
    expect(response).toEqual({
      code: Code.OK,
      firstRevision: 1,
      exceptions: [
        { index: 0, code: Code.NOT_FOUND, message: '', revision: 0 },
        {
          index: 2,
          code: Code.PERMISSION_DENIED,
          message: 'the principal may not do this',
          revision: 0,
        },
      ],
    });
    expect(driver.get('b')).toBeUndefined();
    expect(driver.read('c').revision).toBe(2);
  });

  it('have revision 0 when nothing changed', () => {
    expect(new Driver().delete('none').firstRevision).toBe(0);
  });

  it('share one empty list of per-op results', () => {
    const driver = new Driver();
    expect(driver.set('a', '1').exceptions).toBe(driver.set('a', '2').exceptions);
  });
});

describe('ops in an existing log', () => {
  it('are applied even if they would be rejected today', () => {
    const limits = deriveLimits(1024);
    const driver = new Driver({ valueBytesMax: limits.valueBytesMax });
    const op = setOp('a', 'x'.repeat(2000));
    expect(decodeOps(batchOf([op]), { kind: 'write', limits })).toMatchObject({
      rejections: [{ index: 0, code: Code.TOO_LARGE }],
    });
    expect(driver.write([op])).toMatchObject({ code: Code.OK, exceptions: [] });
    expect(driver.get('a')).toHaveLength(2000);
  });
});

describe('versions', () => {
  it('count the writes of a key and start again after a delete', () => {
    const driver = new Driver();
    driver.set('a', '1');
    driver.set('a', '2');
    expect(driver.read('a').version).toBe(2);
    driver.delete('a');
    driver.set('a', '3');
    expect(driver.read('a')).toMatchObject({ version: 1, revision: 4 });
  });
});

describe('reads', () => {
  it('report a miss and a hit', () => {
    const driver = new Driver();
    driver.set('a', 'value', 500);
    expect(driver.read('none')).toMatchObject({ found: false, revision: 0, ttlMs: undefined });
    expect(driver.read('a')).toEqual({
      found: true,
      value: expect.any(Uint8Array),
      revision: 1,
      version: 1,
      ttlMs: 500,
      code: Code.UNSPECIFIED,
      message: '',
    });
    expect(driver.machine.read(DecodedOp.of(opFor.has('a')), 0)).toMatchObject({ found: true });
    expect(driver.machine.read(DecodedOp.of(opFor.has('none')), 0)).toMatchObject({ found: false });
  });

  it('reject a write op', () => {
    const { machine } = new Driver();
    expect(machine.read(DecodedOp.of(opFor.delete('a')), 0).code).toBe(Code.INVALID_ARGUMENT);
  });

  it('return a view that no later write changes', () => {
    const driver = new Driver();
    driver.set('a', 'first');
    const { value } = driver.read('a');
    for (let at = 0; at < 5000; at++) driver.set('a', `other${at}`);
    expect(Buffer.from(value).toString()).toBe('first');
  });

  it('do not depend on the buffer the entry came in', () => {
    const driver = new Driver();
    driver.session = driver.open();
    const envelope = driver.envelope({ sequence: 1, firstOutstanding: 1 });
    const data = encodeEntry(payloadOf({ envelopes: [envelope] }, [batchOf([setOp('a', 'v')])]));
    driver.machine.apply(2, data, undefined);
    data.fill(0);
    expect(driver.get('a')).toBe('v');
  });

  it('find empty values and values of any size', () => {
    const driver = new Driver();
    for (const size of [0, 1, 8192, 8193, 70_000, 1 << 20]) {
      driver.set(`size${size}`, 'x'.repeat(size));
    }
    for (const size of [0, 1, 8192, 8193, 70_000, 1 << 20]) {
      expect(driver.get(`size${size}`)?.length).toBe(size);
    }
  });
});

describe('a corrupt log', () => {
  it('throws on a gap in the indexes', () => {
    const { machine } = new Driver();
    expect(() => machine.skip(2)).toThrow(StateMachineError);
    machine.skip(1);
    expect(() => machine.apply(1, new Uint8Array(0), undefined)).toThrow(StateMachineError);
  });

  it('throws on a malformed entry', () => {
    const { machine } = new Driver();
    expect(() => machine.apply(1, text('no entry'), undefined)).toThrow(StateMachineError);
  });

  it('throws on a newer format', () => {
    const { machine } = new Driver();
    const data = encodeEntry(payloadOf({}));
    const at = data.indexOf(0x08) + 1;
    data[at] = 99;
    expect(() => machine.apply(1, data, undefined)).toThrow(/newer than/);
  });

  it('throws on a batch that does not match its envelope', () => {
    const other = new Driver();
    other.session = other.open();
    const envelope = other.envelope({ sequence: 1, firstOutstanding: 1, opCount: 2 });
    const batch = batchOf([setOp('a', '1')]);
    expect(() => other.entry({ envelopes: [envelope] }, [batch])).toThrow(StateMachineError);
  });

  it('throws on a read in a write batch', () => {
    const other = new Driver();
    other.session = other.open();
    const envelope = other.envelope({ sequence: 1, firstOutstanding: 1 });
    const payload = payloadOf({ envelopes: [envelope] }, [batchOf([setOp('a', '1')])]);
    const ops = [[DecodedOp.of(opFor.get('a'))]];
    const decoded = { ...decodeForApply(encodeEntry(payload)), ops };
    expect(() => other.machine.apply(2, encodeEntry(payload), decoded)).toThrow(StateMachineError);
  });
});

describe('digests', () => {
  it('differ when anything differs, and are kept by index', () => {
    const driver = new Driver();
    const seen = new Set<string>();
    const note = () => seen.add(JSON.stringify({ ...driver.machine.digest(), index: 0 }));
    note();
    driver.session = driver.open();
    note();
    driver.set('a', '1');
    note();
    driver.set('a', '1');
    note();
    driver.set('a', '1', 5);
    note();
    driver.entry({ recencyHints: ['a'].map(keySpanOf) });
    note();
    driver.clock(3);
    note();
    expect(seen.size).toBe(7);
    const { appliedIndex } = driver.machine;
    expect(driver.machine.digestAt(appliedIndex)).toEqual(driver.machine.digest());
    expect(driver.machine.digestAt(appliedIndex + 1)).toBeUndefined();
    expect(driver.machine.digestAt(0)).toBeUndefined();
  });

  it('match a recount, also for batches large enough to be prefetched', () => {
    const driver = new Driver();
    for (let first = 0; first < 20_000; first += 5_000) {
      driver.write(Array.from({ length: 5_000 }, (_, at) => setOp(`k${first + at}`, 'value')));
    }
    const ops = Array.from({ length: 200 }, (_, at) => {
      const key = `k${at * 7}`;
      return [setOp(key, 'v'), opFor.delete(key), setOp(key, 'new'), opFor.touch(key, 1_000)];
    }).flat();
    const { exceptions } = driver.write(ops, {
      rejections: [{ index: 5, code: Code.PERMISSION_DENIED }],
    });
    expect(exceptions.map(({ index }) => index)).toEqual([5]);
    checkInvariants(driver.machine);
    const copy = restore([snapshotOf(driver.machine)], driver.machine.appliedIndex);
    checkInvariants(copy);
    expect(copy.digest()).toEqual(driver.machine.digest());
  });

  it('cover the LRU order', () => {
    const digests = [
      ['a', 'b'],
      ['b', 'a'],
    ].map((keys) => {
      const driver = new Driver();
      driver.write([setOp('a', '1'), setOp('b', '1')]);
      driver.entry({ recencyHints: keys.map(keySpanOf) });
      return driver.machine.digest();
    });
    expect(digests[0]).not.toEqual(digests[1]);
  });

  it('are kept for no-op entries too, and old ones are dropped', () => {
    const { machine } = new Driver();
    for (let index = 1; index <= 8193; index++) machine.skip(index);
    expect(machine.digestAt(1)).toBeUndefined();
    expect(machine.digestAt(2)).toBeDefined();
  });

  it('carried by an entry are returned', () => {
    const driver = new Driver();
    const digest = { index: 0, high: 1, low: 2 };
    expect(driver.entry({ digest }).digest).toEqual(digest);
  });
});

describe('charged bytes', () => {
  it('are a fixed overhead plus the UTF-8 key and the value', () => {
    const driver = new Driver();
    driver.set('a', '123');
    expect(driver.machine.stats().bytes).toBe(counted(1, 3));
    driver.set('\u00e9', '');
    expect(driver.machine.stats().bytes).toBe(counted(1, 3) + counted(2, 0));
  });
});

describe('settings', () => {
  it('are valid at their defaults', () => {
    expect(validateSettings(defaultSettings)).toBeUndefined();
  });

  it.each([
    { entriesMax: -1 },
    { bytesMax: 0 },
    { bytesMax: 1.5 },
    { replicationFactor: 0 },
    { valueBytesMax: 1 },
    { valueBytesMax: 1 << 30 },
    { sessionsMax: 0 },
    { sessionWindow: 1 << 20 },
    { sessionBytesMax: Number.NaN },
    { sessionIdleMs: 0 },
  ])('%j is rejected, naming the setting', (fields) => {
    const settings = { ...defaultSettings, ...fields };
    expect(validateSettings(settings)).toMatch(Object.keys(fields)[0]!);
    const genesis = {
      groupId: 0,
      groupCount: 1,
      hashSeed: 1,
      settings,
      nodes: [],
      access: openPolicy,
    };
    expect(() => createStore(genesis)).toThrow(StateMachineError);
  });

  it('have different hashes when they differ', () => {
    const hashes = [
      {},
      { entriesMax: 1 },
      { bytesMax: 1 },
      { eviction: 'noeviction' as const },
    ].map((fields) => new Driver(fields).machine.settingsHash());
    expect(new Set(hashes).size).toBe(4);
    expect(new Driver().machine.settingsHash()).toBe(hashes[0]);
    expect(hashes.every((hash) => Number.isInteger(hash) && hash >= 0)).toBe(true);
  });
});
