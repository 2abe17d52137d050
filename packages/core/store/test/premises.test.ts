import { bytesField, bytesOfBinary, Code } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { decodeEntry, encodeEntry, entryBytesMax } from '../src/index.js';
import { Driver, payloadOf } from './support/driver.js';
import { commit, effectFor } from './support/effects.js';

/** Evaluates an update of `k`, lets something else happen, and then applies the round. */
function applyAfter(between: (driver: Driver) => unknown): [Code, string | undefined] {
  const driver = new Driver();
  driver.set('k', 'old');
  const view = driver.machine.recordingView(0);
  view.lookup('k', false);
  between(driver);
  driver.sequence++;
  const header = {
    clusterTimeMs: 0,
    evaluatedAfter: driver.machine.appliedIndex,
    envelopes: [driver.envelope({})],
    premises: { keys: view.seen, roomBytes: 0, roomEntries: 0 },
  };
  const change = bytesField(2, effectFor.update('k', 'new'));
  const batch = bytesOfBinary(bytesField(1, bytesField(1, '') + change));
  return [driver.entry(header, [batch]).responses[0]!.code, driver.get('k')];
}

describe('an early round', () => {
  it('is applied after a write to another key', () => {
    expect(applyAfter((driver) => driver.set('other', 'v'))).toEqual([Code.OK, 'new']);
  });

  it('is rejected by a write or a deletion', () => {
    expect(applyAfter((driver) => driver.set('k', 'old'))).toEqual([Code.BUSY, 'old']);
    expect(applyAfter((driver) => driver.delete('k'))).toEqual([Code.BUSY, undefined]);
  });

  it('is rejected by a new TTL', () => {
    const expire = (driver: Driver) => commit(driver, [effectFor.expire('k', 500)]);
    expect(applyAfter(expire)).toEqual([Code.BUSY, 'old']);
  });

  it('is rejected by a later cluster time', () => {
    expect(applyAfter((driver) => driver.clock(1))).toEqual([Code.BUSY, 'old']);
  });

  it('is rejected if its session is gone', () => {
    const close = (driver: Driver) =>
      driver.control({ kind: 'closeSession', session: driver.session, principal: 'alice' });
    expect(applyAfter(close)).toEqual([Code.BUSY, 'old']);
  });

  it('cannot express a scan in its premises', () => {
    const view = new Driver().machine.recordingView(0);
    view.lookup('k', false);
    expect(view.sawMore).toBe(false);
    view.scan(0, 0, 10);
    expect(view.sawMore).toBe(true);
  });

  it('keeps binary keys and large numbers in the log, within its size bound', () => {
    const large = Number.MAX_SAFE_INTEGER;
    const key = { key: '\xff\x03\0'.repeat(9000), revision: large, expireAtMs: large };
    const premises = { keys: Array(200).fill(key), roomBytes: large, roomEntries: large };
    const payload = payloadOf({ evaluatedAfter: 1, premises });
    const data = encodeEntry(payload);
    expect(decodeEntry(data)).toEqual(payload);
    expect(data.length).toBeLessThanOrEqual(entryBytesMax(payload));
    expect(() => encodeEntry(payloadOf({ premises }))).toThrow('only in a round');
  });
});
