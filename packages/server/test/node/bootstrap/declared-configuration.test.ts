// Starts nodes against a real store, in the rare orders that the simulator's runs do not reach:
// data of earlier releases, snapshots, recoveries and a long history.
import {
  type AccessPolicy,
  bootstrapSettings,
  type ControlOp,
  EDITS_KEPT,
  formatVersionOf,
  noDeclaration,
  openPolicy,
} from '@cashe/codec';
import { type ClusterConfiguration, planConfiguration } from '@cashe/host';
import {
  beginHistory,
  createRestorer,
  createStore,
  encodeEntry,
  type StateMachine,
} from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import {
  type Configured,
  configuredBy,
  type ReplicatedOptions,
  requestOf,
} from '../../../src/node/bootstrap/configured-changes.js';

/** `token` names the policy's only token. */
type File = ReplicatedOptions['settings'] & { readonly token?: number };

function policyWith(token: number | undefined): AccessPolicy {
  const tokens = token === undefined ? [] : [{ name: `${token}`, sha256: `${token}`.repeat(64) }];
  return { ...openPolicy, tokens };
}

function optionsOf({ token, ...settings }: File): ReplicatedOptions {
  return { settings, access: policyWith(token), keyGroups: 1, omittedAccess: [], layers: {} };
}

class MetaGroup {
  store: StateMachine;
  readonly genesis: ClusterConfiguration['genesis'];
  /** The record of each node. One without a record joins. */
  readonly records: (Configured | undefined)[];

  constructor(file: File, formatVersion = 25) {
    const { access, settings: given } = optionsOf(file);
    const settings = bootstrapSettings(given);
    const declaration = formatVersion < 25 ? undefined : noDeclaration;
    const group = { groupId: 0, groupCount: 1, hashSeed: 1, nodes: [] };
    this.store = createStore({ ...group, settings, access, declaration });
    this.genesis = { settings, access, formatVersion };
    this.records = [0, 1, 2].map(() => configuredBy(optionsOf(file), undefined, []));
  }

  get capacity(): number {
    return this.store.settings().entriesMax;
  }

  get token(): number {
    return Number(this.store.access().tokens[0]?.name);
  }

  log(control: ControlOp): void {
    const formatVersion = formatVersionOf(control);
    const rest = { clusterTimeMs: 0, restartLeases: false, envelopes: [], recencyHints: [] };
    const header = { ...rest, formatVersion, digest: undefined, control };
    const entry = encodeEntry({ header, batches: [] });
    const result = this.store.apply(this.store.appliedIndex + 1, entry, undefined);
    expect(result.control?.message).toBe('');
  }

  command({ token, ...changes }: File): void {
    const expectedRevision = this.store.accessRevision();
    this.log(
      token === undefined
        ? { kind: 'changeSettings', changes, revision: 0 }
        : { kind: 'setAccess', policy: policyWith(token), expectedRevision },
    );
  }

  /** Returns the warnings, or throws the reason why the node stops. */
  start(at: number, file: File): readonly string[] {
    const [options, record, { genesis, store }] = [optionsOf(file), this.records[at], this];
    const request = requestOf(options, record, { nodeUid: `${at}`, isNewMember: !record });
    const plan = planConfiguration(request, {
      genesis,
      settings: store.settings(),
      policy: store.access(),
      declaration: store.declaration(),
    });
    if (typeof plan === 'string') throw new Error(plan);
    const [settingsRevision, accessRevision] = [store.settingsRevision(), store.accessRevision()];
    const { changes, declaration, replacesPolicy } = plan;
    if (declaration !== undefined) {
      const declares = { declaration, replacesPolicy, settingsRevision, accessRevision };
      this.log({ kind: 'changeSettings', changes, revision: 0, declares });
    }
    this.records[at] = configuredBy(options, record, plan.seen);
    return plan.warnings;
  }

  recover(): void {
    const { store } = this;
    const accessRevision = store.accessRevision() + 9;
    const settingsRevision = store.settingsRevision() + 9;
    const cluster = { nodes: [], placement: [], accessRevision, settingsRevision };
    beginHistory(store, { index: store.appliedIndex + 9, revision: store.revision, cluster });
  }

  restoreSnapshot(): void {
    const restorer = createRestorer();
    this.store.beginSnapshot();
    for (let bytes = this.store.scanSnapshot(4096); bytes; bytes = this.store.scanSnapshot(4096)) {
      restorer.push(bytes);
      while (!restorer.step());
    }
    this.store = restorer.finish(this.store.appliedIndex);
  }
}

it.each(['restoreSnapshot', 'recover'] as const)('keeps edits and commands after %s', (step) => {
  const meta = new MetaGroup({ entriesMax: 1, token: 1 });
  for (const entriesMax of [2, 3]) meta.start(0, { entriesMax });
  meta.command({ token: 2 });
  meta[step]();
  meta.start(1, { entriesMax: 2 });
  expect(meta.capacity).toBe(3);
  expect(() => meta.start(1, { token: 3 })).toThrow('changed separately');
});

it('applies a rollback, also after a start without options, or a crash before the record', () => {
  const meta = new MetaGroup({ entriesMax: 1 });
  meta.start(1, { entriesMax: 2 });
  for (const file of [{ entriesMax: 2 }, {}, { entriesMax: 1 }]) meta.start(0, file);
  expect(meta.capacity).toBe(1);
  const [record] = meta.records;
  meta.start(0, { entriesMax: 3 });
  meta.records[0] = record;
  meta.start(0, {});
  expect(meta.capacity).toBe(3);
  meta.start(0, { entriesMax: 1 });
  expect(meta.capacity).toBe(1);
});

it('applies edits again once a node has started with the value of a command', () => {
  const meta = new MetaGroup({ entriesMax: 1 });
  meta.command({ entriesMax: 2 });
  meta.start(0, { entriesMax: 3 });
  meta.command({ entriesMax: 3 });
  for (const entriesMax of [3, 4]) meta.start(0, { entriesMax });
  expect(meta.capacity).toBe(4);
});

it('changes nothing for a node that has missed more edits than the cluster keeps', () => {
  const meta = new MetaGroup({ entriesMax: 1 });
  const last = EDITS_KEPT + 2;
  for (let entriesMax = 2; entriesMax <= last; entriesMax++) meta.start(0, { entriesMax });
  expect(meta.store.declaration()?.edits).toHaveLength(EDITS_KEPT);
  expect(meta.start(1, { entriesMax: 2 })).toEqual([
    expect.stringContaining(`set cache.capacity to ${last}`),
  ]);
  expect(meta.capacity).toBe(last);
  for (const entriesMax of [last, 2]) meta.start(1, { entriesMax });
  expect(meta.capacity).toBe(2);
});

it('takes no value of the bootstrap for an edit of a node that has joined without it', () => {
  const first = { entriesMax: 1, token: 1 };
  const meta = new MetaGroup(first);
  meta.start(0, { entriesMax: 2, token: 2 });
  for (const file of [{}, first]) meta.start(3, file);
  expect([meta.capacity, meta.token]).toEqual([2, 2]);
});

it('admits a node with another value only if a command has changed the setting', () => {
  const meta = new MetaGroup({ entriesMax: 1, token: 1 });
  expect(() => meta.start(3, { entriesMax: 2 })).toThrow('must match');
  for (const file of [{ entriesMax: 2 }, { entriesMax: 3 }, { token: 2 }]) meta.command(file);
  expect(meta.start(3, { entriesMax: 2 })).toHaveLength(1);
  expect(() => meta.start(4, { token: 3 })).toThrow('must match');
  expect(meta.capacity).toBe(3);
});

it('brings back no policy of a node whose record 0.15.0 has emptied', () => {
  const meta = new MetaGroup({ token: 1 });
  for (const at of [0, 1]) meta.start(at, { token: 2 });
  meta.start(0, { token: 3 });
  meta.records[1] = { ...meta.records[1]!, access: openPolicy };
  meta.start(1, { token: 2 });
  expect(meta.token).toBe(3);
});

it('evicts keys without a TTL after an edit only if the edit says so', () => {
  const meta = new MetaGroup({});
  const evictionWith = (file: File): string => {
    meta.start(0, file);
    return meta.store.settings().eviction;
  };
  expect(evictionWith({ entriesMax: 1 })).toBe('volatile-lru');
  expect(evictionWith({ entriesMax: 1, eviction: 'noeviction' })).toBe('noeviction');
  expect(evictionWith({ entriesMax: 2 })).toBe('noeviction');
  expect(evictionWith({ entriesMax: 2, eviction: 'lru' })).toBe('lru');
  expect(evictionWith({ eviction: 'lru' })).toBe('lru');
  expect(new MetaGroup({ entriesMax: 1 }).store.settings().eviction).toBe('lru');
});

it("admits every node that has the cluster's settings and no policy, and changes nothing", () => {
  const meta = new MetaGroup({ entriesMax: 1, token: 1 });
  meta.start(0, { entriesMax: 2, token: 2 });
  for (const file of [{ entriesMax: 3 }, { token: 3 }]) meta.command(file);
  // Node 0 has the edit, 1 has missed it, 2 has lost its disk, and 3 joins.
  meta.records[2] = undefined;
  for (const at of [0, 1, 2, 3]) meta.start(at, { entriesMax: 3 });
  expect([meta.capacity, meta.token]).toEqual([3, 3]);
});

describe('the first start on data without a declaration', () => {
  it('applies no edit, because a command may have undone it', () => {
    const meta = new MetaGroup({ entriesMax: 1, defaultTtlMs: 1, token: 1 }, 24);
    expect(() => meta.start(0, { token: 2 })).toThrow('changed separately');
    expect(meta.start(0, { entriesMax: 2, defaultTtlMs: 1, token: 1 })).toHaveLength(1);
    meta.start(0, { entriesMax: 3, defaultTtlMs: 2, token: 2 });
    expect([meta.capacity, meta.store.settings().defaultTtlMs, meta.token]).toEqual([1, 2, 2]);
  });

  it('protects earlier commands, also if it has no options', () => {
    const meta = new MetaGroup({ entriesMax: 1, token: 1 }, 24);
    for (const file of [{ entriesMax: 2 }, { token: 2 }]) meta.command(file);
    meta.start(0, {});
    meta.start(1, { entriesMax: 3 });
    expect(meta.capacity).toBe(2);
    expect(() => meta.start(1, { token: 3 })).toThrow('changed separately');
  });

  it('ends the implied lru of an early release, which an edit can bring back', () => {
    const meta = new MetaGroup({ eviction: 'lru' }, 23);
    meta.records[0] = configuredBy(optionsOf({}), undefined, []);
    meta.start(0, {});
    expect(meta.store.settings().eviction).toBe('volatile-lru');
    meta.start(0, { eviction: 'lru' });
    expect(meta.store.settings().eviction).toBe('lru');
  });
});
