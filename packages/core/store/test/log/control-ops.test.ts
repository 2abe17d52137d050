// Golden bytes for the messages that use generated code. They were written by the hand-written
// encoders of earlier releases, so existing logs and snapshots contain exactly these bytes.
import { Buffer } from 'node:buffer';
import { type AccessPolicy, CodecError, type ControlOp, createWriter } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { hex } from '../../../codec/test/support/raw.js';
import { decodeAccessPolicy, encodeAccessPolicy } from '../../src/log/access-policy.js';
import { decodeEntry, encodeEntry } from '../../src/log/entry.js';
import { readNode, writeNode } from '../../src/snapshot/format.js';

const update = {
  kind: 'updateNode',
  nodeUid: 'u',
  clientAddress: '',
  raftAddress: 'r:2',
  formatVersionMax: 0,
  leaving: false,
} as const;
const policy: AccessPolicy = {
  roles: [
    {
      name: 'r',
      grants: [
        { verb: 'read', prefix: '' },
        { verb: 'admin', prefix: '\ufeffa' },
      ],
    },
  ],
  bindings: [{ principal: '*', role: 'r' }],
  tokens: [{ name: 't', sha256: '00' }],
};
const golden: [string, ControlOp][] = [
  ['0a04080f3a00', { kind: 'openSession', owner: '' }],
  ['0a11080f3a0d0a0b636c69656e742fc3a47070', { kind: 'openSession', owner: 'client/äpp' }],
  [
    '0a18080f421408ffffffffffffff0f1209616e6f6e796d6f7573',
    { kind: 'closeSession', session: 2 ** 53 - 1, principal: 'anonymous' },
  ],
  [
    '0a19080f4a150a016e1201751a03633a312203723a32280f32017a',
    {
      kind: 'addNode',
      nodeId: 'n',
      nodeUid: 'u',
      clientAddress: 'c:1',
      raftAddress: 'r:2',
      formatVersionMax: 15,
      zone: 'z',
    },
  ],
  ['0a0c080f52080a01751a03723a32', update],
  [
    '0a12080f520e0a01751a03723a32280132003800',
    { ...update, leaving: true, zone: '', cordoned: false },
  ],
  ['0a07080f5a030a0175', { kind: 'removeNode', nodeUid: 'u' }],
  ['0a09080f72050a016e1001', { kind: 'barNode', nodeId: 'n', barred: true }],
  [
    '0a10080f7a0c080312017518808080808020',
    { kind: 'placeReplica', group: 3, nodeUid: 'u', leaves: 2 ** 40 },
  ],
  ['0a0a080f820105080310ac02', { kind: 'dropReplica', group: 3, replicaId: 300 }],
  ['0a0c080fa2010710021a01611a00', { kind: 'splitGroup', group: 0, into: 2, nodeUids: ['a', ''] }],
  [
    '0a0e080fa20109080110031a01612001',
    { kind: 'splitGroup', group: 1, into: 3, nodeUids: ['a'], isAutomatic: true },
  ],
  ['0a05080faa0100', { kind: 'endSplit', group: 0 }],
  [
    '0a18080fb2011308021002184020800128093004388080808020',
    {
      kind: 'moveSlots',
      step: 'open',
      group: 2,
      first: 64,
      end: 128,
      attempt: 9,
      portions: 4,
      revision: 2 ** 33,
    },
  ],
  [
    '0a0e080fba0109080910011a030a016b',
    { kind: 'moveKeys', attempt: 9, portion: 1, keys: Uint8Array.of(0x0a, 1, 0x6b) },
  ],
  [
    '0a06080f62020a00',
    { kind: 'setAccess', policy: { roles: [], bindings: [], tokens: [] }, expectedRevision: 0 },
  ],
  [
    '0a2c080f62280a240a110a017212020801120808031204efbbbf6112060a012a1201721a070a0174' +
      '120230301007',
    { kind: 'setAccess', policy, expectedRevision: 7 },
  ],
  ['0a06080f6a020a00', { kind: 'changeSettings', changes: {}, revision: 0 }],
  [
    '0a14080f6a100a0c080018015802a80103b801011002',
    {
      kind: 'changeSettings',
      changes: {
        entriesMax: 0,
        eviction: 'lru',
        reads: 'lease',
        autoSplit: 'off',
        ttlAfterRestart: 'reset',
      },
      revision: 2,
    },
  ],
];

function bytesOf(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'hex'));
}

describe('a control op', () => {
  it.each(golden)('keeps the encoding %s', (bytes, control) => {
    const entry = decodeEntry(bytesOf(bytes));
    expect(entry.header.control).toEqual(control);
    expect(hex(encodeEntry({ ...entry, header: { ...entry.header, control } }))).toBe(bytes);
  });
});

describe('a snapshot', () => {
  const unknownField = 'f80101';

  it('keeps the encoding of the access policy, and rejects unknown fields in it', () => {
    const bytes = '0a110a017212020801120808031204efbbbf6112060a012a1201721a070a017412023030';
    expect(hex(encodeAccessPolicy(policy))).toBe(bytes);
    expect(decodeAccessPolicy(bytesOf(bytes))).toEqual(policy);
    expect(() => decodeAccessPolicy(bytesOf(bytes + unknownField))).toThrow(CodecError);
  });

  it('keeps the encoding of a node, and rejects unknown fields in it', () => {
    const [prefix, body] = ['121c', '0a016e1201751a03633a312203723a3228ac02300f380142017a4801'];
    const node = {
      nodeId: 'n',
      nodeUid: 'u',
      clientAddress: 'c:1',
      raftAddress: 'r:2',
      replicaId: 300,
      formatVersionMax: 15,
      leaving: true,
      cordoned: true,
      zone: 'z',
    };
    const writer = createWriter();
    writeNode(writer, node);
    expect(hex(writer.finish())).toBe(prefix + body);
    expect(readNode(bytesOf(body))).toEqual(node);
    expect(() => readNode(bytesOf(body + unknownField))).toThrow(CodecError);
  });
});
