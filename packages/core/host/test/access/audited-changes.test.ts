// Audit records of admin changes: old and new values, no secrets, and a size limit.
import { type AccessPolicy, initialSettings, openPolicy, type Settings } from '@cashe/codec';
import type { NodeRecord } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { changesOf } from '../../src/access/audited-changes.js';

const settings: Settings = { ...initialSettings, entriesMax: 10, bytesMax: 1000 };
const node: NodeRecord = {
  nodeId: 'n1',
  nodeUid: 'u1',
  clientAddress: 'a:1',
  raftAddress: 'a:2',
  replicaId: 1,
  formatVersionMax: 1,
  leaving: false,
  cordoned: false,
  zone: '',
};

function stateWith(access: AccessPolicy) {
  return { settings: () => settings, access: () => access, nodes: () => [node] };
}
const state = stateWith(openPolicy);

describe('the audit record', () => {
  it('of a settings change names the settings that differ', () => {
    const changes = { entriesMax: 20, bytesMax: 1000 };
    expect(changesOf({ kind: 'changeSettings', changes }, state)).toEqual({
      entriesMax: { from: 10, to: 20 },
    });
  });

  it('of a member update has the old and new addresses', () => {
    const { replicaId: _, leaving: _leaving, ...moved } = { ...node, raftAddress: 'b:2' };
    const call = {
      kind: 'addMember',
      ...moved,
      clusterId: '',
      rejoin: false,
      roomBytes: 0,
    } as const;
    expect(changesOf(call, state)).toEqual({ raftAddress: { from: 'a:2', to: 'b:2' } });
  });

  it('of a cordon has the old and new state', () => {
    const cordoned = (kind: 'cordonMember' | 'uncordonMember', nodeId = 'n1') =>
      changesOf({ kind, nodeId }, state);
    expect(cordoned('cordonMember')).toEqual({ cordoned: { from: false, to: true } });
    expect(cordoned('uncordonMember')).toEqual({});
    expect(cordoned('cordonMember', 'nobody')).toEqual({ cordoned: { to: true } });
  });

  it('of a policy change names roles, bindings and tokens, but no hash', () => {
    const [old, fresh] = ['a'.repeat(64), 'b'.repeat(64)];
    const before: AccessPolicy = {
      roles: [{ name: 'app', grants: [{ verb: 'read', prefix: '' }] }],
      bindings: [{ principal: 'client/app', role: 'app' }],
      tokens: ['kept', 'stated', 'renewed', 'gone'].map((name) => ({ name, sha256: old })),
    };
    const policy: AccessPolicy = {
      roles: [{ name: 'app', grants: [{ verb: 'write', prefix: 'a' }] }],
      bindings: [],
      tokens: [
        { name: 'kept', sha256: '' },
        { name: 'stated', sha256: old },
        { name: 'renewed', sha256: fresh },
        { name: 'new', sha256: fresh },
      ],
    };
    const call = { kind: 'setAccess', policy, expectedRevision: 1 } as const;
    const changes = changesOf(call, stateWith(before));
    expect(changes).toEqual({
      'role app': { from: 'read ""', to: 'write "a"' },
      'binding client/app app': { from: 'bound' },
      'token gone': { from: 'known' },
      'token new': { to: 'known' },
      'token renewed': { to: 'another secret' },
    });
    expect(JSON.stringify(changes)).not.toMatch(/aaaa|bbbb/);
  });

  it('of a large policy change is truncated, with a count of the rest', () => {
    const tokens = Array.from({ length: 100 }, (_, i) => ({ name: `t${i}`, sha256: 'a' }));
    const call = { kind: 'setAccess', expectedRevision: 1 } as const;
    const changes = changesOf({ ...call, policy: { ...openPolicy, tokens } }, state) ?? {};
    expect(Object.keys(changes)).toHaveLength(33);
    expect(changes['…']).toEqual({ to: '68 more' });
  });
});
