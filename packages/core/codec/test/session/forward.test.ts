import {
  CodecError,
  decodeForwardRequest,
  decodeForwardResponse,
  encodeForwardRequest,
  encodeForwardResponse,
  type ForwardRequest,
  type ForwardResponse,
  type Origin,
} from '@cashe/codec';
import {
  ForwardedAdmin,
  ForwardedAdminAnswer,
  ForwardRequest as GeneratedRequest,
  ForwardResponse as GeneratedResponse,
  PeerHello,
} from '@cashe/proto';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import {
  closeSession,
  openSession,
  readBatch,
  readResponse,
  sessionCallResponse,
  text,
  uint64,
  writeBatch,
  writeResponse,
} from '../support/arbitraries.js';
import { asCase, generatedExceptions } from '../support/generated.js';
import { holds } from '../support/holds.js';
import { bytesField, bytesOf, hex, textField } from '../support/raw.js';

const hello = fc.record({ clusterId: text, nodeId: text }).map((fields) => ({
  kind: 'hello' as const,
  hello: PeerHello.encode(PeerHello.fromPartial(fields)).finish(),
}));
const admin = fc
  .record({ transmission: uint64, principal: text })
  .map((fields) => ForwardedAdmin.encode(ForwardedAdmin.fromPartial(fields)).finish());
const adminResponse = fc
  .record({ transmission: uint64, message: text })
  .map((fields) => ForwardedAdminAnswer.encode(ForwardedAdminAnswer.fromPartial(fields)).finish());
const origin = fc.record({ principal: text, address: text });
const recencyHints = fc.array(
  fc.uint8Array().map((key) => Buffer.from(key).toString('latin1')),
  { minLength: 1 },
);
const kind = <T extends string>(name: T): fc.Arbitrary<T> => fc.constant(name);

const request: fc.Arbitrary<ForwardRequest> = fc.oneof(
  hello,
  fc.record({ kind: kind('write'), batch: writeBatch, origin }),
  fc.record({ kind: kind('write'), batch: writeBatch, origin, recencyHints }),
  fc.record({ kind: kind('read'), batch: readBatch, origin }),
  fc.record({ kind: kind('open'), open: openSession, origin }),
  fc.record({ kind: kind('close'), close: closeSession, origin }),
  fc.record({ kind: kind('admin'), admin }),
);
const response: fc.Arbitrary<ForwardResponse> = fc.oneof(
  hello,
  writeResponse,
  readResponse,
  sessionCallResponse,
  fc.record({ kind: kind('admin'), admin: adminResponse }),
);

/** Moves the fields of `origin` to the top level of the message, where they are on the wire. */
function flat<T extends { readonly origin: Origin }>({ origin, ...rest }: T) {
  return { ...rest, ...origin };
}

function generatedRequest(message: ForwardRequest): Uint8Array {
  const encode = (one: Parameters<typeof GeneratedRequest.fromPartial>[0]): Uint8Array =>
    GeneratedRequest.encode(GeneratedRequest.fromPartial(one)).finish();
  switch (message.kind) {
    case 'hello':
      return encode({ kind: { $case: 'hello', value: PeerHello.decode(message.hello) } });
    case 'admin':
      return encode({ kind: { $case: 'admin', value: ForwardedAdmin.decode(message.admin) } });
    case 'write': {
      const hints = message.recencyHints?.map((key) => Buffer.from(key, 'latin1'));
      return encode({ kind: asCase({ ...flat(message), recencyHints: hints }) });
    }
    case 'read':
      return encode({ kind: asCase(flat(message)) });
    case 'open':
      return encode({ kind: asCase(flat(message)) });
    case 'close':
      return encode({ kind: asCase(flat(message)) });
  }
}

function generatedResponse(message: ForwardResponse): Uint8Array {
  const encode = (one: Parameters<typeof GeneratedResponse.fromPartial>[0]): Uint8Array =>
    GeneratedResponse.encode(GeneratedResponse.fromPartial(one)).finish();
  switch (message.kind) {
    case 'hello':
      return encode({ kind: { $case: 'hello', value: PeerHello.decode(message.hello) } });
    case 'admin': {
      const value = ForwardedAdminAnswer.decode(message.admin);
      return encode({ kind: { $case: 'admin', value } });
    }
    case 'write':
      return encode({
        kind: asCase({ ...message, exceptions: generatedExceptions(message.exceptions) }),
      });
    case 'read':
      return encode({ kind: asCase({ ...message, results: [...message.results] }) });
    case 'session':
      return encode({ kind: asCase(message) });
  }
}

describe('Forward messages', () => {
  it('from the forwarding node encode and decode like generated code', () => {
    holds(
      fc.property(request, (message) => {
        const expected = generatedRequest(message);
        expect(hex(encodeForwardRequest(message))).toBe(hex(expected));
        expect(decodeForwardRequest(expected)).toEqual(message);
      }),
      { numRuns: 300 },
    );
  });

  it('from the leader encode and decode like generated code', () => {
    holds(
      fc.property(response, (message) => {
        const expected = generatedResponse(message);
        expect(hex(encodeForwardResponse(message))).toBe(hex(expected));
        expect(decodeForwardResponse(expected)).toEqual(message);
      }),
      { numRuns: 300 },
    );
  });

  it('skip unknown fields', () => {
    const message = bytesOf(
      bytesField(2, [...bytesField(1, []), ...textField(2, 'p'), ...textField(9, 'new')]),
    );
    expect(decodeForwardRequest(message)).toMatchObject({
      kind: 'write',
      origin: { principal: 'p', address: '' },
    });
  });

  it.each<readonly [string, Uint8Array]>([
    ['no kind', bytesOf()],
    ['two kinds', bytesOf(bytesField(1, []), bytesField(1, []))],
    ['no body in the call', bytesOf(bytesField(2, textField(2, 'p')))],
    ['a body cut off', bytesOf(bytesField(2, [0x0a, 3, 8]))],
  ])('are rejected with %s', (_, bytes) => {
    expect(() => decodeForwardRequest(bytes)).toThrow(CodecError);
  });
});
