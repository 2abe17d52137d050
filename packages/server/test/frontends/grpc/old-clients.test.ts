import { Code, Outcome } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import {
  mayBeOldClient,
  withUpgradeAdvice,
} from '../../../src/frontends/shared/compat/old-clients.js';
import { withSmallResults } from '../../../src/frontends/shared/stream-limits.js';
import { ApiFixture } from '../../support/api-fixture.js';
import { SessionClient } from '../../support/session-client.js';

describe('a client that may be unable to follow a split', () => {
  it('is recognized by its user agent', () => {
    expect(['grpc-node-js/1.14.0', '', 'cashe-client'].map(mayBeOldClient)).toEqual([
      true,
      true,
      false,
    ]);
  });

  it('holds splits, and gets an upgrade error when it writes to the wrong shard', async () => {
    const fixture = await ApiFixture.start({});
    try {
      const client = new SessionClient(fixture);
      await client.greet();
      expect(fixture.calls.oldClients).toBe(1);
      const outcome = Outcome.NOT_COMMITTED;
      fixture.calls.writeRejection = { code: Code.WRONG_GROUP, outcome, message: '' };
      client.write(1);
      expect((await client.messages.next()).message).toContain('upgrade @cashe/client');
    } finally {
      await fixture.close();
    }
  });

  it('gets the advice only for the ops that were misrouted', () => {
    const ops = [
      { code: Code.NOT_FOUND, message: '' },
      { code: Code.WRONG_GROUP, message: '', revision: 2 },
    ];
    const advised = [ops[0], { ...ops[1], message: expect.stringContaining('upgrade') }];
    const batch = { code: Code.OK, message: '' };
    expect(withUpgradeAdvice({ kind: 'read', ...batch, results: ops }).results).toEqual(advised);
    const write = withUpgradeAdvice({ kind: 'write', ...batch, exceptions: ops });
    expect(write.exceptions).toEqual(advised);
  });
});

it.each([
  ['too large for it', { code: Code.OK, previous: { value: new Uint8Array(9 * 2 ** 20) } }],
  ['no longer cached', { code: Code.UNKNOWN_OUTCOME }],
])('tells an older SDK that the outcome is unknown if a previous value is %s', (_, exception) => {
  const batch = { kind: 'write', code: Code.OK, outcome: Outcome.COMMITTED, firstRevision: 7 };
  expect(withSmallResults({ ...batch, exceptions: [{ index: 0, ...exception }] })).toMatchObject({
    code: Code.UNAVAILABLE,
    outcome: Outcome.UNKNOWN,
    message: expect.stringContaining('upgrade @cashe/client'),
    exceptions: [],
  });
});
