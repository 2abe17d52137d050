// Settings of other groups than group 0 (R11): whoever leads one brings it to what group 0 has, by
// an entry of that group, one at a time, and no further once they are the same.

import {
  Code,
  type EntryCommand,
  encodeEntry,
  FORMAT_VERSION,
  formatVersionOf,
  initialSettings,
  openPolicy,
} from '@cashe/codec';
import { createStore, type NodeRecord, type StateMachine } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { fakeLogger } from '../../../server/test/support/fake-logger.js';
import { originOf } from '../../../server/test/support/origins.js';
import {
  DesiredState,
  type ReportedRevisions,
  type StateReplica,
} from '../../src/admin/desired-state.js';
import { outdatedLeader } from '../../src/node/version-gate.js';
import type { AdminResponse } from '../../src/ports.js';
import type { CommandResult } from '../../src/requests/writes.js';

/** A replica whose commands are applied when the test says so. */
class Double implements StateReplica {
  readonly group: number;
  readonly store: StateMachine;
  leads = true;
  isFull = false;
  readonly queued: { command: EntryCommand; done: (result: CommandResult) => void }[] = [];

  constructor(group: number, nodes: readonly NodeRecord[] = []) {
    this.group = group;
    const settings = initialSettings;
    this.store = createStore({
      groupId: group,
      groupCount: 1,
      hashSeed: 1,
      settings,
      nodes,
      access: openPolicy,
    });
  }

  command(command: EntryCommand, _deadlineMs: number, done: (result: CommandResult) => void) {
    if (!this.isFull) this.queued.push({ command, done });
    return !this.isFull;
  }

  readonly readRefusal = 'never';

  barrier(_deadlineMs: number, done: (code: Code, message: string) => void): boolean {
    done(Code.OK, '');
    return true;
  }

  apply(): void {
    for (const { command, done } of this.queued.splice(0)) {
      const header = {
        formatVersion: FORMAT_VERSION,
        clusterTimeMs: 0,
        restartLeases: false,
        envelopes: [],
        recencyHints: [],
        digest: undefined,
        command,
      };
      const index = this.store.appliedIndex + 1;
      const { command: answer } = this.store.apply(
        index,
        encodeEntry({ header, batches: [] }),
        undefined,
      );
      done({ code: answer?.code ?? Code.OK, outcome: 1, message: '', index });
    }
  }
}

function intended(meta: Double, roomBytes = 0, others: readonly Double[] = []): DesiredState {
  const clock = { nowMs: () => 0, wallMs: () => 0 };
  const rooms = { ownRoom: { nodeId: 'own', roomBytes }, otherRooms: () => [] };
  const heard = (group: number): ReportedRevisions | undefined => {
    const store = others.find((one) => one.group === group)?.store;
    if (store === undefined) return undefined;
    const [accessRevision, settingsRevision] = [store.accessRevision(), store.settingsRevision()];
    return { accessRevision, settingsRevision };
  };
  const groupCount = 1 + others.length;
  const terms = { tlsOn: false, membershipMs: 100, groupCount };
  const parts = { clock, log: fakeLogger(), ...terms, ...rooms, heard };
  return new DesiredState(parts, meta, ({ check, done, missing }) => {
    done(check() ?? { kind: 'admin', result: 'refused', code: 0, outcome: 0, message: missing() });
  });
}

describe('settings that let in more than there is room for (R51)', () => {
  it('are refused, unless there was even less room for those before', () => {
    const meta = new Double(0);
    const answers: AdminResponse[] = [];
    const { bytesMax } = initialSettings;
    for (const changes of [{ bytesMax: 2 * bytesMax }, { bytesMax: bytesMax / 2 }]) {
      const caller = { origin: originOf('client/a'), deadlineMs: 9 };
      const call = { kind: 'changeSettings', changes } as const;
      intended(meta, bytesMax / 4).execute(call, caller, (answer) => answers.push(answer));
    }
    const message = `cache.max_bytes is ${2 * bytesMax}; the memory of node own has room for`;
    expect(answers).toMatchObject([{ message: expect.stringContaining(message) }]);
    expect(meta.queued).toHaveLength(1);
  });
});

describe('settings that a member does not know yet', () => {
  const changes = { entriesMax: 7, defaultTtlMs: 1000 };
  const call = { kind: 'changeSettings', changes } as const;
  const older = {
    nodeId: 'old',
    nodeUid: 'u',
    clientAddress: '',
    raftAddress: '',
    replicaId: 3,
    formatVersionMax: 2,
    leaving: false,
    cordoned: false,
    zone: '',
  };

  it('are refused with its name, and nothing is logged (R12)', () => {
    const meta = new Double(0, [older]);
    const answers: AdminResponse[] = [];
    const caller = { origin: originOf('client/a'), deadlineMs: 9 };
    intended(meta).execute(call, caller, (answer) => answers.push(answer));
    const message = 'node old runs a release that does not know this: upgrade it first';
    expect(answers).toMatchObject([{ result: 'refused', code: Code.INVALID_ARGUMENT, message }]);
    expect(meta.queued).toEqual([]);
    const known = { ...call, changes: { entriesMax: 7 } };
    intended(meta).execute(known, caller, (answer) => answers.push(answer));
    expect(meta.queued).toHaveLength(1);
  });

  it('are left out of what the log of another group is told', () => {
    const [meta, other] = [new Double(0, [older]), new Double(1)];
    meta.command({ kind: 'changeSettings', changes: { bytesMax: 99 }, revision: 0 }, 0, () => 0);
    meta.apply();
    intended(meta).step(other);
    expect(other.queued.map(({ command }) => formatVersionOf(command))).toEqual([1]);
    other.apply();
    expect(other.store.settings()).toEqual(meta.store.settings());
  });

  it('are not sent to such a leader, who would skip them and change the others', () => {
    const { store } = new Double(0, [older]);
    expect(outdatedLeader(call, { leaderId: 3, store })).toEqual(older);
    expect(outdatedLeader(call, { leaderId: 2, store })).toBeUndefined();
    expect(outdatedLeader({ kind: 'getSettings' }, { leaderId: 3, store })).toBeUndefined();
  });
});

describe('the settings of another group', () => {
  it('follow those of group 0, each change by one entry', () => {
    const [meta, other] = [new Double(0), new Double(1)];
    const state = intended(meta);
    state.step(other);
    expect(other.queued).toEqual([]);
    meta.command({ kind: 'changeSettings', changes: { entriesMax: 7 }, revision: 0 }, 0, () => 0);
    meta.apply();
    state.step(other);
    state.step(other);
    expect(other.queued).toHaveLength(1);
    other.apply();
    expect(other.store.settings()).toEqual(meta.store.settings());
    expect(other.store.settingsRevision()).toBe(2);
    state.step(other);
    expect(other.queued).toEqual([]);
  });

  it('are left to the leader of that group, and asked for again when there was no room', () => {
    const [meta, other] = [new Double(0), new Double(1)];
    const state = intended(meta);
    meta.command({ kind: 'changeSettings', changes: { bytesMax: 99 }, revision: 0 }, 0, () => 0);
    meta.apply();
    other.leads = false;
    state.step(other);
    other.leads = true;
    other.isFull = true;
    state.step(other);
    expect(other.queued).toEqual([]);
    other.isFull = false;
    state.step(other);
    other.apply();
    expect(other.store.settings().bytesMax).toBe(99);
  });
});

describe('the permissions of another group (R49)', () => {
  const policy = {
    ...openPolicy,
    roles: [{ name: 'reader', grants: [{ verb: 'read', prefix: 'a' } as const] }],
    bindings: [{ principal: 'client/a', role: 'reader' }],
  };

  it('are those of group 0 before settings are, and none that came late', () => {
    const [meta, other] = [new Double(0), new Double(1)];
    const state = intended(meta);
    meta.command({ kind: 'changeSettings', changes: { entriesMax: 7 }, revision: 0 }, 0, () => 0);
    meta.command({ kind: 'setAccess', policy, expectedRevision: 1 }, 0, () => 0);
    meta.command({ kind: 'setAccess', policy: openPolicy, expectedRevision: 2 }, 0, () => 0);
    meta.apply();
    state.step(other);
    expect(other.queued.map(({ command }) => command.kind)).toEqual(['setAccess']);
    other.command({ kind: 'setAccess', policy, expectedRevision: 1 }, 0, () => 0);
    other.apply();
    expect(other.store.access()).toEqual(openPolicy);
    expect(other.store.accessRevision()).toBe(3);
    state.step(other);
    expect(other.queued.map(({ command }) => command.kind)).toEqual(['changeSettings']);
  });

  it('are waited for by who changes them, and the groups behind are named', () => {
    const [meta, other] = [new Double(0), new Double(1)];
    const answers: AdminResponse[] = [];
    const caller = { origin: originOf('admin/a'), deadlineMs: 9 };
    const changes = { entriesMax: 7 };
    const call = { kind: 'changeSettings', changes } as const;
    const done = (answer: AdminResponse): void => void answers.push(answer);
    intended(meta, 0, [other]).execute(call, caller, done);
    meta.apply();
    expect(answers).toMatchObject([{ message: 'committed, but not yet applied by groups 1' }]);
  });

  it('are waited for also by who asks again for what group 0 has', () => {
    const [meta, other] = [new Double(0), new Double(1)];
    meta.command({ kind: 'setAccess', policy, expectedRevision: 1 }, 0, () => 0);
    meta.apply();
    const answers: AdminResponse[] = [];
    const caller = { origin: originOf('admin/a'), deadlineMs: 9 };
    const call = { kind: 'setAccess', policy, expectedRevision: 1 } as const;
    intended(meta, 0, [other]).execute(call, caller, (answer) => answers.push(answer));
    expect(answers).toMatchObject([{ message: 'committed, but not yet applied by groups 1' }]);
  });
});
