// Tests what a node asks of a fake leader when its replicated options have changed, or have not.
import { type AccessPolicy, Code, initialSettings, Outcome, openPolicy } from '@cashe/codec';
import type { AdminCall, AdminResponse } from '@cashe/host';
import { describe, expect, it } from '@jest/globals';
import { applyConfiguration } from '../../../src/node/bootstrap/apply-configuration.js';
import {
  type Configured,
  firstRecord,
  type ReplicatedOptions,
} from '../../../src/node/bootstrap/configured-changes.js';
import { HeldPauses, settled } from '../../support/held-pauses.js';

const unset: ReplicatedOptions = { settings: {}, keyGroups: 1, access: openPolicy };

function rejected(code: Code): AdminResponse {
  return { kind: 'admin', result: 'rejected', code, outcome: Outcome.NOT_COMMITTED, message: 'no' };
}

function withTokens(...names: string[]): AccessPolicy {
  return { ...openPolicy, tokens: names.map((name) => ({ name, sha256: name })) };
}

class Leader {
  settings = { ...initialSettings, entriesMax: 500 };
  policy: AccessPolicy = openPolicy;
  revision = 1;
  isServing = true;
  /** The responses to the next changes, which then have no effect. */
  readonly rejections: AdminResponse[] = [];
  readonly warnings: string[] = [];
  readonly pauses: HeldPauses = new HeldPauses();
  settledWith: AccessPolicy | undefined;

  start(options: Partial<ReplicatedOptions>, previous: Partial<Configured>): Promise<void> {
    return applyConfiguration(
      { id: 'n0', ...unset, ...options },
      { settings: {}, groups: 1, access: openPolicy, ...previous },
      {
        calls: {
          admin: (call, _origin, _ms, done) => done(this.#respond(call)),
          serving: () => this.isServing,
        },
        pausing: this.pauses,
        log: {
          info: () => undefined,
          warn: (_, fields) => this.warnings.push(String(fields?.['difference'])),
        },
        shardCount: () => 2,
        onPolicySettled: () => {
          this.settledWith = this.policy;
        },
      },
    );
  }

  #respond(call: AdminCall): AdminResponse {
    const rejection = call.kind.startsWith('get') ? undefined : this.rejections.shift();
    if (rejection !== undefined) return rejection;
    if (call.kind === 'changeSettings') Object.assign(this.settings, call.changes);
    if (call.kind === 'setAccess') this.policy = call.policy;
    const { policy, revision, settings } = this;
    if (call.kind.endsWith('Access')) return { kind: 'admin', result: 'access', policy, revision };
    return { kind: 'admin', result: 'settings', settings, revision };
  }
}

describe('a replicated setting', () => {
  it.each([
    ['a changed value applies', { entriesMax: 9 }, { entriesMax: 7 }, 7, 0],
    ['an added value applies', {}, { entriesMax: 7 }, 7, 0],
    ['an unchanged value only warns', { entriesMax: 7 }, { entriesMax: 7 }, 500, 1],
    ['a removed value changes nothing', { entriesMax: 7 }, {}, 500, 0],
    ['a change leaves the others', { entriesMax: 7 }, { entriesMax: 7, entryBytes: 99 }, 500, 1],
  ])('%s', async (_, before, settings, entriesMax, warnings) => {
    const leader = new Leader();
    await leader.start({ settings }, { settings: before });
    expect(leader.settings).toMatchObject({ ...settings, entriesMax });
    expect(leader.warnings).toHaveLength(warnings);
  });

  it('only warns on a node that has no record of an earlier start', async () => {
    const leader = new Leader();
    const options = { ...unset, settings: { entriesMax: 7 }, keyGroups: 5 };
    await leader.start(options, firstRecord(options, openPolicy));
    expect(leader.warnings).toEqual([
      expect.stringMatching(/is 7, but the cluster has 500.*'cashe config set cache.capacity 7'$/),
    ]);
  });

  it.each([
    ['quorum', 'after an upgrade', {}, true],
    ['quorum', 'after an upgrade of a node that says so', { reads: 'quorum' }, true],
    ['lease', 'after an upgrade of a node that says so', { reads: 'lease' }, true],
    ['lease', 'after any other start', {}, false],
  ])('of lease reads is %s %s', async (reads, _, settings, inheritsLeases) => {
    const leader = new Leader();
    leader.settings.reads = 'lease';
    await leader.start({ settings }, { settings, inheritsLeases });
    expect(leader.settings.reads).toBe(reads);
  });

  it('waits for a leader, and retries after a pause', async () => {
    const leader = new Leader();
    leader.isServing = false;
    leader.rejections.push(rejected(Code.UNAVAILABLE));
    const started = leader.start({ settings: { entriesMax: 7 } }, {});
    await settled();
    expect(leader.rejections).toHaveLength(1);
    leader.isServing = true;
    await leader.pauses.goOn();
    expect(leader).toMatchObject({ rejections: [], settings: { entriesMax: 500 } });
    await leader.pauses.goOn();
    await started;
    expect(leader.settings.entriesMax).toBe(7);
  });

  it('stops the node if the cluster rejects it', async () => {
    const leader = new Leader();
    leader.rejections.push(rejected(Code.INVALID_ARGUMENT));
    await expect(leader.start({ settings: { slotHash: 'redis' } }, {})).rejects.toThrow(
      'the cluster rejects the changed cluster.slot_hash: no. To start this node, undo',
    );
  });
});

it('stops the node for a changed cluster.groups that is not the number of shards', async () => {
  await expect(new Leader().start({ keyGroups: 3 }, {})).rejects.toThrow('cashe split');
  await new Leader().start({ keyGroups: 2 }, {});
  await new Leader().start({}, { groups: 3 });
});

describe('the access policy', () => {
  /** Each letter is a token, and `?` means that the node has no record. */
  it.each([
    ['closes an open cluster', '', 'a', '', 'a'],
    ['replaces the policy that it was edited from', 'ab', 'ac', 'ba', 'ac'],
    ['is left alone if the file is unchanged', 'a', 'a', 'b', 'b'],
    ['stays if the file no longer has one', 'a', '', 'a', 'a'],
    ['is left alone if the same edit was made by a command', 'ab', 'ac', 'acd', 'acd'],
    ['does not delete a token that a command has added', 'a', 'ab', 'ac', 'stops'],
    ['does not bring back a revoked token', 'ab', 'abc', 'a', 'stops'],
    ['does not ignore a removed token', 'ab', 'a', 'abc', 'stops'],
    ['closes a cluster that never had one, without a record', '?', 'a', '', 'a'],
    ['is left alone without a record', '?', 'a', 'b', 'b'],
  ])('%s', async (_, before, given, actual, expected) => {
    const leader = new Leader();
    leader.policy = withTokens(...actual);
    const previous = { access: before === '?' ? undefined : withTokens(...before) };
    const started = leader.start({ access: withTokens(...given) }, previous);
    if (expected === 'stops') {
      await expect(started).rejects.toThrow('remove access.roles');
      expect(leader).toMatchObject({ policy: withTokens(...actual), settledWith: undefined });
    } else {
      await started;
      expect(leader.settledWith).toEqual(withTokens(...expected));
    }
  });

  it('is compared again if another change has overtaken it', async () => {
    const leader = new Leader();
    leader.rejections.push(rejected(Code.ABORTED));
    await leader.start({ access: withTokens('a') }, {});
    expect(leader.settledWith).toEqual(withTokens('a'));
  });
});
