/**
 * The access policy and the settings that the operators intend (R11, R40), read and changed on the
 * leader of group 0. Both are part of every group's own state (R49): other groups get them by an
 * entry of their own, from whoever leads them, and a change is done when all have it.
 */

import {
  type AccessPolicy,
  type AccessToken,
  Code,
  changedSettings,
  changesWithin,
  type EntryCommand,
  encodeAccessPolicy,
  FORMAT_VERSION,
  type Origin,
  permissionsOf,
  type Settings,
  type SettingsChanges,
  validateAccessPolicy,
  validateSettings,
} from '@cashe/codec';
import type { AdminCall, AdminResponse, Clock, GroupState, LeaveSignal, Logger } from '../ports.js';
import type { Replica } from '../replica/replica.js';
import type { BarrierDone } from '../requests/reads.js';
import { runCommand } from './admin-command.js';
import { memoryBudgetError, type Room, takenBytes } from './memory-budget.js';
import { refusal } from './rejection.js';

/** A replica as far as it matters here. */
export type StateReplica = Pick<
  Replica,
  'group' | 'leads' | 'store' | 'barrier' | 'readRefusal' | 'command'
>;

type DesiredStateCall = Extract<
  AdminCall,
  { kind: 'getAccess' | 'setAccess' | 'getSettings' | 'changeSettings' }
>;
type SetAccess = Extract<AdminCall, { kind: 'setAccess' }>;
type Done = (answer: AdminResponse) => void;

export type ReportedRevisions = Pick<GroupState, 'accessRevision' | 'settingsRevision'>;

interface DesiredStateParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly tlsOn: boolean;
  /** How long an entry for another group may wait to be proposed. */
  readonly membershipMs: number;
  readonly settingsError?: SettingsRule | undefined;
  readonly ownRoom: Room;
  readonly otherRooms: () => readonly Room[];
  readonly groupCount: number;
  /** What the leader of a group of keys told last. */
  readonly heard: (group: number) => ReportedRevisions | undefined;
}

/** Why nobody should ask for settings that the log may hold. */
export type SettingsRule = (stated: SettingsChanges) => string | undefined;

/** Who asks, and how long they wait: until the deadline, or until they leave. */
export interface Caller {
  readonly origin: Origin;
  readonly deadlineMs: number;
  readonly signal?: LeaveSignal | undefined;
}

/** Asks `check` until it has an answer; `missing` says what a caller waited for in vain. */
type WaitForGroups = (wait: {
  readonly caller: Caller;
  readonly done: Done;
  readonly check: () => AdminResponse | undefined;
  readonly missing: () => string;
}) => void;

const UNHEARD: ReportedRevisions = { accessRevision: 0, settingsRevision: 0 };

export class DesiredState {
  readonly #parts: DesiredStateParts;
  readonly #meta: StateReplica;
  readonly #wait: WaitForGroups;
  /** Groups whose entry is on its way. */
  readonly #telling: Set<number> = new Set();
  /** Settings that were looked at: what does not fit is told once. */
  #checkedRevision = 0;

  constructor(parts: DesiredStateParts, meta: StateReplica, wait: WaitForGroups) {
    this.#parts = parts;
    this.#meta = meta;
    this.#wait = wait;
  }

  /** On the leader of group 0. What is read, and what a change starts from, is linearizable. */
  execute(call: DesiredStateCall, caller: Caller, done: Done): void {
    const confirmed: BarrierDone = (code, message) => {
      if (code !== Code.OK) done(refusal(code, message));
      else if (caller.signal?.aborted !== true) this.#executeNow(call, caller, done);
    };
    if (this.#meta.barrier(caller.deadlineMs, confirmed, caller.origin)) return;
    done(refusal(Code.BUSY, this.#meta.readRefusal));
  }

  /** Brings a group that this node leads to what group 0 has. */
  step(replica: StateReplica): void {
    const { group } = replica;
    if (replica === this.#meta) this.#checkFit();
    if (replica === this.#meta || !replica.leads || this.#telling.has(group)) return;
    const command = this.#missing(replica);
    if (command === undefined) return;
    const { kind } = command;
    const deadlineMs = this.#parts.clock.nowMs() + this.#parts.membershipMs;
    this.#telling.add(group);
    const queued = replica.command(command, deadlineMs, ({ code, message }) => {
      this.#telling.delete(group);
      this.#parts.log.info('a group was told', { group, kind, code, message });
    });
    if (!queued) this.#telling.delete(group);
  }

  /** Permissions first: what was taken away counts at once. */
  #missing(replica: StateReplica): EntryCommand | undefined {
    const { store } = this.#meta;
    const accessRevision = store.accessRevision();
    if (replica.store.accessRevision() < accessRevision) {
      const expectedRevision = accessRevision - 1;
      return { kind: 'setAccess', policy: store.access(), expectedRevision };
    }
    const revision = store.settingsRevision();
    if (replica.store.settingsRevision() >= revision) return undefined;
    const formats = store.nodes().map((node) => node.formatVersionMax);
    const changes = changesWithin(Math.min(FORMAT_VERSION, ...formats), store.settings());
    return { kind: 'changeSettings', changes, revision };
  }

  /** Answers once no group is behind; who waits in vain is told which are. */
  #whenTold(caller: Caller, done: Done, answer: () => AdminResponse): void {
    // Also those that come meanwhile, by a split.
    const groups = (): number[] => {
      return Array.from({ length: this.#parts.groupCount - 1 }, (_, i) => i + 1);
    };
    const behind = (): number[] => groups().filter((group) => this.#isBehind(group));
    this.#wait({
      caller,
      done,
      check: () => (behind().length === 0 ? answer() : undefined),
      missing: () => `done, but not yet by groups ${behind().join(', ')}`,
    });
  }

  #isBehind(group: number): boolean {
    const { store } = this.#meta;
    const { accessRevision, settingsRevision } = this.#parts.heard(group) ?? UNHEARD;
    return accessRevision < store.accessRevision() || settingsRevision < store.settingsRevision();
  }

  /** They may come from a time with more memory, or from before this node told its own. */
  #checkFit(): void {
    const { store } = this.#meta;
    const revision = store.settingsRevision();
    if (revision === this.#checkedRevision) return;
    this.#checkedRevision = revision;
    const problem = memoryBudgetError(store.settings(), [this.#parts.ownRoom]);
    if (problem !== undefined) this.#parts.log.warn('settings do not fit this node', { problem });
  }

  #executeNow(call: DesiredStateCall, caller: Caller, done: Done): void {
    if (call.kind === 'getAccess') done(this.#accessResponse());
    else if (call.kind === 'getSettings') done(this.#settingsResponse());
    else if (call.kind === 'setAccess') this.#setAccess(call, caller, done);
    else this.#changeSettings(call.changes, caller, done);
  }

  #accessResponse(): AdminResponse {
    const { store } = this.#meta;
    const { roles, bindings, tokens } = store.access();
    // Hashes leave the cluster for nobody: a weak token could be guessed from one.
    const policy = { roles, bindings, tokens: tokens.map(({ name }) => ({ name, sha256: '' })) };
    return { kind: 'admin', result: 'access', policy, revision: store.accessRevision() };
  }

  #settingsResponse(): AdminResponse {
    const { store } = this.#meta;
    const [settings, revision] = [store.settings(), store.settingsRevision()];
    return { kind: 'admin', result: 'settings', settings, revision };
  }

  #setAccess({ policy: given, expectedRevision }: SetAccess, caller: Caller, done: Done): void {
    const { store } = this.#meta;
    const revision = store.accessRevision();
    const policy = withKnownHashes(given, store.access().tokens);
    if (typeof policy === 'string') {
      done(refusal(Code.INVALID_ARGUMENT, policy));
      return;
    }
    const problem = validateAccessPolicy(policy) ?? this.#lockOut(policy, caller.origin.principal);
    if (problem !== undefined) {
      done(refusal(Code.INVALID_ARGUMENT, problem));
      return;
    }
    if (expectedRevision !== revision) {
      // A policy that is set again right after it was set: the call was repeated.
      const isSet = expectedRevision + 1 === revision && isSame(policy, store.access());
      if (isSet) this.#whenTold(caller, done, () => accessSet(revision));
      else done(refusal(Code.ABORTED, replacedBefore(revision, expectedRevision)));
      return;
    }
    this.#command({ kind: 'setAccess', policy, expectedRevision }, caller, done, () => {
      this.#parts.log.info('access policy set', {
        revision: expectedRevision + 1,
        by: caller.origin.principal,
      });
      return accessSet(expectedRevision + 1);
    });
  }

  /** Nobody takes admin away from themselves: the next policy could not be set any more. */
  #lockOut(policy: AccessPolicy, principal: string): string | undefined {
    if (permissionsOf(policy, principal, this.#parts.tlsOn).allows('admin', '')) return undefined;
    const loss = `this policy would take admin away from ${principal}, who sets it`;
    return `${loss}: bind it to a role with admin on "", or use an admin certificate`;
  }

  #changeSettings(changes: SettingsChanges, caller: Caller, done: Done): void {
    const { store } = this.#meta;
    const before = store.settings();
    const settings = changedSettings(before, changes);
    const isEmpty = Object.values(changes).every((value) => value === undefined);
    const problem = isEmpty
      ? 'no setting is stated'
      : (validateSettings(settings) ??
        this.#parts.settingsError?.(changes) ??
        this.#memoryBudgetError(before, settings));
    if (problem !== undefined) {
      done(refusal(Code.INVALID_ARGUMENT, problem));
      return;
    }
    this.#command({ kind: 'changeSettings', changes, revision: 0 }, caller, done, () => {
      const changed = differences(before, settings);
      this.#parts.log.info('settings changed', { ...changed, by: caller.origin.principal });
      return this.#settingsResponse();
    });
  }

  /** Where there is too little room already, all can be set that does not let in more. */
  #memoryBudgetError(before: Settings, settings: Settings): string | undefined {
    if (takenBytes(settings) <= takenBytes(before)) return undefined;
    const { ownRoom, otherRooms } = this.#parts;
    return memoryBudgetError(settings, [ownRoom, ...otherRooms()]);
  }

  #command(command: EntryCommand, caller: Caller, done: Done, answer: () => AdminResponse): void {
    runCommand(this.#meta, command, caller.deadlineMs, done, () => {
      this.#whenTold(caller, done, answer);
    });
  }
}

function accessSet(revision: number): AdminResponse {
  return { kind: 'admin', result: 'accessSet', revision };
}

/** Tokens that are named without their hash keep the one they have; or whose name has none. */
function withKnownHashes(
  policy: AccessPolicy,
  known: readonly AccessToken[],
): AccessPolicy | string {
  const hashes = new Map(known.map(({ name, sha256 }) => [name, sha256]));
  const tokens: AccessToken[] = [];
  for (const { name, sha256 } of policy.tokens) {
    const hash = sha256 === '' ? hashes.get(name) : sha256;
    if (hash === undefined) {
      return `token ${JSON.stringify(name)} has no sha256, and there is none to keep`;
    }
    tokens.push({ name, sha256: hash });
  }
  return { ...policy, tokens };
}

function isSame(one: AccessPolicy, other: AccessPolicy): boolean {
  const [a, b] = [encodeAccessPolicy(one), encodeAccessPolicy(other)];
  return a.length === b.length && a.every((byte, at) => byte === b[at]);
}

function replacedBefore(revision: number, expected: number): string {
  const found = `the policy is at revision ${revision}, not ${expected}`;
  return `${found}: read it again, and change what is there now`;
}

function differences(before: Settings, after: Settings): Partial<Settings> {
  const names = Object.keys(after) as (keyof Settings)[];
  return Object.fromEntries(
    names.filter((name) => before[name] !== after[name]).map((name) => [name, after[name]]),
  );
}
