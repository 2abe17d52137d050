// Unit tests of AccessGuard: what it passes through, how its denials combine with decoder errors,
// and what it audits.

import {
  type AccessPolicy,
  Code,
  DecodedOp,
  encodeTransaction,
  openPolicy,
  opFor,
  type Transaction,
} from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { originOf } from '../../../../server/test/support/origins.js';
import { AccessGuard, type AuditEvent } from '../../src/access/access-guard.js';

const policy: AccessPolicy = {
  roles: [{ name: 'a', grants: [{ verb: 'write', prefix: 'a' }] }],
  bindings: [{ principal: 'client/app', role: 'a' }],
  tokens: [],
};

const write = (key: string): DecodedOp => DecodedOp.of(opFor.delete(key));

function guardOf(
  found: AccessPolicy,
  withDataOps = false,
): { guard: AccessGuard; events: AuditEvent[] } {
  const events: AuditEvent[] = [];
  const audit = { withDataOps, record: (event: AuditEvent) => void events.push(event) };
  return { guard: new AccessGuard(() => found, { tlsOn: true, audit }), events };
}

const tooLarge = { index: 1, code: Code.TOO_LARGE, message: 'the value is too large' };
const batch = {
  ops: [write('b'), undefined, write('c')],
  rejections: [tooLarge],
};

describe('a batch', () => {
  it('passes unchanged if the policy is open or no op is denied', () => {
    expect(guardOf(openPolicy).guard.checkOps(originOf('client/app'), 'write', batch)).toBe(batch);
    const mine = { ops: [write('a'), write('aa')], rejections: [] };
    expect(guardOf(policy).guard.checkOps(originOf('client/app'), 'write', mine)).toBe(mine);
  });

  it("lists rejections in op order, and keeps the decoder's own errors", () => {
    const { ops, rejections } = guardOf(policy).guard.checkOps(
      originOf('client/app'),
      'write',
      batch,
    );
    expect(ops).toEqual([undefined, undefined, undefined]);
    expect(rejections.map(({ index, code }) => [index, code])).toEqual([
      [0, Code.PERMISSION_DENIED],
      [1, Code.TOO_LARGE],
      [2, Code.PERMISSION_DENIED],
    ]);
    expect(rejections[1]).toBe(tooLarge);
  });

  it('is audited once, with the counts of denied and permitted ops', () => {
    const { guard, events } = guardOf(policy, true);
    const mixed = { ops: ['a1', 'b', 'a2', 'c', 'd'].map(write), rejections: [] };
    guard.checkOps(originOf('client/app'), 'write', mixed);
    const common = { origin: originOf('client/app'), action: 'write' };
    expect(events).toEqual([
      { ...common, target: 'b', ops: 3, outcome: 'denied' },
      { ...common, target: 'a1', ops: 2, outcome: 'allowed' },
    ]);
  });

  it('stays denied and is not audited again when it is rechecked', () => {
    const { guard, events } = guardOf(policy);
    const queued = { ...batch, origin: originOf('client/app') };
    const denied = guard.permit(queued);
    expect(guard.permit(denied)).toBe(denied);
    expect(events.length).toBe(1);
  });
});

describe('a transaction', () => {
  it('needs read permission for conditions and gets, write for the rest', () => {
    const readsB = { verb: 'read', prefix: 'b{t}' } as const;
    const mayRead = { name: 'a', grants: [{ verb: 'write', prefix: 'a' } as const, readsB] };
    const missing = (requested: Partial<Transaction>): string | undefined => {
      const bytes = encodeTransaction({ conditions: [], ops: [], elseOps: [], ...requested });
      const op = DecodedOp.of(opFor.transaction('a{t}', bytes));
      const { guard } = guardOf({ ...policy, roles: [mayRead] });
      const ops = { ops: [op], rejections: [] };
      return guard.checkOps(originOf('client/app'), 'write', ops).rejections[0]?.message;
    };
    const conditions = [{ key: 'b{t}', exists: true }];
    const ops = [opFor.get('b{t}'), opFor.delete('a{t}')];
    expect(missing({ conditions, ops })).toBeUndefined();
    expect(missing({ conditions: [{ key: 'a{t}', exists: true }] })).toMatch('read on key "a{t}"');
    expect(missing({ ops: [opFor.get('a{t}')] })).toMatch('read on key "a{t}"');
    expect(missing({ ops, elseOps: [opFor.delete('b{t}')] })).toMatch('write on key "b{t}"');
  });
});

describe('the permissions checked', () => {
  it('are those of the current policy', () => {
    let current: AccessPolicy = openPolicy;
    const audit = { withDataOps: false, record: () => undefined };
    const guard = new AccessGuard(() => current, { tlsOn: true, audit });
    const one = { ops: [write('b')], rejections: [] };
    expect(guard.checkOps(originOf('client/app'), 'write', one).rejections).toEqual([]);
    current = policy;
    expect(guard.checkOps(originOf('client/app'), 'write', one).rejections.length).toBe(1);
    current = openPolicy;
    expect(guard.checkOps(originOf('client/app'), 'write', one).rejections).toEqual([]);
  });
});
