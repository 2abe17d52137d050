/** Group 0's membership table. */
import { BASE_FORMAT, Code, type ControlOp, openPolicy } from '@cashe/codec';
import { encodeEntry } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { BANNED_MAX, createStore, NODES_MAX } from '../../src/index.js';
import {
  Driver,
  defaultSettings,
  payloadOf,
  restore,
  scanAll,
  snapshotOf,
} from '../support/driver.js';

function add(nodeId: string, nodeUid: string, fields = {}): ControlOp {
  return {
    kind: 'addNode',
    nodeId,
    nodeUid,
    clientAddress: `${nodeId}:1`,
    raftAddress: `${nodeId}:2`,
    formatVersionMax: BASE_FORMAT,
    zone: '',
    ...fields,
  };
}

function update(nodeUid: string, fields = {}): ControlOp {
  return {
    kind: 'updateNode',
    nodeUid,
    clientAddress: '',
    raftAddress: '',
    formatVersionMax: 0,
    leaving: false,
    ...fields,
  };
}

const bar = (nodeId: string, barred = true): ControlOp => ({ kind: 'barNode', nodeId, barred });

describe('banned node ids', () => {
  it('cannot be used by a new node until they are readmitted', () => {
    const driver = new Driver();
    driver.control(add('n1', 'u1'));
    expect(driver.entry({ control: bar('n1') })).toMatchObject({ metaChanged: true });
    // A ban does not affect a current member, which can still change its address.
    expect(driver.control(add('n1', 'u1', { raftAddress: 'x:2' })).code).toBe(Code.OK);
    driver.control({ kind: 'removeNode', nodeUid: 'u1' });
    expect(driver.control(add('n1', 'u1'))).toEqual({
      code: Code.PERMISSION_DENIED,
      message: 'node n1 was removed: an admin has to readmit it',
    });
    driver.control(bar('n1', false));
    expect(driver.control(add('n1', 'u2')).code).toBe(Code.OK);
    expect(driver.machine.bannedIds()).toEqual([]);
  });

  it('are in the digest and snapshots', () => {
    const driver = new Driver({ entryBytes: 0 });
    driver.control(bar('n1'));
    driver.control(bar('n2'));
    driver.control(bar('n2'));
    const bytes = snapshotOf(driver.machine);
    const copy = restore([bytes], 3);
    expect(copy.bannedIds()).toEqual(['n1', 'n2']);
    expect(copy.digest()).toEqual(driver.machine.digest());
    const other = new Driver({ entryBytes: 0 });
    other.control(bar('n1'));
    other.control(bar('n3'));
    other.control(bar('n3'));
    expect(other.machine.digest()).not.toEqual(driver.machine.digest());
  });

  it('are limited in number', () => {
    const driver = new Driver();
    for (let at = 0; at < BANNED_MAX; at++) driver.control(bar(`n${at}`));
    expect(driver.control(bar('more'))).toMatchObject({ code: Code.RESOURCE_EXHAUSTED });
    expect(driver.control(bar('n0')).code).toBe(Code.OK);
    driver.control(bar('n0', false));
    expect(driver.control(bar('more')).code).toBe(Code.OK);
  });
});

describe('a node’s zone and cordon', () => {
  const hasZone = add('n1', 'u1', { zone: 'west' });

  it('change only when specified, and can be cleared', () => {
    const driver = new Driver();
    driver.control(hasZone);
    const found = (control: ControlOp): unknown => {
      expect(driver.control(control).code).toBe(Code.OK);
      const [node] = driver.machine.nodes();
      return [node?.zone, node?.cordoned];
    };
    expect(found(update('u1', { clientAddress: 'x:1' }))).toEqual(['west', false]);
    expect(found(update('u1', { cordoned: true }))).toEqual(['west', true]);
    expect(found(update('u1', { zone: 'east' }))).toEqual(['east', true]);
    expect(found(update('u1', { zone: '' }))).toEqual(['', true]);
    expect(found(hasZone)).toEqual(['west', true]);
    expect(found(update('u1', { cordoned: false }))).toEqual(['west', false]);
  });

  it('are in the digest and snapshots, which are unchanged without them', () => {
    const digests = [update('u1'), update('u1', { cordoned: true }), update('u1', { zone: 'a' })];
    const found = digests.map((control) => {
      const driver = new Driver({ entryBytes: 0 });
      driver.entry({ formatVersion: 1, control: add('n1', 'u1', { formatVersionMax: 10 }) });
      driver.control(control);
      const bytes = snapshotOf(driver.machine);
      const copy = restore([bytes], 2);
      expect(copy.nodes()).toEqual(driver.machine.nodes());
      expect(copy.digest()).toEqual(driver.machine.digest());
      const { high, low } = copy.digest();
      return [high, low];
    });
    expect(new Set(found.map(String)).size).toBe(3);
    // The digest that releases before format 10 computed for the same node.
    expect(found[0]).toEqual([649070942, 2471956083]);
  });
});

describe('nodes', () => {
  it('are admitted with the index of the entry as replica id', () => {
    const driver = new Driver();
    driver.machine.skip(1);
    const { metaChanged } = driver.entry({ control: add('n1', 'u1') });
    expect(metaChanged).toBe(true);
    expect(driver.machine.nodes()).toEqual([
      {
        nodeId: 'n1',
        nodeUid: 'u1',
        clientAddress: 'n1:1',
        raftAddress: 'n1:2',
        replicaId: 2,
        formatVersionMax: BASE_FORMAT,
        leaving: false,
        cordoned: false,
        zone: '',
      },
    ]);
  });

  it('that retry keep their replica id and may change their address', () => {
    const driver = new Driver();
    driver.control(add('n1', 'u1'));
    expect(driver.control(add('n1', 'u1', { clientAddress: 'moved:1' })).code).toBe(Code.OK);
    expect(driver.machine.nodes()).toMatchObject([{ clientAddress: 'moved:1', replicaId: 1 }]);
  });

  it('with a known id but another uid are rejected with a remedy', () => {
    const driver = new Driver();
    driver.control(add('n1', 'u1'));
    const { control, metaChanged } = driver.entry({ control: add('n1', 'u2') });
    expect(control).toEqual({
      code: Code.INVALID_ARGUMENT,
      message:
        'node n1 is a member with the uid u1, not u2: ' +
        'remove node n1 first, or start the new node under another id',
    });
    expect(metaChanged).toBe(false);
    driver.control({ kind: 'removeNode', nodeUid: 'u1' });
    expect(driver.control(add('n1', 'u2')).code).toBe(Code.OK);
    expect(driver.machine.nodes()).toMatchObject([{ nodeUid: 'u2', replicaId: 4 }]);
  });

  it('with a known uid but another id are rejected', () => {
    const driver = new Driver();
    driver.control(add('n1', 'u1'));
    expect(driver.control(add('n2', 'u1'))).toMatchObject({
      code: Code.INVALID_ARGUMENT,
      message: expect.stringContaining('is a member as n1'),
    });
  });

  it('on an older release cannot join', () => {
    const response = new Driver().control(add('n1', 'u1', { formatVersionMax: BASE_FORMAT - 1 }));
    expect(response).toMatchObject({ code: Code.INVALID_ARGUMENT });
  });

  it('that a stored entry of an older format has added can be removed', () => {
    const driver = new Driver();
    driver.entry({ formatVersion: 1, control: add('n1', 'u1', { formatVersionMax: 14 }) });
    driver.control(add('n2', 'u2'));
    const controls: ControlOp[] = [
      bar('n1'),
      update('u1', { leaving: true }),
      { kind: 'removeNode', nodeUid: 'u1' },
    ];
    for (const control of controls) expect(driver.control(control).code).toBe(Code.OK);
    expect(driver.machine.nodes()).toMatchObject([{ nodeId: 'n2' }]);
  });

  it('update only the given fields, and cannot undo leaving', () => {
    const driver = new Driver();
    driver.control(add('n1', 'u1'));
    driver.control(add('n2', 'u2'));
    expect(driver.control(update('u1', { raftAddress: 'x:9', leaving: true })).code).toBe(Code.OK);
    expect(driver.control(update('u1', { formatVersionMax: 3 })).code).toBe(Code.OK);
    const record = { clientAddress: 'n1:1', raftAddress: 'x:9', formatVersionMax: 3 };
    expect(driver.machine.nodes()[0]).toMatchObject({ ...record, leaving: true });
  });

  it('cannot all leave: the last member is rejected', () => {
    const driver = new Driver();
    driver.control(add('n1', 'u1'));
    driver.control(add('n2', 'u2'));
    expect(driver.control(update('u1', { leaving: true })).code).toBe(Code.OK);
    expect(driver.control(update('u2', { leaving: true })).code).toBe(Code.INVALID_ARGUMENT);
    expect(driver.machine.nodes().map((node) => node.leaving)).toEqual([true, false]);
  });

  it('never get the replica id of an initial member', () => {
    const member = { nodeId: 'f', nodeUid: 'uf', clientAddress: 'f:1', raftAddress: 'f:2' };
    const state = { leaving: false, cordoned: false, zone: '' };
    const nodes = [{ ...member, replicaId: 2, formatVersionMax: 1, ...state }];
    const machine = createStore({
      groupId: 0,
      groupCount: 1,
      hashSeed: 1,
      settings: defaultSettings,
      nodes,
      access: openPolicy,
    });
    const entry = encodeEntry(payloadOf({ control: add('n1', 'u1') }));
    const codes = [1, 2, 3].map((index) => machine.apply(index, entry, undefined).control?.code);
    expect(codes).toEqual([Code.BUSY, Code.BUSY, Code.OK]);
    expect(machine.nodes().map((node) => node.replicaId)).toEqual([2, 3]);
  });

  it('that are unknown are not found', () => {
    const driver = new Driver();
    expect(driver.control(update('u1')).code).toBe(Code.NOT_FOUND);
    expect(driver.control({ kind: 'removeNode', nodeUid: 'u1' }).code).toBe(Code.NOT_FOUND);
  });

  it('are limited in number', () => {
    const driver = new Driver();
    for (let at = 0; at < NODES_MAX; at++) driver.control(add(`n${at}`, `u${at}`));
    expect(driver.control(add('one', 'more')).code).toBe(Code.RESOURCE_EXHAUSTED);
  });

  it('are recorded in group 0 only', () => {
    const driver = new Driver({}, { groupId: 1 });
    expect(driver.control(add('n1', 'u1')).code).toBe(Code.INVALID_ARGUMENT);
    expect(driver.machine.nodes()).toEqual([]);
  });

  it('appear in a snapshot as of its start', () => {
    const driver = new Driver();
    driver.control(add('n1', 'u1', { nodeId: 'n1' }));
    const { machine } = driver;
    machine.beginSnapshot();
    driver.control(update('u1', { leaving: true }));
    const copy = restore(scanAll(machine), 1);
    expect(copy.nodes()).toMatchObject([{ nodeId: 'n1', leaving: false }]);
    expect(copy.digest()).toEqual(machine.digestAt(1));
  });
});
