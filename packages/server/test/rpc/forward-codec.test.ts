// Tests that forwarded access and settings requests, and their responses, survive encoding.
import {
  CodecError,
  decodeForwardRequest,
  decodeForwardResponse,
  initialSettings,
  Outcome,
} from '@cashe/codec';
import type { AdminCall, AdminResponse } from '@cashe/host';
import { describe, expect, it } from '@jest/globals';
import {
  decodeAdminCall,
  decodeForwardedResponse,
  encodeForwardedCall,
  encodeForwardedResponse,
} from '../../src/rpc/forward-codec.js';
import { originOf } from '../support/origins.js';

const policy = {
  roles: [{ name: 'r', grants: [{ verb: 'admin', prefix: '' } as const] }],
  bindings: [{ principal: 'token/ci', role: 'r' }],
  tokens: [{ name: 'ci', sha256: 'a'.repeat(64) }],
};

function forwarded(call: AdminCall): AdminCall {
  const pieces = encodeForwardedCall(
    { kind: 'admin', call, origin: originOf('admin/ops'), remainingMs: 5 },
    7,
  );
  const request = decodeForwardRequest(Buffer.concat(pieces));
  if (request.kind !== 'admin') throw new Error(`a ${request.kind} arrived`);
  const { transmission, call: arrived } = decodeAdminCall(request.admin);
  if (arrived === undefined) throw new Error('the caller left');
  expect([transmission, arrived.origin, arrived.remainingMs]).toEqual([
    7,
    originOf('admin/ops'),
    5,
  ]);
  return arrived.call;
}

function responded(reply: AdminResponse): unknown {
  const response = decodeForwardResponse(Buffer.concat(encodeForwardedResponse(reply, 9)));
  if (response.kind === 'hello') throw new Error('a hello arrived');
  const decoded = decodeForwardedResponse(response);
  expect(decoded.transmission).toBe(9);
  return decoded.reply;
}

describe('a forwarded call about access or settings', () => {
  it.each<AdminCall>([
    { kind: 'getAccess' },
    { kind: 'setAccess', policy, expectedRevision: 3 },
    { kind: 'getSettings' },
    { kind: 'changeSettings', changes: { entriesMax: 0, eviction: 'noeviction' } },
    { kind: 'changeSettings', changes: { bytesMax: 2 ** 40, sessionIdleMs: 1 } },
  ])('round-trips its request: %j', (call) => {
    expect(forwarded(call)).toEqual(call);
  });

  it.each<AdminResponse>([
    { kind: 'admin', result: 'access', policy, revision: 2 },
    { kind: 'admin', result: 'accessSet', revision: 4 },
    {
      kind: 'admin',
      result: 'settings',
      settings: { ...initialSettings, entriesMax: 5 },
      revision: 6,
    },
    { kind: 'admin', result: 'rejected', code: 17, outcome: Outcome.NOT_COMMITTED, message: 'no' },
  ])('round-trips its response: %j', (response) => {
    expect(responded(response)).toEqual(response);
  });

  it('without a body is rejected', () => {
    // ForwardedAdmin { set_access = 9 {} } and { change_settings = 11 {} }
    for (const field of [9, 11]) {
      const bytes = Uint8Array.from([field * 8 + 2, 0]);
      expect(() => decodeAdminCall(bytes)).toThrow(CodecError);
    }
  });
});
