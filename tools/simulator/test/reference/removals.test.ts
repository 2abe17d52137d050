import { configurationCodec } from '@cashe/server/simulation';
import type { StateMachine } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { Removals } from '../../src/reference/removals.js';

function storeWith(leaving: boolean | undefined): StateMachine {
  const nodes = leaving === undefined ? [] : [{ nodeId: 'n2', replicaId: 3, leaving }];
  const groups = { later: [] };
  const store = { groups: () => groups, nodes: () => nodes, placement: () => [] };
  return store as unknown as StateMachine;
}

function configuration(voters: readonly number[]): Parameters<Removals['applied']>[1] {
  const data = configurationCodec.encode({
    voters: [...voters],
    votersOutgoing: [],
    learners: [],
    replicaIdMax: 3,
  });
  return { index: 7, term: 1, kind: 'configuration', data };
}

describe('a configuration that drops a member', () => {
  it('may be committed only if that node is marked as leaving', () => {
    const removes = (leaving: boolean | undefined) => () =>
      new Removals(3).applied(0, configuration([1, 2]), storeWith(leaving));
    expect(removes(true)).not.toThrow();
    expect(removes(false)).toThrow('7 removes replica 3 of group 0, which was not leaving');
    expect(removes(undefined)).toThrow('7 removes replica 3 of group 0, which was not leaving');
  });
});

describe('a replica that a node deletes', () => {
  it('must no longer be a member of its group', () => {
    const removals = new Removals(3);
    removals.applied(0, configuration([1, 2]), storeWith(true));
    removals.deleted(0, 3);
    expect(() => removals.checkDeleted()).not.toThrow();
    removals.deleted(0, 2);
    expect(() => removals.checkDeleted()).toThrow('replica 2 of group 0 was deleted, but is');
  });
});
