import { GetAccessResponse, ListMembersResponse, MemberRole, Verb } from '@cashe/proto/messages';
import { expect, it } from '@jest/globals';
import { jsonOf, messageOf } from '../../../src/frontends/rest/proto-json.js';

it('writes zero values and enum names, but no absent field', () => {
  const message = ListMembersResponse.create({
    replicas: [{ replicaId: 2 ** 40, role: MemberRole.LEARNER }, {}],
  });
  const zeros = { group: 0, node_id: '', leaving: false, leader: false };
  expect(jsonOf('ListMembersResponse', message)).toStrictEqual({
    members: [],
    replicas: [
      { ...zeros, replica_id: 2 ** 40, role: 'learner' },
      { ...zeros, replica_id: 0, role: 'none' },
    ],
    waits_for: [],
  });
});

it('never writes the hash of a token', () => {
  const message = GetAccessResponse.create({ policy: { tokens: [{ name: 'a', sha256: 'ff' }] } });
  expect(jsonOf('GetAccessResponse', message).policy.tokens).toStrictEqual([{ name: 'a' }]);
});

it('reads nested messages and enum names, and fills in absent fields', () => {
  const roles = (verb) => [{ name: 'r', grants: [{ verb, prefix: 'p' }] }];
  const body = { policy: { roles: roles('write'), tokens: [{ name: 'a' }] } };
  expect(messageOf('SetAccessRequest', body)).toStrictEqual({
    policy: { roles: roles(Verb.WRITE), bindings: [], tokens: [{ name: 'a', sha256: '' }] },
    expectedRevision: 0,
  });
});
